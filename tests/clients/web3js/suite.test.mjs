// @solana/web3.js and @solana/spl-token against a running cluster, as a wallet would use them.

import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { before, describe, test } from 'node:test';
import {
  ComputeBudgetProgram,
  Connection,
  Keypair,
  LAMPORTS_PER_SOL,
  PublicKey,
  SendTransactionError,
  SystemProgram,
  Transaction,
  TransactionMessage,
  VersionedTransaction,
  VoteProgram,
  sendAndConfirmTransaction,
} from '@solana/web3.js';
import * as token from '@solana/spl-token';
import { EXPIRED_MS, FINALIZED_MS, cluster, until, within } from '../cluster.mjs';
import * as loader from './program.mjs';

const FEE = 5_000;
const { nodes, genesisHash, directory } = cluster();
const connections = nodes.map(
  (node) => new Connection(node.rpc, { commitment: 'confirmed', wsEndpoint: node.websocket }),
);
const [first] = connections;
const payer = Keypair.generate();

/** The blockhash that the last test finds expired. */
let early;
/** What the payer must own, to the lamport. */
let expected = 0;

const transfer = (from, to, lamports) =>
  new Transaction().add(SystemProgram.transfer({ fromPubkey: from.publicKey, toPubkey: to, lamports }));

/** Confirms `signature` at `commitment` over the WebSocket of `connection`. */
async function confirm(connection, signature, latest, commitment) {
  const confirmed = connection.confirmTransaction({ signature, ...latest }, commitment);
  const { value } = await within(`${signature} ${commitment}`, FINALIZED_MS, confirmed);
  assert.equal(value.err, null);
}

/** Waits until `ask` answers `wanted`. */
async function becomes(what, wanted, ask) {
  await until(what, FINALIZED_MS, async () => {
    const found = await ask();
    if (found === wanted) return true;
    throw new Error(`${found}, not ${wanted}`);
  });
}

/** Waits until every node answers `wanted` for `ask`. */
async function everywhere(what, wanted, ask) {
  for (const [index, connection] of connections.entries()) {
    await becomes(`${what} on node ${index}`, wanted, () => ask(connection));
  }
}

/** Waits until a node knows what the payer owns by now. */
async function owns(index, connection, commitment) {
  await becomes(`what the payer owns on node ${index}`, expected, () => connection.getBalance(payer.publicKey, commitment));
}

/** The refusal that `connection` answers to `transaction`. */
async function refusal(connection, wire) {
  try {
    await connection.sendRawTransaction(wire, { preflightCommitment: 'confirmed' });
  } catch (error) {
    assert.ok(error instanceof SendTransactionError, `${error}`);
    return error;
  }
  return assert.fail('the node took it');
}

before(async () => {
  // The library builds transactions on finalized blockhashes, and those of genesis and block 0 cost no fee.
  await until('a finalized block', FINALIZED_MS, async () => ((await first.getSlot('finalized')) > 0 ? true : undefined));
  early = await until('a blockhash', FINALIZED_MS, () => first.getLatestBlockhash('confirmed'));
});

