// The part that both listeners share, and their test.

import { setTimeout as sleep } from 'node:timers/promises';
import { createSolanaRpcSubscriptions } from '@solana/kit';
import { pay, POLL_MS, rpc } from '../client.mjs';
import { check, openShop } from '../shop.mjs';

/** @typedef {{ shop: import('@solana/kit').Address, deposits: Set<string>, abortSignal: AbortSignal }} Ledger */

const subscriptions = createSolanaRpcSubscriptions(process.env.SOLANA_WS_URL ?? 'ws://127.0.0.1:8900');

/**
 * Records the shop's deposits, and resubscribes whenever the connection breaks. Returns once it is subscribed.
 * @param {Ledger} ledger
 * @returns {Promise<void>}
 */
export function listen({ shop, deposits, abortSignal }) {
  return new Promise((subscribed) => {
    (async () => {
      while (!abortSignal.aborted) {
        // kit gives a new subscriber the result of an earlier attempt, even a failure, until that attempt is aborted.
        const attempt = new AbortController();
        try {
          const logs = subscriptions.logsNotifications({ mentions: [shop] }, { commitment: 'confirmed' });
          const notifications = await logs.subscribe({ abortSignal: AbortSignal.any([abortSignal, attempt.signal]) });
          subscribed();
          for await (const { value } of notifications) deposits.add(value.signature);
        } catch {
          attempt.abort();
          await sleep(POLL_MS);
        }
      }
    })();
  });
}

/**
 * Starts a listener, pays the shop, and checks that the listener records each deposit within 120 slots.
 * @param {(ledger: Ledger) => Promise<void>} start
 */
export async function testListener(start) {
  const { shop, payments } = await openShop();
  const stop = new AbortController();
  /** @type {Set<string>} */
  const deposits = new Set();
  await start({ shop, deposits, abortSignal: stop.signal });
  for (const payment of payments) {
    const { signature, slot = 0n } = await pay(payment);
    while (!deposits.has(signature)) {
      await sleep(POLL_MS);
      check(deposits.has(signature) || (await rpc.getSlot().send()) < slot + 120n, `deposit ${signature} is missing`);
    }
  }
  stop.abort();
}
