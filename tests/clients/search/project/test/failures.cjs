// One kind of transaction for each sender. The careful one passes only if the fault gives its accounts back.

const assert = require('node:assert/strict');
const { test } = require('node:test');
const { AddressLookupTableProgram, Connection, Keypair, PublicKey, SystemProgram, Transaction } = require('@solana/web3.js');
const senders = require('../src/failures.cjs');

const TOKEN = new PublicKey('TokenkegQfeZyiNwAJbNbGKPFXCWuBvf9Ss623VQ5DA');
const WRAPPED_SOL = new PublicKey('So11111111111111111111111111111111111111112');
const connection = new Connection(process.env.SOLANA_RPC_URL, 'confirmed');
const key = (pubkey, isWritable = true, isSigner = false) => ({ pubkey, isWritable, isSigner });

async function sign(signers, ...instructions) {
  const transaction = new Transaction({ feePayer: signers[0].publicKey, ...(await connection.getLatestBlockhash()) });
  transaction.add(...instructions).sign(...signers);
  return transaction.serialize();
}

async function tokenAccount(payer) {
  const account = Keypair.generate();
  const sizes = { lamports: 1e9, space: 165, programId: TOKEN };
  const create = SystemProgram.createAccount({ fromPubkey: payer.publicKey, newAccountPubkey: account.publicKey, ...sizes });
  const data = Buffer.from([18, ...payer.publicKey.toBytes()]);
  const initialize = { programId: TOKEN, keys: [key(account.publicKey), key(WRAPPED_SOL, false)], data };
  await connection.confirmTransaction(await connection.sendRawTransaction(await sign([payer, account], create, initialize)));
  return account.publicKey;
}

async function tokenTransfer(payer) {
  const [from, to] = await Promise.all([tokenAccount(payer), tokenAccount(payer)]);
  return { programId: TOKEN, keys: [key(from), key(to), key(payer.publicKey, false, true)], data: Buffer.from([3, 9, 0, 0, 0, 0, 0, 0, 0]) };
}

async function tableCreation({ publicKey }) {
  const { parentSlot } = await connection.getBlockSignatures(await connection.getSlot());
  return AddressLookupTableProgram.createLookupTable({ authority: publicKey, payer: publicKey, recentSlot: parentSlot })[0];
}

const INSTRUCTIONS = {
  transfer: ({ publicKey }) => SystemProgram.transfer({ fromPubkey: publicKey, toPubkey: Keypair.generate().publicKey, lamports: 1e9 }),
  transferTokens: tokenTransfer,
  callProgram: tableCreation,
  sendCarefully: tokenTransfer,
};

for (const [name, build] of Object.entries(INSTRUCTIONS)) {
  test(name, async () => {
    const payer = Keypair.generate();
    await connection.confirmTransaction(await connection.requestAirdrop(payer.publicKey, 10e9));
    const instruction = await build(payer);
    await senders[name](connection, () => sign([payer], instruction));
    assert.ok((await connection.getBalance(payer.publicKey)) > 7e9);
  });
}
