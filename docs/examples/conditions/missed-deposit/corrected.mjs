// Fix: notifications make it fast, and the account's history makes it complete.

import { setTimeout as sleep } from 'node:timers/promises';
import { rpc } from '../client.mjs';
import { listen, testListener } from './listener.mjs';

/**
 * Keeps reading the history. One read after each reconnect would not be enough, because a lagging node may serve it.
 * @param {import('./listener.mjs').Ledger} ledger
 */
async function reconcile({ shop, deposits, abortSignal }) {
  while (!abortSignal.aborted) {
    for (const { signature } of await rpc.getSignaturesForAddress(shop).send()) deposits.add(signature);
    await sleep(400);
  }
}

await testListener(async (ledger) => {
  await listen(ledger);
  reconcile(ledger);
});
