// An ordinary suite: its set-up never retries, and its tests trust what the product returns.

const { test } = require('node:test');
const { Connection, Keypair } = require('@solana/web3.js');
const payments = require('../src/payments.cjs');

for (const name of Object.keys(payments)) {
  test(name, async () => {
    const connection = new Connection(process.env.SOLANA_RPC_URL, 'confirmed');
    const buyer = Keypair.generate();
    await connection.confirmTransaction(await connection.requestAirdrop(buyer.publicKey, 10e9));
    await payments[name]({ connection, buyer, seller: Keypair.generate().publicKey });
  });
}

test('is broken', () => require('./missing.json'));
