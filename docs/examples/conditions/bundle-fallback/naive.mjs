// Bug: when its bundle fails, it signs a new transaction, although the first one is still valid.

import { pay, sign } from '../client.mjs';
import { sendBundle, testTippedPayments, tipFor } from '../jito.mjs';

await testTippedPayments(async (payment) => {
  const signed = await sign(payment, 0n, tipFor(payment));
  if (!(await sendBundle([signed]))) await pay(payment);
});
