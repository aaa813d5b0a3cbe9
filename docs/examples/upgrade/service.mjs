// The part that both services share: it pays RECIPIENT 0.01 SOL every second, COUNT times.

import { setTimeout as sleep } from 'node:timers/promises';
import { getTransferSolInstruction } from '@solana-program/system';
import {
  address,
  appendTransactionMessageInstruction,
  createSolanaRpc,
  createTransactionMessage,
  generateKeyPairSigner,
  getBase64EncodedWireTransaction,
  lamports,
  pipe,
  setTransactionMessageFeePayerSigner,
  setTransactionMessageLifetimeUsingBlockhash,
  signTransactionMessageWithSigners,
} from '@solana/kit';

/** @typedef {{ blockhash: import('@solana/kit').Blockhash, lastValidBlockHeight: bigint }} Lifetime */

const PAYMENT = 10_000_000n;
const EVERY_MS = 1_000;

export const rpc = createSolanaRpc(process.env.SOLANA_RPC_URL ?? 'http://127.0.0.1:8899');

/** @returns {Promise<Lifetime>} */
export async function fetchLifetime() {
  return (await rpc.getLatestBlockhash({ commitment: 'confirmed' }).send()).value;
}

async function fundedPayer() {
  const payer = await generateKeyPairSigner();
  await rpc.requestAirdrop(payer.address, lamports(1_000n * PAYMENT)).send();
  while (!(await rpc.getBalance(payer.address, { commitment: 'confirmed' }).send()).value) await sleep(100);
  return payer;
}

/**
 * @param {import('@solana/kit').KeyPairSigner} source
 * @param {import('@solana/kit').Address} destination
 * @param {bigint} amount
 * @param {Lifetime} lifetime
 */
async function send(source, destination, amount, lifetime) {
  const transaction = await pipe(
    createTransactionMessage({ version: 0 }),
    (message) => setTransactionMessageFeePayerSigner(source, message),
    (message) => setTransactionMessageLifetimeUsingBlockhash(lifetime, message),
    (message) => appendTransactionMessageInstruction(getTransferSolInstruction({ source, destination, amount }), message),
    signTransactionMessageWithSigners,
  );
  await rpc.sendTransaction(getBase64EncodedWireTransaction(transaction), { encoding: 'base64', preflightCommitment: 'confirmed' }).send();
}

/** @param {() => Promise<Lifetime>} currentLifetime Provides the blockhash for each payment. */
export async function serve(currentLifetime) {
  const [recipient, count] = process.argv.slice(2);
  const payer = await fundedPayer();
  for (let number = 1; number <= Number(count); number++) {
    try {
      // Equal payments on one blockhash would be one transaction, so each has a few lamports more.
      await send(payer, address(recipient), PAYMENT + BigInt(number), await currentLifetime());
    } catch (error) {
      const { cause, message } = /** @type {Error} */ (error);
      console.error(`payment ${number} failed: ${cause instanceof Error ? cause.message : message}`);
      process.exitCode = 1;
      return;
    }
    if (number === 1 || number % 10 === 0) console.log(`paid ${number} of ${count}`);
    await sleep(EVERY_MS);
  }
}
