// Bug: the tip is a transaction of its own, which can land without the payment.

import { confirm, sign } from '../client.mjs';
import { sendBundle, testTippedPayments, tipFor } from '../jito.mjs';

await testTippedPayments(async (payment) => {
  for (;;) {
    const signed = await sign(payment);
    await sendBundle([signed, await sign(tipFor(payment))]);
    if (await confirm(signed, { resend: false })) return;
  }
});
