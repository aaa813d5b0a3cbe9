// The part that both senders share.

import { getTransferSolInstruction } from '@solana-program/system';
import {
  appendTransactionMessageInstruction,
  createTransactionMessage,
  getBase64EncodedWireTransaction,
  pipe,
  setTransactionMessageFeePayerSigner,
  setTransactionMessageLifetimeUsingBlockhash,
  signTransactionMessageWithSigners,
} from '@solana/kit';

/** @typedef {import('@solana/kit').Rpc<import('@solana/kit').SolanaRpcApi>} Rpc */
/** @typedef {{ source: import('@solana/kit').KeyPairSigner, destination: import('@solana/kit').Address, amount: bigint }} Payment */

export const POLL_MS = 200;

/**
 * Signs the payment with a new blockhash and sends it. Each call makes a different transaction, and each can land.
 * @param {Rpc} rpc
 * @param {Payment} payment
 */
export async function signAndSend(rpc, payment) {
  const { value: lifetime } = await rpc.getLatestBlockhash({ commitment: 'confirmed' }).send();
  const transaction = await pipe(
    createTransactionMessage({ version: 0 }),
    (message) => setTransactionMessageFeePayerSigner(payment.source, message),
    (message) => setTransactionMessageLifetimeUsingBlockhash(lifetime, message),
    (message) => appendTransactionMessageInstruction(getTransferSolInstruction(payment), message),
    signTransactionMessageWithSigners,
  );
  const signature = await rpc
    .sendTransaction(getBase64EncodedWireTransaction(transaction), { encoding: 'base64', preflightCommitment: 'confirmed' })
    .send();
  return { signature, lastValidBlockHeight: lifetime.lastValidBlockHeight };
}
