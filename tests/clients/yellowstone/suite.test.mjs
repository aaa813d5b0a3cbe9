// The stock Yellowstone client against a running cluster. What it is sent must be what JSON-RPC says.

import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import Client, { CommitmentLevel, CompressedAccountFilterSet, SubscribeDeshredRequest, SubscribeRequest, txDeshredEncode, txEncode } from '@triton-one/yellowstone-grpc';
import { FINALIZED_MS, cluster, until, within } from '../cluster.mjs';

const { CONFIRMED, FINALIZED, PROCESSED } = CommitmentLevel;
const CLOCK = 'SysvarC1ock11111111111111111111111111111111';
const node = cluster().nodes.at(-1);

async function rpc(method, ...params) {
  const answer = await fetch(node.rpc, { method: 'POST', body: JSON.stringify({ jsonrpc: '2.0', id: 1, method, params }) });
  return (await answer.json()).result;
}

async function connect(options, reconnect) {
  const client = new Client(node.grpc, 'any token', { grpcMaxDecodingMessageSize: 64 << 20, ...options }, reconnect);
  await client.connect();
  return client;
}

/** The updates of a stream, up to the one that is `last`. */
async function read(stream, last) {
  const updates = [];
  const all = async () => {
    for await (const update of stream) {
      updates.push(update);
      if (last(update, updates)) return updates;
    }
    throw new Error('the stream ended');
  };
  return within('the updates', FINALIZED_MS, all());
}

const subscribe = async (request, ...options) => (await connect(...options)).subscribe(SubscribeRequest.fromPartial(request));
const of = (updates, kind) => updates.map((update) => update[kind]).filter(Boolean);

