// A careful Solana client. Each naive app departs from it in one way. Nothing here knows about Sundog.

import { setTimeout as sleep } from 'node:timers/promises';
import { getTransferSolInstruction } from '@solana-program/system';
import {
  appendTransactionMessageInstructions,
  createDefaultRpcTransport,
  createSolanaRpcFromTransport,
  createTransactionMessage,
  getBase64EncodedWireTransaction,
  getSignatureFromTransaction,
  isSolanaError,
  pipe,
  setTransactionMessageComputeUnitPrice,
  setTransactionMessageFeePayerSigner,
  setTransactionMessageLifetimeUsingBlockhash,
  signTransactionMessageWithSigners,
  SOLANA_ERROR__JSON_RPC__SERVER_ERROR_MIN_CONTEXT_SLOT_NOT_REACHED,
  SOLANA_ERROR__RPC__TRANSPORT_HTTP_ERROR,
} from '@solana/kit';

/**
 * @typedef {import('@solana/kit').Address} Address
 * @typedef {import('@solana/kit').Signature} Signature
 * @typedef {{ source: import('@solana/kit').KeyPairSigner, destination: Address, amount: bigint }} Payment
 * @typedef {object} Signed
 * @property {Payment} payment
 * @property {Signature} signature
 * @property {import('@solana/kit').Base64EncodedWireTransaction} wire
 * @property {bigint} lastValidBlockHeight
 * @property {bigint} [slot] where it was confirmed
 * @property {boolean} [expired]
 */

export const POLL_MS = 100;
const ATTEMPTS_MAX = 30;
const TIMEOUT_MS = 30_000;

const transport = createDefaultRpcTransport({ url: process.env.SOLANA_RPC_URL ?? 'http://127.0.0.1:8899' });

/** Makes each request once. */
export const plainRpc = createSolanaRpcFromTransport(transport);

/** Repeats a request after an error or a timeout. That is safe even for a send, because the bytes are the same. */
export const rpc = createSolanaRpcFromTransport(retrying);

/** @type {import('@solana/kit').RpcTransport} */
export async function retrying(request) {
  for (let attempt = 1; ; attempt++) {
    try {
      return await transport({ ...request, signal: AbortSignal.timeout(TIMEOUT_MS) });
    } catch (error) {
      if (attempt === ATTEMPTS_MAX) throw error;
      const isHttp = isSolanaError(error, SOLANA_ERROR__RPC__TRANSPORT_HTTP_ERROR);
      const retryAfter = isHttp ? Number(error.context.headers.get('retry-after')) : 0;
      await sleep(retryAfter * 1000 || POLL_MS);
    }
  }
}

/** @type {Signed[]} Every transaction that was signed, for the audit in shop.mjs. */
export const signedTransactions = [];

/**
 * The highest price that it took to write a payment's accounts in the last few blocks.
 * @param {Payment} payment
 */
export async function recentPrice({ source, destination }) {
  const fees = await rpc.getRecentPrioritizationFees([source.address, destination]).send();
  return BigInt(Math.max(0, ...fees.slice(-10).map((fee) => Number(fee.prioritizationFee))));
}

/**
 * Signs a payment with a new blockhash. Each call makes a different transaction, and each can land.
 * @param {Payment} payment
 * @param {bigint} [price] in micro-lamports per compute unit; by default the recent price
 * @param {Payment} [tip] a second transfer in the same transaction
 * @returns {Promise<Signed>}
 */
export async function sign(payment, price, tip) {
  const unitPrice = price ?? (await recentPrice(payment));
  const { value: lifetime } = await rpc.getLatestBlockhash().send();
  const transfers = (tip ? [payment, tip] : [payment]).map((transfer) => getTransferSolInstruction(transfer));
  const transaction = await pipe(
    createTransactionMessage({ version: 0 }),
    (message) => setTransactionMessageFeePayerSigner(payment.source, message),
    (message) => setTransactionMessageLifetimeUsingBlockhash(lifetime, message),
    (message) => setTransactionMessageComputeUnitPrice(unitPrice, message),
    (message) => appendTransactionMessageInstructions(transfers, message),
    signTransactionMessageWithSigners,
  );
  const signed = {
    payment,
    signature: getSignatureFromTransaction(transaction),
    wire: getBase64EncodedWireTransaction(transaction),
    lastValidBlockHeight: lifetime.lastValidBlockHeight,
  };
  signedTransactions.push(signed);
  return signed;
}

/**
 * Sends a transaction. Preflight is off, because a lagging node would refuse a blockhash that it has not seen yet.
 * @param {Signed} signed
 */
export function send({ wire }, through = rpc) {
  return through.sendTransaction(wire, { encoding: 'base64', skipPreflight: true }).send();
}

/**
 * Polls until a transaction is confirmed or can no longer land, and returns whether it was confirmed.
 * @param {Signed} signed
 * @param {{ resend?: boolean, acceptProcessed?: boolean, giveUpAtHeight?: bigint }} [options]
 */
export async function confirm(signed, { resend = true, acceptProcessed = false, giveUpAtHeight } = {}) {
  let expirySlot;
  for (let round = 1; ; round++) {
    const statuses = rpc.getSignatureStatuses([signed.signature], { searchTransactionHistory: true });
    const { context, value: [status] } = await statuses.send();
    if (status?.err) throw new Error(`transaction ${signed.signature} failed`, { cause: status.err });
    if (status && status.confirmationStatus !== 'processed') signed.slot = status.slot;
    if (signed.slot !== undefined || (status && acceptProcessed)) return true;
    // "Not found" means nothing from a node that has not reached the slot at which the blockhash expired.
    signed.expired = !status && expirySlot !== undefined && context.slot >= expirySlot;
    if (signed.expired) return false;
    await sleep(POLL_MS);
    if (round % 5 > 0) continue;
    const { blockHeight, absoluteSlot } = await rpc.getEpochInfo().send();
    if (giveUpAtHeight !== undefined && blockHeight >= giveUpAtHeight) return false;
    if (blockHeight > signed.lastValidBlockHeight) expirySlot ??= absoluteSlot;
    else if (resend) await send(signed);
  }
}

/**
 * Pays exactly once: it resends the same bytes, and signs again only after they have expired.
 * @param {Payment} payment
 */
export async function pay(payment) {
  for (;;) {
    const signed = await sign(payment);
    await send(signed);
    if (await confirm(signed)) return signed;
  }
}

/**
 * A balance from a node that has reached a slot.
 * @param {Address} address
 * @param {bigint} [minContextSlot]
 */
export async function balanceSince(address, minContextSlot) {
  for (;;) {
    try {
      return (await rpc.getBalance(address, { minContextSlot }).send()).value;
    } catch (error) {
      if (!isSolanaError(error, SOLANA_ERROR__JSON_RPC__SERVER_ERROR_MIN_CONTEXT_SLOT_NOT_REACHED)) throw error;
      await sleep(POLL_MS);
    }
  }
}