describe('web3.js', () => {
  test('every node is healthy and of one cluster', async () => {
    for (const [index, connection] of connections.entries()) {
      const health = async () => ((await (await fetch(`${nodes[index].rpc}/health`)).text()) === 'ok' ? true : undefined);
      await until(`health of node ${index}`, FINALIZED_MS, health);
      assert.equal(await connection.getGenesisHash(), genesisHash);
      assert.ok((await connection.getVersion())['solana-core']);
    }
    const known = (await first.getClusterNodes()).map((node) => node.pubkey);
    for (const node of nodes) assert.ok(known.includes(node.identity), `${node.name} is not in getClusterNodes`);
  });

  test('an airdrop is confirmed', async () => {
    const latest = await first.getLatestBlockhash();
    const signature = await first.requestAirdrop(payer.publicKey, 10 * LAMPORTS_PER_SOL);
    await confirm(first, signature, latest, 'confirmed');
    expected = 10 * LAMPORTS_PER_SOL;
    assert.equal(await first.getBalance(payer.publicKey, 'confirmed'), expected);
  });

  test('a transfer through each node is confirmed and then finalized', async () => {
    const finalized = [];
    for (const [index, connection] of connections.entries()) {
      await owns(index, connection, 'confirmed');
      const to = Keypair.generate().publicKey;
      const transaction = transfer(payer, to, LAMPORTS_PER_SOL);
      const sent = sendAndConfirmTransaction(connection, transaction, [payer], { commitment: 'confirmed' });
      const signature = await within(`transfer through node ${index}`, FINALIZED_MS, sent);
      expected -= LAMPORTS_PER_SOL + FEE;
      assert.equal(await connection.getBalance(to, 'confirmed'), LAMPORTS_PER_SOL);

      const { recentBlockhash: blockhash, lastValidBlockHeight } = transaction;
      const settle = async () => {
        await confirm(connection, signature, { blockhash, lastValidBlockHeight }, 'finalized');
        assert.equal(await connection.getBalance(to, 'finalized'), LAMPORTS_PER_SOL);
        const { value } = await connection.getSignatureStatus(signature);
        assert.equal(value.confirmationStatus, 'finalized');
        assert.equal(value.confirmations, null);
      };
      finalized.push(settle());
    }
    await Promise.all(finalized);
  });

  test('finalized balances are equal on all nodes', async () => {
    await everywhere('balance', expected, (connection) => connection.getBalance(payer.publicKey, 'finalized'));
  });

  test('a version 0 transaction is confirmed and read back', async () => {
    const { blockhash, lastValidBlockHeight } = await first.getLatestBlockhash();
    const to = Keypair.generate().publicKey;
    const instructions = transfer(payer, to, LAMPORTS_PER_SOL).instructions;
    const message = new TransactionMessage({ payerKey: payer.publicKey, recentBlockhash: blockhash, instructions });
    const transaction = new VersionedTransaction(message.compileToV0Message());
    transaction.sign([payer]);
    const signature = await first.sendTransaction(transaction);
    await confirm(first, signature, { blockhash, lastValidBlockHeight }, 'confirmed');
    expected -= LAMPORTS_PER_SOL + FEE;

    const options = { commitment: 'confirmed', maxSupportedTransactionVersion: 0 };
    const read = await until('getTransaction', FINALIZED_MS, async () => (await first.getTransaction(signature, options)) ?? undefined);
    assert.equal(read.version, 0);
    assert.equal(read.meta.err, null);
    assert.equal(read.meta.fee, FEE);
    assert.equal(read.meta.postBalances[0], expected);
  });

  test('slots, roots and accounts are heard of over every WebSocket', async () => {
    for (const [index, connection] of connections.entries()) {
      const heard = (what, subscribe, remove) => {
        let id;
        const first = new Promise((resolve) => (id = subscribe(resolve)));
        return within(`${what} of node ${index}`, FINALIZED_MS, first).finally(() => connection[remove](id));
      };
      const slot = await heard('a slot', (resolve) => connection.onSlotChange(resolve), 'removeSlotChangeListener');
      assert.ok(slot.slot > slot.root);
      const root = await heard('a root', (resolve) => connection.onRootChange(resolve), 'removeRootChangeListener');
      assert.ok(Number.isInteger(root));

      const to = Keypair.generate().publicKey;
      const watch = (resolve) => connection.onAccountChange(to, resolve, { commitment: 'confirmed' });
      const account = heard('an account', watch, 'removeAccountChangeListener');
      const sent = sendAndConfirmTransaction(first, transfer(payer, to, LAMPORTS_PER_SOL / 10), [payer]);
      await within('transfer', FINALIZED_MS, sent);
      expected -= LAMPORTS_PER_SOL / 10 + FEE;
      assert.equal((await account).lamports, LAMPORTS_PER_SOL / 10);
    }
  });

  test('a bad signature is refused', async () => {
    const transaction = transfer(payer, Keypair.generate().publicKey, 1);
    transaction.feePayer = payer.publicKey;
    transaction.recentBlockhash = (await first.getLatestBlockhash()).blockhash;
    transaction.addSignature(payer.publicKey, Buffer.alloc(64, 1));
    const wire = transaction.serialize({ verifySignatures: false });
    for (const connection of connections) {
      assert.match((await refusal(connection, wire)).message, /did not pass signature verification/);
    }
  });

  test('too little money is refused, with the log that says so', async () => {
    const transaction = transfer(payer, Keypair.generate().publicKey, 1_000 * LAMPORTS_PER_SOL);
    transaction.feePayer = payer.publicKey;
    transaction.recentBlockhash = (await first.getLatestBlockhash()).blockhash;
    transaction.sign(payer);
    const error = await refusal(first, transaction.serialize());
    assert.match(error.message, /custom program error: 0x1/);
    assert.ok(error.logs.some((line) => /insufficient lamports/.test(line)), `${error.logs}`);
  });

  test('a payer that does not exist is refused', async () => {
    const nobody = Keypair.generate();
    const transaction = transfer(nobody, payer.publicKey, 1);
    transaction.feePayer = nobody.publicKey;
    transaction.recentBlockhash = (await first.getLatestBlockhash()).blockhash;
    transaction.sign(nobody);
    const error = await refusal(first, transaction.serialize());
    assert.match(error.message, /Attempt to debit an account but found no record of a prior credit/);
  });
});

