// Fix: it passes the payment's slot as minContextSlot, and asks again if the node has not reached it.

import { balanceSince, pay } from '../client.mjs';
import { check, openShop, SOL } from '../shop.mjs';

const { shop, payments } = await openShop();
let paid = 0n;
for (const payment of payments) {
  const { slot } = await pay(payment);
  paid += payment.amount;
  const shown = await balanceSince(shop, slot);
  check(shown === paid, `the receipt shows ${shown / SOL} SOL instead of ${paid / SOL}`);
}
