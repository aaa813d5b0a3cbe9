// Fix: it falls back with the same signed bytes, and signs again only after they have expired.

import { confirm, pay, send, sign } from '../client.mjs';
import { sendBundle, testTippedPayments, tipFor } from '../jito.mjs';

await testTippedPayments(async (payment) => {
  const signed = await sign(payment, 0n, tipFor(payment));
  if (!(await sendBundle([signed]))) await send(signed);
  if (!(await confirm(signed))) await pay(payment);
});