describe('spl-token', () => {
  const owners = [Keypair.generate(), Keypair.generate()];
  const options = { commitment: 'confirmed' };
  const accounts = [];
  let mint;

  test('a mint and two token accounts are made', async () => {
    mint = await within('mint', FINALIZED_MS, token.createMint(first, payer, payer.publicKey, null, 6, undefined, options));
    for (const owner of owners) {
      const made = token.createAssociatedTokenAccount(first, payer, mint, owner.publicKey, options);
      accounts.push(await within('token account', FINALIZED_MS, made));
    }
    assert.equal((await token.getMint(first, mint, 'confirmed')).decimals, 6);
  });

  test('tokens are minted and transferred', async () => {
    const minted = token.mintTo(first, payer, mint, accounts[0], payer, 1_000_000n, [], options);
    await within('mint to', FINALIZED_MS, minted);
    const moved = token.transfer(first, payer, accounts[0], accounts[1], owners[0], 250_000n, [], options);
    await within('token transfer', FINALIZED_MS, moved);
  });

  test('finalized token balances are equal on all nodes', async () => {
    for (const [account, amount] of [[accounts[0], 750_000n], [accounts[1], 250_000n]]) {
      await everywhere('tokens', amount, async (connection) => (await token.getAccount(connection, account, 'finalized')).amount);
    }
    await everywhere('supply', 1_000_000n, async (connection) => (await token.getMint(connection, mint, 'finalized')).supply);
  });
});

/** A new keypair that owns some SOL. */
async function funded() {
  const owner = Keypair.generate();
  const latest = await first.getLatestBlockhash();
  await confirm(first, await first.requestAirdrop(owner.publicKey, 10 * LAMPORTS_PER_SOL), latest, 'confirmed');
  return owner;
}

/** Sends instructions, the first signer paying, and waits until they are confirmed. */
const run = (what, instructions, signers) =>
  within(what, FINALIZED_MS, sendAndConfirmTransaction(first, new Transaction().add(...instructions), signers));

