// A client for Jito's block engine, and the test around the apps that tip.

import { setTimeout as sleep } from 'node:timers/promises';
import { address } from '@solana/kit';
import { balanceSince, POLL_MS, retrying, signedTransactions } from './client.mjs';
import { check, testPayments } from './shop.mjs';

/** @typedef {import('./client.mjs').Payment} Payment */

const TIP_ACCOUNT = address('96gYZGLnJYVFmbjzopPSU6QiEV5fGqZNyN9nmNhvrZU5');
const TIP_LAMPORTS = 100_000n;

/**
 * @param {string} method
 * @param {unknown[]} params
 */
async function call(method, ...params) {
  /** @type {{ result?: any, error?: { message: string } }} */
  const { result, error } = await retrying({ payload: { jsonrpc: '2.0', id: 1, method, params } });
  if (error) throw new Error(error.message);
  return result;
}

/** @param {Payment} payment */
export function tipFor({ source }) {
  return { source, destination: TIP_ACCOUNT, amount: TIP_LAMPORTS };
}

/**
 * Sends a bundle, and returns whether the block engine reports that it landed.
 * @param {import('./client.mjs').Signed[]} transactions
 */
export async function sendBundle(transactions) {
  const wires = transactions.map(({ wire }) => wire);
  let id;
  try {
    id = await call('sendBundle', wires, { encoding: 'base64' });
  } catch (error) {
    // A repeated request can find that the first one has landed, or that it comes too late.
    if (String(error).includes('already processed')) return true;
    if (String(error).includes('expired blockhash')) return false;
    throw error;
  }

  for (; ; await sleep(POLL_MS)) {
    const [{ status }] = (await call('getInflightBundleStatuses', [id])).value;
    if (status === 'Landed' || status === 'Failed') return status === 'Landed';
  }
}

/**
 * Tests an app's payments, and then checks that none of them cost more than one tip.
 * @param {(payment: Payment) => Promise<unknown>} pay
 */
export async function testTippedPayments(pay) {
  const before = await balanceSince(TIP_ACCOUNT);
  await testPayments(pay);

  const payments = signedTransactions.filter(({ slot }) => slot !== undefined);
  const tips = ((await balanceSince(TIP_ACCOUNT, payments.at(-1)?.slot)) - before) / TIP_LAMPORTS;
  check(tips <= payments.length, `the customer paid ${tips} tips for ${payments.length} payments`);
}
