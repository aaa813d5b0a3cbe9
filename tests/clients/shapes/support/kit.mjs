// The set-up of the generated kit tests.

import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { airdropFactory, createSolanaRpc, createSolanaRpcSubscriptions, generateKeyPairSigner } from '@solana/kit';

const connect = () => ({ rpc: createSolanaRpc(process.env.SOLANA_RPC_URL), subscriptions: createSolanaRpcSubscriptions(process.env.SOLANA_WS_URL) });

export async function confirm({ rpc }, signature) {
  for (let round = 0; round < 100; round++, await sleep(100)) {
    const { value: [found] } = await rpc.getSignatureStatuses([signature]).send();
    if (found && found.confirmationStatus !== 'processed') return assert.ifError(found.err);
  }
  assert.fail('it was not confirmed');
}

export async function order(isShared) {
  const [client, payer, recipient] = [connect(), await generateKeyPairSigner(), await generateKeyPairSigner()];
  const airdrop = airdropFactory({ rpc: client.rpc, rpcSubscriptions: client.subscriptions });
  await airdrop({ recipientAddress: payer.address, lamports: 1_000_000_000n, commitment: 'confirmed' });
  return { client: isShared ? client : connect(), payer, to: recipient.address, lamports: 1e8 };
}

export const balance = async ({ client, to }) => Number((await client.rpc.getBalance(to).send()).value);