describe('Token-2022', () => {
  const programId = token.TOKEN_2022_PROGRAM_ID;
  const options = { commitment: 'confirmed' };
  let owner;

  /** Tokens of `mint` that the owner has. */
  async function mintTokens(mint, amount) {
    const made = token.createAssociatedTokenAccount(first, owner, mint, owner.publicKey, options, programId);
    const account = await within('token account', FINALIZED_MS, made);
    const minted = token.mintTo(first, owner, mint, account, owner, amount, [], options, programId);
    await within('mint to', FINALIZED_MS, minted);
    return account;
  }

  before(async () => {
    owner = await funded();
  });

  test('a wallet lists its tokens with their extensions', async () => {
    const made = token.createMint(first, owner, owner.publicKey, null, 0, undefined, options, programId);
    await mintTokens(await within('mint', FINALIZED_MS, made), 7);
    const { value } = await first.getParsedTokenAccountsByOwner(owner.publicKey, { programId });
    const [{ tokenAmount, extensions }] = value.map(({ account }) => account.data.parsed.info);
    assert.equal(tokenAmount.amount, '7');
    assert.deepEqual(extensions, [{ extension: 'immutableOwner' }]);
  });

  test('scaled amounts are shown as their mint scales them', async () => {
    const mint = Keypair.generate();
    const space = token.getMintLen([token.ExtensionType.ScaledUiAmountConfig]);
    const lamports = await first.getMinimumBalanceForRentExemption(space);
    const [fromPubkey, newAccountPubkey] = [owner.publicKey, mint.publicKey];
    const instructions = [
      SystemProgram.createAccount({ fromPubkey, newAccountPubkey, space, lamports, programId }),
      token.createInitializeScaledUiAmountConfigInstruction(mint.publicKey, owner.publicKey, 5, programId),
      token.createInitializeMintInstruction(mint.publicKey, 0, owner.publicKey, null, programId),
    ];
    await run('mint', instructions, [owner, mint]);
    const account = await mintTokens(mint.publicKey, 100);
    const shown = [
      (await first.getTokenAccountBalance(account)).value,
      (await first.getTokenSupply(mint.publicKey)).value,
      (await first.getTokenLargestAccounts(mint.publicKey)).value[0],
    ];
    assert.deepEqual(shown.map(({ uiAmountString }) => uiAmountString), ['500', '500', '500']);
  });
});

describe('programs', () => {
  /** A small program that every localnet has. */
  const SMALL = new PublicKey('Memo4c2pN8afCj432Lb7RMVKi9PbQnnW7ewFFaV3oAH');
  /** The gate that lets the authority alone give a program more room. */
  const GATE = new PublicKey('2oMRZEDWT2tqtYMofhmmfQ8SsjqUFzT6sYXppQDavxwz');
  const MORE = 10_240;

  test('a program is deployed and grows', async () => {
    const [owner, program, buffer] = [await funded(), Keypair.generate(), Keypair.generate()];
    const authority = owner.publicKey;
    const code = (await first.getAccountInfo(loader.dataOf(SMALL))).data.subarray(loader.PROGRAM_HEAD);
    const create = async ({ publicKey: newAccountPubkey }, space) => {
      const lamports = await first.getMinimumBalanceForRentExemption(space);
      const programId = loader.LOADER;
      return SystemProgram.createAccount({ fromPubkey: authority, newAccountPubkey, space, lamports, programId });
    };
    const space = code.length + loader.BUFFER_HEAD;
    await run('buffer', [await create(buffer, space), loader.initialize(buffer.publicKey, authority)], [owner, buffer]);
    const writes = loader.writes(buffer.publicKey, authority, code);
    await Promise.all(writes.map((write) => run('code', [write], [owner])));
    const deploy = loader.deploy(program.publicKey, buffer.publicKey, authority, code.length);
    await run('program', [await create(program, 36), deploy], [owner, program]);
    // In the slot in which it changed, a program does not change again.
    const deployed = await first.getSlot();
    await until('the next slot', FINALIZED_MS, async () => ((await first.getSlot()) > deployed ? true : undefined));

    const length = async () => (await first.getAccountInfo(loader.dataOf(program.publicKey))).data.length;
    const before = await length();
    // Tools choose the instruction by this gate, which Agave 4 has abandoned.
    const isChecked = (await first.getAccountInfo(GATE))?.data[0] === 1;
    assert.equal(isChecked, (await first.getVersion())['solana-core'].startsWith('3.'));
    await run('more room', [loader.extend(program.publicKey, authority, MORE, isChecked)], [owner]);
    assert.equal((await length()) - before, MORE);
  });
});

