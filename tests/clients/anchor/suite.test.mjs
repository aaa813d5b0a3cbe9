// Anchor's client against a running cluster. Its programs are whatever an IDL describes, here the SPL token program.

import assert from 'node:assert/strict';
import { before, describe, test } from 'node:test';
import anchor from '@anchor-lang/core';
import { Connection, Keypair, LAMPORTS_PER_SOL, SystemProgram } from '@solana/web3.js';
import { FINALIZED_MS, cluster, within } from '../cluster.mjs';
import { TOKEN } from './token.mjs';

const { AnchorProvider, BN, Program, Wallet } = anchor;
const [node] = cluster().nodes;
const connection = new Connection(node.rpc, { commitment: 'confirmed', wsEndpoint: node.websocket });
const payer = Keypair.generate();
const provider = new AnchorProvider(connection, new Wallet(payer), { commitment: 'confirmed' });
const program = new Program(TOKEN, provider);
const [mint, source, destination] = [1, 2, 3].map(() => Keypair.generate());

/** An instruction that makes an account of the program. */
async function create({ publicKey: newAccountPubkey }, space) {
  const lamports = await connection.getMinimumBalanceForRentExemption(space);
  const { programId } = program;
  return SystemProgram.createAccount({ fromPubkey: payer.publicKey, newAccountPubkey, lamports, space, programId });
}

before(async () => {
  const latest = await connection.getLatestBlockhash();
  const signature = await connection.requestAirdrop(payer.publicKey, 10 * LAMPORTS_PER_SOL);
  await within('the airdrop', FINALIZED_MS, connection.confirmTransaction({ signature, ...latest }));
});

describe('anchor', () => {
  test('methods of a program run, with instructions before them', async () => {
    const initialize = program.methods
      .initializeMint(2, payer.publicKey, null)
      .accounts({ mint: mint.publicKey })
      .preInstructions([await create(mint, 82)])
      .signers([mint]);
    await within('the mint', FINALIZED_MS, initialize.rpc());
    for (const account of [source, destination]) {
      const open = program.methods
        .initializeAccount()
        .accounts({ account: account.publicKey, mint: mint.publicKey, owner: payer.publicKey })
        .preInstructions([await create(account, 165)])
        .signers([account]);
      await within('a token account', FINALIZED_MS, open.rpc());
    }
    const authority = payer.publicKey;
    const accounts = { mint: mint.publicKey, account: source.publicKey, authority };
    await within('tokens', FINALIZED_MS, program.methods.mintTo(new BN(1_000)).accounts(accounts).rpc());
  });

  test('accounts are fetched, found and watched', async () => {
    const { amount, owner } = await program.account.tokens.fetch(source.publicKey);
    assert.equal(amount.toNumber(), 1_000);
    assert.ok(owner.equals(payer.publicKey));
    const all = await program.account.tokens.all([{ memcmp: { offset: 32, bytes: payer.publicKey.toBase58() } }]);
    assert.deepEqual(all.map(({ account }) => account.amount.toNumber()).sort(), [0, 1_000]);

    const changed = new Promise((resolve) => {
      program.account.tokens.subscribe(destination.publicKey, 'confirmed').on('change', resolve);
    });
    // Nothing tells that the node has heard of this, but it hears of what comes after it later.
    let listener;
    await within('a slot', FINALIZED_MS, new Promise((resolve) => (listener = connection.onSlotChange(resolve))));
    await connection.removeSlotChangeListener(listener);
    const accounts = { source: source.publicKey, destination: destination.publicKey, owner: payer.publicKey };
    await within('a transfer', FINALIZED_MS, program.methods.transfer(new BN(250)).accounts(accounts).rpc());
    assert.equal((await within('the change', FINALIZED_MS, changed)).amount.toNumber(), 250);
    await program.account.tokens.unsubscribe(destination.publicKey);
  });

  test('what a method returns is read without a transaction', async () => {
    const size = await program.methods.getAccountDataSize().accounts({ mint: mint.publicKey }).view();
    assert.equal(size.toNumber(), 165);
  });

  test('a call that fails is refused, with the log that says why', async () => {
    const accounts = { source: source.publicKey, destination: destination.publicKey, owner: payer.publicKey };
    await assert.rejects(program.methods.transfer(new BN(5_000)).accounts(accounts).rpc(), (error) => {
      assert.ok(error.logs.includes('Program log: Error: insufficient funds'), `${error}`);
      return true;
    });
  });
});
