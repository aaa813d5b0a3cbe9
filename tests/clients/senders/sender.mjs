// Builds transactions for a node, and calls the methods that no client library wraps.

import assert from 'node:assert/strict';
import { Connection, Keypair, PublicKey, SystemProgram, TransactionMessage, VersionedTransaction } from '@solana/web3.js';
import bs58 from 'bs58';
import { FINALIZED_MS, until } from '../cluster.mjs';

export const SOL = 1e9;
export const BASE64 = { encoding: 'base64' };
export const TIP_ACCOUNT = new PublicKey('96gYZGLnJYVFmbjzopPSU6QiEV5fGqZNyN9nmNhvrZU5');

export const address = () => Keypair.generate().publicKey;
export const pay = (from, toPubkey, lamports) => SystemProgram.transfer({ fromPubkey: from.publicKey, toPubkey, lamports });
export const tip = (from, lamports = 1_000) => pay(from, TIP_ACCOUNT, lamports);
export const signature = (transaction) => bs58.encode(transaction.signatures[0]);
export const base58 = (transaction) => bs58.encode(transaction.serialize());
export const base64 = (transaction) => Buffer.from(transaction.serialize()).toString('base64');

export function sender(url) {
  const connection = new Connection(url, 'confirmed');

  async function post(method, params, path = '/') {
    const body = JSON.stringify({ jsonrpc: '2.0', id: 1, method, params });
    const response = await fetch(new URL(path, url), { method: 'POST', body });
    return { ...(await response.json()), headers: response.headers, status: response.status };
  }

  async function refuses(method, params, message) {
    const { error } = await post(method, params);
    assert.equal(error?.code, -32602, String(message));
    assert.match(error.message, message);
  }

  /** A new wallet with 10 SOL. */
  async function wallet() {
    const keypair = Keypair.generate();
    await connection.requestAirdrop(keypair.publicKey, 10 * SOL);
    await until('the airdrop', FINALIZED_MS, async () => (await connection.getBalance(keypair.publicKey)) || undefined);
    return keypair;
  }

  const signed = (payer, ...instructions) => signedWith({}, payer, ...instructions);

  async function signedWith({ blockhash, tables }, payer, ...instructions) {
    const recentBlockhash = blockhash ?? (await connection.getLatestBlockhash()).blockhash;
    const message = new TransactionMessage({ payerKey: payer.publicKey, recentBlockhash, instructions });
    const transaction = new VersionedTransaction(message.compileToV0Message(tables));
    transaction.sign([payer]);
    return transaction;
  }

  return { connection, post, refuses, wallet, signed, signedWith };
}
