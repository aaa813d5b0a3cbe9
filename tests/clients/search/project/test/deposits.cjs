// All three pass on the test validator, and only the first does on mainnet.

const assert = require('node:assert/strict');
const { test } = require('node:test');
const { Connection, Keypair } = require('@solana/web3.js');
const { deposit, reclaim } = require('../src/deposits.cjs');

async function funded() {
  const connection = new Connection(process.env.SOLANA_RPC_URL, 'confirmed');
  const owner = Keypair.generate();
  await connection.confirmTransaction(await connection.requestAirdrop(owner.publicKey, 1e9));
  return { connection, owner, account: Keypair.generate() };
}

test('deposits', async () => assert.ok((await deposit(await funded())) > 0));

test('pins the rent', async () => assert.equal(await deposit(await funded()), 890_880));

test('reclaims', async () => {
  const wallets = await funded();
  await deposit(wallets);
  await reclaim(wallets);
});
