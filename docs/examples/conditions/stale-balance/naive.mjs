// Bug: it assumes that the node which serves the next request has seen the payment too.

import { pay, rpc } from '../client.mjs';
import { check, openShop, SOL } from '../shop.mjs';

const { shop, payments } = await openShop();
let paid = 0n;
for (const payment of payments) {
  await pay(payment);
  paid += payment.amount;
  const { value: shown } = await rpc.getBalance(shop).send();
  check(shown === paid, `the receipt shows ${shown / SOL} SOL instead of ${paid / SOL}`);
}
