// Bug: it takes any error to mean that the account does not exist, so a rate limit shows an empty wallet.

import { plainRpc } from '../client.mjs';
import { check, FUNDS, openShop } from '../shop.mjs';

const { customer } = await openShop();
for (let refresh = 0; refresh < 20; refresh++) {
  const { value: shown } = await plainRpc.getBalance(customer).send().catch(() => ({ value: 0n }));
  check(shown === FUNDS, `the wallet shows ${shown} lamports instead of ${FUNDS}`);
}
