// Bug: it treats a failed send as a failed payment, and starts over. The send may have arrived.

import { setTimeout as sleep } from 'node:timers/promises';
import { confirm, plainRpc, send, sign } from '../client.mjs';
import { testPayments } from '../shop.mjs';

await testPayments(async (payment) => {
  for (;;) {
    const signed = await sign(payment);
    try {
      await send(signed, plainRpc);
    } catch {
      await sleep(1000);
      continue;
    }
    if (await confirm(signed)) return;
  }
});
