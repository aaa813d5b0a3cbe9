// Builds and sends the transactions that the suites look at.

import { Connection, Keypair, PublicKey, SystemProgram, Transaction } from '@solana/web3.js';
import { holds } from './browser.mjs';

export const MEMO = new PublicKey('MemoSq4gqABAXKb96qnH8TysNcWxMyWCqXgDLGmfcHr');
export const TOKEN = new PublicKey('TokenkegQfeZyiNwAJbNbGKPFXCWuBvf9Ss623VQ5DA');
const ASSOCIATED_TOKEN = new PublicKey('ATokenGPvbdGVxr1b2hvZbsiqW5xWH25efTNsLJA8knL');
export const MARKUP = '</script><b id=markup>this memo stays text</b>';
export const MARKUP_MEMO = { programId: MEMO, keys: [], data: Buffer.from(MARKUP) };

export const transfer = (from, to, lamports) => SystemProgram.transfer({ fromPubkey: from.publicKey, toPubkey: to.publicKey, lamports });
const writable = (pubkey, isSigner = false) => ({ pubkey, isSigner, isWritable: true });
const readonly = (pubkey, isSigner = false) => ({ pubkey, isSigner, isWritable: false });

/** Signs a transaction, whose first signer pays. Returns a function that sends it to the node, by default without preflight. */
export async function signedFor({ rpc }, instructions, ...signers) {
  const connection = new Connection(rpc, 'confirmed');
  const transaction = new Transaction(await connection.getLatestBlockhash()).add(...instructions);
  transaction.sign(...signers);
  return (skipPreflight = true) => connection.sendRawTransaction(transaction.serialize(), { skipPreflight });
}

/** A new wallet, once this node has seen its funds. */
export async function fundedOn(localnet, { name, rpc }, lamports) {
  const wallet = Keypair.generate();
  await localnet.fund(wallet.publicKey, lamports);
  await holds(`the funds on ${name}`, () => new Connection(rpc, 'confirmed').getBalance(wallet.publicKey));
  return wallet;
}

/** The instructions that create a mint with two decimals and the wallet's associated token account, and one that mints 1.25. */
export function tokenSetup({ publicKey: wallet }, { publicKey: mint }) {
  const [account] = PublicKey.findProgramAddressSync([wallet, TOKEN, mint].map((key) => key.toBuffer()), ASSOCIATED_TOKEN);
  const others = [wallet, mint, SystemProgram.programId, TOKEN].map((key) => readonly(key));
  const instructions = [
    SystemProgram.createAccount({ fromPubkey: wallet, newAccountPubkey: mint, lamports: 1_461_600, space: 82, programId: TOKEN }),
    { programId: TOKEN, keys: [writable(mint)], data: Buffer.from([20, 2, ...wallet.toBytes(), 0]) },
    { programId: ASSOCIATED_TOKEN, keys: [writable(wallet, true), writable(account), ...others], data: Buffer.alloc(0) },
  ];
  const keys = [writable(mint), writable(account), readonly(wallet, true)];
  return { account, instructions, mintTo: { programId: TOKEN, keys, data: Buffer.from([7, 125, 0, 0, 0, 0, 0, 0, 0]) } };
}

/**
 * Keeps node-2 from leading while it is parted from the others. A leader makes no further turn until its last block has
 * spread, so a partition during its turn may leave no fork to see.
 */
export async function betweenTurns(localnet, part) {
  const connection = new Connection(localnet.nodes[2].rpc);
  await localnet.order('skip', 2);
  const afterItsTurn = (await connection.getSlot('processed')) + 8;
  await holds('a root above its blocks', async () => (await connection.getSlot('finalized')) > afterItsTurn);
  await part();
  // `heal` would end the partition too. A new fault replaces the old one.
  await localnet.order('skip', 2, '--for', '1s');
}
