// Bug: it assumes that an accepted transaction reaches a leader.

import { confirm, send, sign } from '../client.mjs';
import { check, testPayments } from '../shop.mjs';

await testPayments(async (payment) => {
  const signed = await sign(payment);
  await send(signed);
  check(await confirm(signed, { resend: false }), 'the payment expired');
});
