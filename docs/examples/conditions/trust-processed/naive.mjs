// Bug: it counts a payment as soon as one node has processed it. That node's block can be abandoned.

import { confirm, send, sign } from '../client.mjs';
import { testPayments } from '../shop.mjs';

await testPayments(async (payment) => {
  for (;;) {
    const signed = await sign(payment);
    await send(signed);
    if (await confirm(signed, { acceptProcessed: true })) return;
  }
});
