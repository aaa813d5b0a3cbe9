// The test around each app: a customer makes a few payments to a shop, and an audit checks what the shop received.

import { setTimeout as sleep } from 'node:timers/promises';
import { generateKeyPairSigner, lamports } from '@solana/kit';
import { balanceSince, confirm, POLL_MS, rpc, signedTransactions } from './client.mjs';

/** @typedef {import('./client.mjs').Payment} Payment */

export const SOL = 1_000_000_000n;
export const FUNDS = 100n * SOL;

/**
 * Fails the test with one line.
 * @param {boolean} holds
 * @param {string} message
 */
export function check(holds, message) {
  if (holds) return;
  console.error(message);
  process.exit(1);
}

/** Funds a customer, and returns the payments of 1, 2, 3 and 4 SOL that it owes a new shop. */
export async function openShop() {
  const [source, { address: shop }] = [await generateKeyPairSigner(), await generateKeyPairSigner()];
  const airdrop = await rpc.requestAirdrop(source.address, lamports(FUNDS)).send();
  for (;;) {
    const [status] = (await rpc.getSignatureStatuses([airdrop]).send()).value;
    if (status && status.confirmationStatus !== 'processed') break;
    await sleep(POLL_MS);
  }
  const payments = [1n, 2n, 3n, 4n].map((sol) => ({ source, destination: shop, amount: sol * SOL }));
  return { customer: source.address, shop, payments };
}

/**
 * Runs an app's way of paying, and checks after each payment that the shop received it once.
 * @param {(payment: Payment) => Promise<unknown>} pay
 */
export async function testPayments(pay) {
  const { shop, payments } = await openShop();
  let [owed, newestSlot] = [0n, 0n];
  for (const payment of payments) {
    await pay(payment);
    owed += payment.amount;
    for (const signed of signedTransactions.filter((each) => each.payment === payment)) {
      if (signed.slot === undefined && !signed.expired) await confirm(signed, { resend: false });
      if (signed.slot !== undefined && signed.slot > newestSlot) newestSlot = signed.slot;
    }
    const received = await balanceSince(shop, newestSlot);
    check(received === owed, `the shop received ${received / SOL} SOL instead of ${owed / SOL}`);
  }
}