describe('Yellowstone gRPC', { concurrency: true }, () => {
  test('the calls without a stream answer', async () => {
    const client = await connect();
    const latest = await client.getLatestBlockhash(CONFIRMED);
    const block = await rpc('getBlock', Number(latest.slot), { commitment: 'confirmed', transactionDetails: 'none' });
    assert.equal(latest.blockhash, block.blockhash);
    assert.equal((await client.isBlockhashValid(latest.blockhash, CONFIRMED)).valid, true);
    assert.equal((await client.isBlockhashValid(CLOCK)).valid, false);
    assert.ok(Number((await client.getSlot(CONFIRMED)).slot) >= Number(latest.slot));
    assert.ok(Number((await client.getBlockHeight(CONFIRMED)).blockHeight) >= block.blockHeight);
    assert.equal((await client.ping(7)).count, 7);
    assert.equal(JSON.parse((await client.getVersion()).version).version.package, 'sundog');
    assert.equal(Number((await client.subscribeReplayInfo()).firstAvailable), await rpc('getFirstAvailableBlock'));
  });

  test('a payment arrives as an account, a transaction and a status, also by a cuckoo filter', async () => {
    const { blockhash: payee } = (await rpc('getLatestBlockhash', { commitment: 'confirmed' })).value;
    const [set, named] = [new CompressedAccountFilterSet(10_000), { accountInclude: [payee] }];
    set.insert(payee);
    const accounts = { listed: { account: [payee] }, cuckoo: set.toAccountFilter() };
    const fromSlot = String(await rpc('getSlot'));
    const stream = await subscribe({ commitment: CONFIRMED, fromSlot, accounts, transactions: { named }, transactionsStatus: { named } });
    const signature = await rpc('requestAirdrop', payee, 5_000_000);
    const [account, transaction, status] = (await read(stream, (update) => update.transactionStatus)).filter((update) => !update.ping);
    assert.deepEqual([account.filters, account.account.account.lamports], [['cuckoo', 'listed'], '5000000']);
    assert.deepEqual(account.account.account.txnSignature, status.transactionStatus.signature);
    const encoded = txEncode.encode(transaction.transaction.transaction, txEncode.encoding.Json, 0, true);
    assert.deepEqual(encoded.transaction.signatures, [signature]);
  });

  test('SubscribeDeshred sends each of 200 payments, as JSON-RPC has them', async () => {
    const payee = (await rpc('getBlock', await rpc('getSlot', { commitment: 'confirmed' }), { commitment: 'confirmed', transactionDetails: 'none' })).previousBlockhash;
    const stream = await (await connect()).subscribeDeshred();
    stream.write(SubscribeDeshredRequest.fromPartial({ deshredTransactions: { mine: { vote: false, accountInclude: [payee] } } }));
    stream.write(SubscribeDeshredRequest.fromPartial({ ping: { id: 1 } }));

    const { promise: subscribed, resolve } = Promise.withResolvers();
    const decoded = new Map();
    const reading = read(stream, ({ pong, deshredTransaction }) => {
      if (pong) resolve();
      if (deshredTransaction) {
        const { signature, transaction } = txDeshredEncode.encode(deshredTransaction.transaction, txEncode.encoding.Base64);
        decoded.set(signature, transaction);
      }
      return decoded.size === 200;
    });
    await Promise.race([subscribed, reading]);
    const signatures = [];
    for (let count = 0; count < 200; count++) signatures.push(await rpc('requestAirdrop', payee, 1_000_000 + count));
    await reading;

    for (const signature of signatures) {
      const landed = await until('it is confirmed', FINALIZED_MS, async () => (await rpc('getTransaction', signature, { commitment: 'confirmed', encoding: 'base64' })) ?? undefined);
      assert.deepEqual(decoded.get(signature), landed.transaction);
    }
  });

  test('finalized blocks are those of JSON-RPC, live and from the ledger', async () => {
    const first = await rpc('getSlot');
    const request = { commitment: FINALIZED, fromSlot: String(first), blocks: { all: { includeEntries: true } } };
    const blocks = async (...options) => of(await read(await subscribe(request, ...options), ({ block }) => block?.slot >= first + 40), 'block');
    const live = await blocks({ grpcDefaultCompressionAlgorithm: 0 });
    assert.deepEqual(live.map((block) => Number(block.slot)), await rpc('getBlocks', first, Number(live.at(-1).slot)));
    for (const block of live) {
      const theirs = await rpc('getBlock', Number(block.slot), { maxSupportedTransactionVersion: 0 });
      assert.deepEqual([block.blockhash, block.parentBlockhash], [theirs.blockhash, theirs.previousBlockhash]);
      assert.deepEqual(block.transactions.map((each) => txEncode.encode(each, txEncode.encoding.Json, 0, true)), theirs.transactions);
      assert.equal(block.entries.reduce((sum, entry) => sum + Number(entry.executedTransactionCount), 0), block.transactions.length);
    }
    await until('the first have left memory', FINALIZED_MS, async () => ((await rpc('getSlot')) > first + 70 ? true : undefined));
    const content = (block) => ({ ...block, updatedAccountCount: undefined });
    assert.deepEqual((await blocks({ grpcDefaultCompressionAlgorithm: 1 })).map(content), live.map(content));
  });

  test('a block comes as content, metadata and status, and the status goes through all levels', async () => {
    const request = { commitment: PROCESSED, slots: { all: { interslotUpdates: true } }, entry: { all: {} }, blocksMeta: { all: {} } };
    const clock = { accounts: { clock: { account: [CLOCK] } }, accountsDataSlice: [{ offset: '0', length: '8' }] };
    const isFinal = ({ slot }, all) => slot?.status === FINALIZED && of(all, 'slot').some((each) => each.slot === slot.slot && each.status === 5);
    const updates = await read(await subscribe({ ...request, ...clock }, {}, { enabled: true }), isFinal);
    const { slot } = updates.at(-1).slot;
    const kinds = updates.flatMap((update) => ['account', 'entry', 'blockMeta', 'slot'].filter((kind) => update[kind]?.slot === slot).map((kind) => update.slot?.status ?? kind));
    assert.deepEqual([...new Set(kinds)].slice(-6), ['account', 'entry', 'blockMeta', PROCESSED, CONFIRMED, FINALIZED]);
    for (const { account, slot } of of(updates, 'account')) {
      assert.deepEqual([account.data.length, Buffer.from(account.data).readBigUInt64LE()], [8, BigInt(slot)]);
    }
  });

  test('a ping gets a pong and changes nothing, and a new request replaces the filters', async () => {
    const stream = await subscribe({ slots: { old: {} } });
    stream.write(SubscribeRequest.fromPartial({ ping: { id: 5 } }));
    const updates = await read(stream, (update, all) => {
      if (update.slot && all.some(({ pong }) => pong?.id === 5)) stream.write(SubscribeRequest.fromPartial({ blocksMeta: { next: {} } }));
      return of(all, 'blockMeta').length === 3;
    });
    assert.deepEqual(of(updates.slice(updates.findIndex((update) => update.blockMeta)), 'slot'), []);
  });

  test('a wrong filter is refused by name', async () => {
    const refused = async () => read(await subscribe({ accounts: { mine: { owner: ['nonsense!'] } } }), () => false);
    const causes = (error) => (error ? `${error.message} ${causes(error.cause)}` : '');
    await assert.rejects(refused, (error) => /mine.*nonsense!/.test(causes(error)));
  });
});
