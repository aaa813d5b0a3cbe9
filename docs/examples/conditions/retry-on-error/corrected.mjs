// Fix: an error leaves the outcome unknown, so it follows the same transaction until that lands or expires.

import { confirm, plainRpc, send, sign } from '../client.mjs';
import { testPayments } from '../shop.mjs';

await testPayments(async (payment) => {
  for (;;) {
    const signed = await sign(payment);
    await send(signed, plainRpc).catch(() => {});
    if (await confirm(signed)) return;
  }
});
