// Bug: it offers no priority fee, so resending does not help while others bid for the same account.

import { confirm, send, sign } from '../client.mjs';
import { check, testPayments } from '../shop.mjs';

await testPayments(async (payment) => {
  const signed = await sign(payment, 0n);
  await send(signed);
  check(await confirm(signed), 'the payment expired');
});
