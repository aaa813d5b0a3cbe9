// Correct on one node, and wrong behind a load balancer. Do not copy this sender.

import { setTimeout as sleep } from 'node:timers/promises';
import { POLL_MS, signAndSend } from './transfer.mjs';

/**
 * Pays, and signs again whenever the transaction expires without landing.
 * @param {import('./transfer.mjs').Rpc} rpc
 * @param {import('./transfer.mjs').Payment} payment
 */
export async function pay(rpc, payment) {
  let sent = await signAndSend(rpc, payment);
  for (;;) {
    const finalized = await rpc.getEpochInfo({ commitment: 'finalized' }).send();
    const response = await rpc.getSignatureStatuses([sent.signature], { searchTransactionHistory: true }).send();
    const [status] = response.value;
    if (status && status.confirmationStatus !== 'processed') {
      if (status.err) throw new Error(`payment ${sent.signature} failed`, { cause: status.err });
      return sent.signature;
    }
    const expired = finalized.blockHeight > sent.lastValidBlockHeight;
    if (expired && !status) sent = await signAndSend(rpc, payment);
    await sleep(POLL_MS);
  }
}
