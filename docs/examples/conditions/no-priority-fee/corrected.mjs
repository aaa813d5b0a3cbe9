// Fix: it pays the recent price for the accounts that it writes. If the price rises after it asked, it asks once more.

import { confirm, recentPrice, send, sign } from '../client.mjs';
import { check, testPayments } from '../shop.mjs';

/** @param {import('../client.mjs').Payment} payment */
async function attempt(payment) {
  const signed = await sign(payment, await recentPrice(payment));
  await send(signed);
  return confirm(signed);
}

await testPayments(async (payment) => {
  check((await attempt(payment)) || (await attempt(payment)), 'the payment expired');
});
