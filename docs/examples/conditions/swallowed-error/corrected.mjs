// Fix: it waits for Retry-After, and asks again.

import { rpc } from '../client.mjs';
import { check, FUNDS, openShop } from '../shop.mjs';

const { customer } = await openShop();
for (let refresh = 0; refresh < 20; refresh++) {
  const { value: shown } = await rpc.getBalance(customer).send();
  check(shown === FUNDS, `the wallet shows ${shown} lamports instead of ${FUNDS}`);
}
