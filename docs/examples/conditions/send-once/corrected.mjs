// Fix: it resends the same bytes while it waits, and signs again if they expire all the same.

import { confirm, send, sign } from '../client.mjs';
import { testPayments } from '../shop.mjs';

await testPayments(async (payment) => {
  for (;;) {
    const signed = await sign(payment);
    await send(signed);
    if (await confirm(signed, { resend: true })) return;
  }
});