describe('as on a test validator', () => {
  const options = { commitment: 'confirmed', maxRetries: 0 };

  test('a withdrawal from a vote account lands, sent once', async () => {
    const key = (file) => Keypair.fromSecretKey(Uint8Array.from(JSON.parse(readFileSync(join(directory, 'node-0', file)))));
    const [identity, vote] = [key('identity.json'), key('vote-account.json')];
    const to = Keypair.generate().publicKey;
    const funds = await first.requestAirdrop(vote.publicKey, LAMPORTS_PER_SOL);
    await confirm(first, funds, await first.getLatestBlockhash(), 'confirmed');
    const withdrawal = { votePubkey: vote.publicKey, authorizedWithdrawerPubkey: vote.publicKey, lamports: LAMPORTS_PER_SOL, toPubkey: to };
    const sent = sendAndConfirmTransaction(first, VoteProgram.withdraw(withdrawal), [identity, vote], options);
    await within('the withdrawal', FINALIZED_MS, sent);
    assert.equal(await first.getBalance(to), LAMPORTS_PER_SOL);
  });

  test('what a transaction paid for priority and cost of its block is told', async () => {
    const someone = Keypair.generate();
    const price = ComputeBudgetProgram.setComputeUnitPrice({ microLamports: 123_456 });
    const funds = await first.requestAirdrop(someone.publicKey, LAMPORTS_PER_SOL);
    await confirm(first, funds, await first.getLatestBlockhash(), 'confirmed');
    const transaction = new Transaction().add(price, ...transfer(someone, Keypair.generate().publicKey, LAMPORTS_PER_SOL / 2).instructions);
    const signature = await within('it', FINALIZED_MS, sendAndConfirmTransaction(first, transaction, [someone], options));
    const { slot, meta } = await first.getTransaction(signature, { commitment: 'confirmed', maxSupportedTransactionVersion: 0 });
    assert.ok(meta.costUnits > 1_000, `${meta.costUnits}`);
    const fees = await first.getRecentPrioritizationFees({ lockedWritableAccounts: [someone.publicKey] });
    assert.equal(fees.find((fee) => fee.slot === slot).prioritizationFee, 123_456);
    const block = await first.getBlock(slot, { commitment: 'confirmed', maxSupportedTransactionVersion: 0 });
    assert.deepEqual(block.rewards.map((reward) => reward.rewardType), ['Fee']);
  });

  test('the twenty largest accounts are told', async () => {
    assert.equal((await first.getLargestAccounts()).value.length, 20);
  });

  test('a thousand calls at once are answered, each on a connection of its own', async () => {
    const body = JSON.stringify({ jsonrpc: '2.0', id: 1, method: 'getSlot' });
    const headers = { 'content-type': 'application/json', connection: 'close' };
    const call = async () => 'result' in (await (await fetch(nodes[0].rpc, { method: 'POST', headers, body })).json());
    const answers = await within('the answers', FINALIZED_MS, Promise.all(Array.from({ length: 1_000 }, call)));
    assert.ok(answers.every((answered) => answered));
  });

  test('a slot is told when its bank is created, before its block is frozen', async () => {
    const told = [];
    let done;
    const frozen = new Promise((resolve) => (done = resolve));
    const id = first.onSlotUpdate((update) => {
      told.push(update);
      const created = told.find((other) => other.type === 'createdBank' && other.slot === update.slot);
      if (update.type === 'frozen' && created) done([created, update]);
    });
    const [before, after] = await within('a whole slot', FINALIZED_MS, frozen);
    await first.removeSlotUpdateListener(id);
    assert.ok(before.timestamp <= after.timestamp && Math.abs(before.timestamp - Date.now()) < FINALIZED_MS);
  });
});

describe('expiry', () => {
  test('a stale blockhash is refused', async () => {
    await until('the early blockhash to expire', EXPIRED_MS, async () =>
      (await first.getBlockHeight('confirmed')) > early.lastValidBlockHeight ? true : undefined,
    );
    assert.equal((await first.isBlockhashValid(early.blockhash, { commitment: 'confirmed' })).value, false);
    const transaction = transfer(payer, Keypair.generate().publicKey, 1);
    transaction.feePayer = payer.publicKey;
    transaction.recentBlockhash = early.blockhash;
    transaction.sign(payer);
    assert.match((await refusal(first, transaction.serialize())).message, /Blockhash not found/);
  });
});
