// The example vault as a workspace. Run as a script, this file is a test suite for it.

import assert from 'node:assert/strict';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { Connection, Keypair, PublicKey, Transaction, sendAndConfirmTransaction } from '@solana/web3.js';

export const [VAULT, SAFE] = [2, 3].map((byte) => new PublicKey(Buffer.alloc(32, byte)));
export const PAYER = Keypair.fromSeed(Buffer.alloc(32, 1));
export const [DEPOSIT, WITHDRAW, CHARGE_FEE, ACCRUE, FORWARD, AUDIT] = [0, 1, 2, 4, 5, 6];
export const COMMENT = '// </td></script><img id=markup src=x> &lt;';
export const SUITE = fileURLToPath(import.meta.url);

const example = (name) => readFileSync(new URL(`../../../docs/examples/vault/${name}`, import.meta.url));
export const lineOf = (text) => 1 + String(example('src/vault.rs')).split('\n').findIndex((line) => line.includes(text));

/** An instruction of the vault. `FORWARD` calls the `inner` one. */
export function vault(tag, amount, inner) {
  const data = Buffer.alloc(9, tag);
  data.writeBigUInt64LE(BigInt(amount), 1);
  const keys = [SAFE, VAULT].map((pubkey) => ({ pubkey, isSigner: false, isWritable: pubkey === SAFE }));
  return { programId: VAULT, keys, data: inner ? Buffer.concat([data, inner.data]) : data };
}

/** Writes the workspace, with markup in a comment. Returns the flags that load it. */
export function writeVault(root) {
  for (const directory of ['src', 'target/deploy']) mkdirSync(join(root, directory), { recursive: true });
  writeFileSync(join(root, 'src/lib.rs'), example('src/lib.rs'));
  writeFileSync(join(root, 'src/vault.rs'), String(example('src/vault.rs')).replace('FEES[tier as usize]', `$& ${COMMENT}`));
  writeFileSync(join(root, 'target/deploy/vault.so'), example('vault.so'));
  const account = { lamports: 10_000_000, data: [Buffer.alloc(8).toString('base64'), 'base64'], owner: VAULT, executable: false, rentEpoch: 0 };
  writeFileSync(join(root, 'safe.json'), JSON.stringify({ pubkey: SAFE, account }));
  return ['--bpf-program', VAULT, 'target/deploy/vault.so', '--account', '-', 'safe.json', '--mint', PAYER.publicKey].map(String);
}

if (process.argv[1] === SUITE) {
  const connection = new Connection(process.env.SOLANA_RPC_URL, { commitment: 'confirmed', wsEndpoint: process.env.SOLANA_WS_URL });
  const send = (instruction) => sendAndConfirmTransaction(connection, new Transaction().add(instruction), [PAYER]);
  await send(vault(DEPOSIT, 10));
  await send(vault(WITHDRAW, 4));
  await assert.rejects(send(vault(WITHDRAW, 7)), /0x1771/);
}
