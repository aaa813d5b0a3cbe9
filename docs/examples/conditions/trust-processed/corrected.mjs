// Fix: it waits for `confirmed`.

import { confirm, send, sign } from '../client.mjs';
import { testPayments } from '../shop.mjs';

await testPayments(async (payment) => {
  for (;;) {
    const signed = await sign(payment);
    await send(signed);
    if (await confirm(signed, { acceptProcessed: false })) return;
  }
});
