// The set-up of the generated web3.js tests.

import assert from 'node:assert/strict';
import { Connection, Keypair } from '@solana/web3.js';

const connect = () => new Connection(process.env.SOLANA_RPC_URL, { commitment: 'confirmed', wsEndpoint: process.env.SOLANA_WS_URL });

export async function confirm(client, signature) {
  const { value } = await client.confirmTransaction({ signature, ...(await client.getLatestBlockhash()) });
  assert.ifError(value.err);
}

export async function order(isShared) {
  const [client, payer] = [connect(), Keypair.generate()];
  await confirm(client, await client.requestAirdrop(payer.publicKey, 1e9));
  return { client: isShared ? client : connect(), payer, to: Keypair.generate().publicKey, lamports: 1e8 };
}

export const balance = ({ client, to }) => client.getBalance(to);
