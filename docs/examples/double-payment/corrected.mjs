// The naive sender, with one more condition before it signs again.

import { setTimeout as sleep } from 'node:timers/promises';
import { POLL_MS, signAndSend } from './transfer.mjs';

/**
 * Pays, and signs again whenever the transaction expires without landing.
 * @param {import('./transfer.mjs').Rpc} rpc
 * @param {import('./transfer.mjs').Payment} payment
 */
export async function pay(rpc, payment) {
  let sent = await signAndSend(rpc, payment);
  let expirySlot;
  for (;;) {
    const finalized = await rpc.getEpochInfo({ commitment: 'finalized' }).send();
    const response = await rpc.getSignatureStatuses([sent.signature], { searchTransactionHistory: true }).send();
    const [status] = response.value;
    if (status && status.confirmationStatus !== 'processed') {
      if (status.err) throw new Error(`payment ${sent.signature} failed`, { cause: status.err });
      return sent.signature;
    }
    // Keep the first slot that showed the expiry: a node with a constant lag never reaches the latest one.
    if (finalized.blockHeight > sent.lastValidBlockHeight) expirySlot ??= finalized.absoluteSlot;
    // "Not found" means nothing from a node that has not reached that slot.
    if (!status && expirySlot !== undefined && response.context.slot >= expirySlot) {
      sent = await signAndSend(rpc, payment);
      expirySlot = undefined;
    }
    await sleep(POLL_MS);
  }
}
