// Fix: the tip is an instruction of the payment, so neither can land alone.

import { confirm, sign } from '../client.mjs';
import { sendBundle, testTippedPayments, tipFor } from '../jito.mjs';

await testTippedPayments(async (payment) => {
  for (;;) {
    const signed = await sign(payment, 0n, tipFor(payment));
    await sendBundle([signed]);
    if (await confirm(signed, { resend: false })) return;
  }
});
