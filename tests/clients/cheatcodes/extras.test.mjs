// What a recording of Surfpool 1.5.0 cannot show: agreement between nodes, old IDLs, and newer methods.

import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { SystemProgram, TransactionInstruction } from '@solana/web3.js';
import { Localnet } from '../../../clients/npm/index.js';
import { FINALIZED_MS, until } from '../cluster.mjs';
import { IDL } from './inspection.mjs';
import { MINT_DATA, SOL, TOKEN, TOKEN_2022, addresses, associated, keypair } from './keys.mjs';
import { Transcript } from './transcript.mjs';

describe('on three nodes', () => {
  let localnet, nodes, first;
  const call = async (node, method, ...params) => {
    const { result, error } = await node.request(method, params);
    assert.equal(error, undefined);
    return result;
  };
  before(async () => {
    localnet = await Localnet.start({ cheatcodes: true, instant: true });
    nodes = localnet.nodes.map((node) => new Transcript(node.rpc));
    [first] = nodes;
  });
  after(() => localnet?.stop());

  test('derived keys read the balance of a confidential account, and of no other account', async () => {
    const [token, plain, missing] = addresses('confidential', 'not confidential', 'no account');
    const { value: keys } = await call(first, 'surfnet_deriveConfidentialKeys', Buffer.alloc(64, 7).toString('base64'));
    const data = Buffer.alloc(465);
    data[108] = 1; // Initialized.
    data.write('0205002701', 165, 'hex'); // A token account with extension 5, of 295 bytes.
    // With a zero handle, the Ristretto base point encrypts 1 under any key. This is the pending balance's high part.
    data.write('e2f2ae0a6abc4e71a884a961c500515f58e30b6aa582dd8db6a65945e08d2d76', 267, 'hex');
    await call(first, 'surfnet_setAccount', token, { owner: TOKEN_2022, data: data.toString('hex') });
    await call(first, 'surfnet_setAccount', plain, { owner: TOKEN_2022, data: data.toString('hex', 0, 165) });

    const { value } = await call(first, 'surfnet_getConfidentialBalance', token, { elgamalSecretKey: keys.elgamalSecretKey });
    assert.deepEqual(value, { available: null, pending: 65_536, pendingBalanceCreditCounter: 0 });
    for (const [params, message] of [
      [[token, keys], /aesKey does not decrypt/],
      [[token, {}], /at least one of/],
      [[plain, keys], /no confidential-transfer extension/],
      [[TOKEN, keys], /not owned by/],
      [[missing, keys], /not found/],
    ]) {
      assert.match((await first.request('surfnet_getConfidentialBalance', params)).error.message, message);
    }
  });

  test('every node decodes accounts with an IDL of Anchor 0.29', async () => {
    const [owner, counter] = addresses('old program', 'old counter');
    const accounts = [{ name: 'Counter', type: { kind: 'struct', fields: [{ name: 'hitCount', type: 'u16' }] } }];
    const idl = { version: '0.1.0', name: 'old_counter', instructions: [], accounts, metadata: { address: owner } };
    await call(first, 'surfnet_registerIdl', idl);
    await call(first, 'surfnet_setAccount', counter, { lamports: SOL, owner, data: 'ffb004f5bcfd7c190201' });
    for (const node of nodes) {
      const config = { encoding: 'jsonParsed', commitment: 'processed' };
      const read = async () => (await call(node, 'getAccountInfo', counter, config)).value ?? undefined;
      const { data } = await until('the account', FINALIZED_MS, read);
      assert.deepEqual(data, { program: 'old-counter', parsed: { hit_count: 258 }, space: 10 });
      assert.equal((await call(node, 'surfnet_getActiveIdl', owner)).value.metadata.name, 'old_counter');
    }
  });

  test('a node that did not take a transaction profiles it from its ledger', async () => {
    const payer = keypair('profiled elsewhere');
    const transfer = SystemProgram.transfer({ fromPubkey: payer.publicKey, toPubkey: payer.publicKey, lamports: 1 });
    await call(first, 'surfnet_setAccount', payer.publicKey, { lamports: SOL });
    const signature = await first.send('send', payer, transfer, transfer);
    const read = async (node) => (await call(node, 'surfnet_getTransactionProfile', signature)).value ?? undefined;
    const [taken, other] = [await read(first), await until('the profile', FINALIZED_MS, () => read(nodes[2]))];
    assert.deepEqual(taken.instructionProfiles.map((profile) => profile.computeUnitsConsumed), [150, 150]);
    assert.deepEqual(other.transactionProfile, { ...taken.transactionProfile, accountStates: {} });
    assert.deepEqual([other.slot, other.instructionProfiles], [taken.slot, undefined]);
  });

  test("getTransactionsForAddress pages through a wallet's history, with its token accounts on request", async () => {
    const [sender, wallet] = [keypair('token sender'), keypair('token wallet')];
    const [from, to, mint] = addresses('token sender', 'token wallet', 'history mint');
    const [source, destination] = [associated(from, mint), associated(to, mint)];
    await call(first, 'surfnet_setAccount', mint, { lamports: SOL, data: MINT_DATA, owner: TOKEN });
    for (const owner of [from, to]) {
      await call(first, 'surfnet_setAccount', owner, { lamports: SOL });
      await call(first, 'surfnet_setTokenAccount', owner, mint, { amount: owner === from ? 10 : 0 });
    }
    const token = (hex, ...accounts) => {
      const keys = accounts.map((pubkey, index) => ({ pubkey, isWritable: true, isSigner: index === 2 }));
      return new TransactionInstruction({ programId: TOKEN, keys, data: Buffer.from(hex, 'hex') });
    };
    const sent = [
      await first.send('pay SOL', sender, SystemProgram.transfer({ fromPubkey: from, toPubkey: to, lamports: 1 })),
      await first.send('pay 4 tokens', sender, token('030400000000000000', source, destination, from)),
      await first.send('pay 0 tokens', sender, token('030000000000000000', source, destination, from)),
    ];
    const page = async (config) => {
      const { data, paginationToken } = await call(first, 'getTransactionsForAddress', to, config);
      return [data.map((entry) => sent.indexOf(entry.signature)), paginationToken];
    };
    const all = { filters: { tokenAccounts: 'all' } };
    assert.deepEqual(await page(), [[0], null]);
    assert.deepEqual(await page(all), [[2, 1, 0], null]);

    const refund = token('030400000000000000', destination, source, to);
    sent.push(await first.send('refund and close', wallet, refund, token('09', destination, to, to)));
    assert.deepEqual(await page({ filters: { tokenAccounts: 'balanceChanged' } }), [[3, 1, 0], null]);
    assert.deepEqual(await page({ ...all, sortOrder: 'asc', limit: 3 }), [[0, 1, 2], sent[2]]);
    assert.deepEqual(await page({ ...all, sortOrder: 'asc', limit: 3, paginationToken: sent[2] }), [[3], null]);

    const { data } = await call(first, 'getTransactionsForAddress', to, { transactionDetails: 'full', limit: 1 });
    assert.deepEqual(data, [await call(first, 'getTransaction', sent[3])]);
    assert.equal((await first.request('getTransactionsForAddress', [to, { limit: 0 }])).error.code, -32602);
  });

  test('history and IDLs follow time travel, and resetNetwork clears them', async () => {
    const payer = keypair('traveler');
    const pay = (lamports) => SystemProgram.transfer({ fromPubkey: payer.publicKey, toPubkey: payer.publicKey, lamports });
    const newest = async () => (await call(first, 'surfnet_getLocalSignatures', 2)).value.map((entry) => entry.signature);
    await call(first, 'surfnet_setAccount', payer.publicKey, { lamports: SOL });
    await call(first, 'surfnet_registerIdl', IDL, 1_000_000);
    const early = await first.send('before the jump', payer, pay(1));
    assert.equal((await call(first, 'surfnet_getActiveIdl', IDL.address)).value, null);

    await call(first, 'surfnet_timeTravel', { absoluteSlot: 1_000_000 });
    const late = await first.send('after the jump', payer, pay(2));
    assert.deepEqual(await newest(), [late, early]);
    assert.equal((await call(first, 'surfnet_getActiveIdl', IDL.address)).value.address, IDL.address);
    const { data } = await call(first, 'getTransactionsForAddress', payer.publicKey, { filters: { slot: { gte: 1_000_000 } } });
    assert.deepEqual(data.map((entry) => entry.signature), [late]);

    await call(first, 'surfnet_resetNetwork');
    assert.deepEqual(await newest(), []);
    assert.equal((await call(first, 'surfnet_getActiveIdl', IDL.address, 1_000_000)).value, null);
  });
});
