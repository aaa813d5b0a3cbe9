// Bug: it signs again after a timeout of 30 blocks, while the first transaction is valid for 150.

import { confirm, send, sign } from '../client.mjs';
import { testPayments } from '../shop.mjs';

await testPayments(async (payment) => {
  for (;;) {
    const signed = await sign(payment);
    await send(signed);
    if (await confirm(signed, { resend: false, giveUpAtHeight: signed.lastValidBlockHeight - 120n })) return;
  }
});
