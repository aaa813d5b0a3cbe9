// Jito's own client, and the rest of its JSON-RPC, against a running cluster.

import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { createHash } from 'node:crypto';
import { describe, test } from 'node:test';
import { promisify } from 'node:util';
import { AddressLookupTableProgram, Keypair, PublicKey, SystemProgram } from '@solana/web3.js';
import { JitoJsonRpcClient } from 'jito-js-rpc';
import { FINALIZED_MS, cluster, until } from '../cluster.mjs';
import { BASE64, SOL, TIP_ACCOUNT, address, base58, base64, pay, sender, signature, tip } from './sender.mjs';

const { nodes, directory } = cluster();
// The node with the least stake forwards the most.
const { rpc } = nodes.at(-1);
process.env.no_proxy = new URL(rpc).hostname;
const jito = new JitoJsonRpcClient(`${rpc}/api/v1`, 'any-key');
const { connection, post, refuses, wallet, signed, signedWith } = sender(rpc);

const DONT_FRONT = new PublicKey('jitodontfront111111111111111111111111111111');

const idOf = (bundle) => createHash('sha256').update(bundle.map(signature).join(',')).digest('hex');
const statuses = async (bundle) => (await connection.getSignatureStatuses(bundle.map(signature))).value;
const explain = async (key) => (await promisify(execFile)(process.env.SUNDOG_PROGRAM, ['explain', key, '--dir', directory])).stdout;

async function send(bundle) {
  const { result, error } = await jito.sendBundle([bundle.map(base64), BASE64]);
  assert.ifError(error);
  return result;
}

function outcome(id) {
  return until(`bundle ${id}`, FINALIZED_MS, async () => {
    const [status] = (await jito.getInFlightBundleStatuses([[id]])).result.value;
    return status.status === 'Pending' ? undefined : status;
  });
}

/** Jito's client throws, because the error comes with HTTP 400. */
function throwsRefusal(request, message) {
  return assert.rejects(request, ({ response }) => {
    assert.deepEqual([response.status, response.data.error.code], [400, -32602]);
    assert.match(response.data.error.message, message);
    return true;
  });
}

/** A lookup table that is ready to use. */
async function lookupTable(owner, addresses) {
  const roles = { authority: owner.publicKey, payer: owner.publicKey };
  const { parentSlot: recentSlot } = await connection.getBlockSignatures(await connection.getSlot());
  const [create, key] = AddressLookupTableProgram.createLookupTable({ ...roles, recentSlot });
  const extend = AddressLookupTableProgram.extendLookupTable({ ...roles, lookupTable: key, addresses });
  await connection.sendTransaction(await signed(owner, create, extend));
  return until('the table', FINALIZED_MS, async () => {
    const { context, value } = await connection.getAddressLookupTable(key);
    return context.slot > value?.state.lastExtendedSlot ? value : undefined;
  });
}

describe('bundles', () => {
  test('a bundle with the minimum tip lands in order in one slot', async () => {
    const [payer, buyer] = [await wallet(), Keypair.generate()];
    const tips = new PublicKey(await jito.getRandomTipAccount());
    const bundle = [await signed(payer, pay(payer, buyer.publicKey, SOL)), await signed(buyer, pay(buyer, tips, 1_000))];
    const { result: id } = await jito.sendBundle([bundle.map(base58)]);
    assert.equal(id, idOf(bundle));

    const landed = await jito.confirmInflightBundle(id, FINALIZED_MS);
    assert.deepEqual([landed.transactions, landed.err], [bundle.map(signature), { Ok: null }]);
    assert.match(landed.confirmation_status, /confirmed|finalized/);
    assert.deepEqual((await statuses(bundle)).map(({ slot }) => slot), [landed.slot, landed.slot]);
    const { value } = (await jito.getBundleStatuses([['a'.repeat(64), id]])).result;
    assert.deepEqual(value.map((status) => status.bundle_id), [id]);
    assert.match(await explain(id), /landed in slot/);
    await refuses('sendBundle', [bundle.map(base58)], /already processed/);
  });

  test('five large transactions reach a leader from every node', async () => {
    const payer = await wallet();
    const sent = nodes.map(async (node, number) => {
      const padded = [0, 1, 2, 3, 4].map((index) => tip(payer, 1_000 + 10 * number + index));
      for (const instruction of padded) instruction.data = Buffer.concat([instruction.data, Buffer.alloc(1_000)]);
      const bundle = await Promise.all(padded.map((instruction) => sender(node.rpc).signed(payer, instruction)));
      assert.ifError((await sender(node.rpc).post('sendBundle', [bundle.map(base64), BASE64])).error);
      const { slot } = await until('the bundle', FINALIZED_MS, async () => (await statuses(bundle))[4] ?? undefined);
      const [leader] = await connection.getSlotLeaders(slot, 1);
      return String(leader) !== node.identity;
    });
    assert.ok((await Promise.all(sent)).includes(true), 'a bundle was forwarded');
  });

  test('a bundle whose last transaction fails costs nothing, and explain names that one', async () => {
    const payer = await wallet();
    const bundle = [await signed(payer, tip(payer)), await signed(payer, pay(payer, address(), 100 * SOL))];
    const id = await send(bundle);
    assert.deepEqual(await outcome(id), { bundle_id: id, status: 'Failed', landed_slot: null });
    assert.deepEqual((await jito.getBundleStatuses([[id]])).result.value, []);
    assert.deepEqual((await post('getBundleStatuses', [[id]])).result.value, [null]);
    assert.deepEqual(await statuses(bundle), [null, null]);
    assert.equal(await connection.getBalance(payer.publicKey), 10 * SOL);
    for (const key of [id, signature(bundle[0])]) {
      assert.match(await explain(key), /did not land: transaction 2 failed in slot \d+: .*custom program error: 0x1/);
    }
  });

  test('of two bundles that spend the same money, one lands', async (t) => {
    const payer = await wallet();
    const rivals = await Promise.all([2_000, 9_000].map((lamports) => signed(payer, pay(payer, address(), 6 * SOL), tip(payer, lamports))));
    const outcomes = await Promise.all(rivals.map(async (rival) => outcome(await send([rival]))));
    assert.deepEqual(outcomes.map(({ status }) => status).sort(), ['Failed', 'Landed']);
    // Real time decides whether they share an auction, so the simulator tests the ranking.
    t.diagnostic(await explain(outcomes.find(({ status }) => status === 'Failed').bundle_id));
  });

  test('bundleOnly keeps a failing transaction out of the block, which it enters otherwise', async () => {
    const payer = await wallet();
    const failing = await signed(payer, tip(payer), pay(payer, address(), 100 * SOL));
    const params = [base64(failing), BASE64];
    const { result, headers } = await post('sendTransaction', params, '/api/v1/transactions?uuid=key&bundleOnly=true');
    assert.deepEqual([result, headers.get('x-bundle-id')], [signature(failing), idOf([failing])]);
    assert.equal((await outcome(idOf([failing]))).status, 'Failed');
    assert.deepEqual(await statuses([failing]), [null]);
    assert.match((await post('sendTransaction', params, '/?bundleOnly=yes')).error.message, /true or false/);

    assert.equal((await jito.sendTxn(params, false)).result, signature(failing));
    await until('the failure', FINALIZED_MS, async () => (await statuses([failing]))[0]?.err);

    const good = await signed(payer, tip(payer));
    assert.equal((await jito.sendTxn([base64(good), BASE64], true)).result, signature(good));
    assert.equal((await outcome(idOf([good]))).status, 'Landed');
  });

  test('the tip floor follows landed tips on every node', async () => {
    const payer = await wallet();
    await outcome(await send([await signed(payer, tip(payer, 2 * SOL))]));
    for (const node of nodes) {
      await until('the tip floor', FINALIZED_MS, async () => {
        const [floor] = await (await fetch(`${node.rpc}/api/v1/bundles/tip_floor`)).json();
        assert.equal(floor.landed_tips_99th_percentile, 2);
        return floor;
      });
    }
  });

  test('jitodontfront transactions must lead the bundle and share a signer', async () => {
    const [payer, other] = await Promise.all([wallet(), wallet()]);
    const guarded = (from, lamports) => {
      const instruction = tip(from, lamports);
      instruction.keys.push({ pubkey: DONT_FRONT });
      return signed(from, instruction);
    };
    const [first, second, plain] = [await guarded(payer, 1_001), await guarded(payer, 1_002), await signed(payer, tip(payer))];
    for (const bundle of [[plain, first], [first, plain, second], [first, await guarded(other, 1_003)]]) {
      await refuses('sendBundle', [bundle.map(base58)], /jitodontfront/);
    }
    assert.equal((await outcome(await send([first, second, plain]))).status, 'Landed');
  });

  test('an expired blockhash is refused, and a durable nonce is not', async () => {
    const payer = await wallet();
    const expired = await signedWith({ blockhash: String(address()) }, payer, tip(payer));
    const message = /^bundle contains an expired blockhash$/;
    await throwsRefusal(send([await signed(payer, tip(payer)), expired]), message);
    await throwsRefusal(jito.sendTxn([base64(expired), BASE64], true), message);

    const [owner, seed] = [payer.publicKey, 'nonce'];
    const roles = { noncePubkey: await PublicKey.createWithSeed(owner, seed, SystemProgram.programId), authorizedPubkey: owner };
    const { instructions } = SystemProgram.createNonceAccount({ ...roles, fromPubkey: owner, basePubkey: owner, seed, lamports: SOL });
    await connection.sendTransaction(await signed(payer, ...instructions));
    const blockhash = await until('the nonce', FINALIZED_MS, async () => (await connection.getNonce(roles.noncePubkey))?.nonce);
    const durable = (lamports) => signedWith({ blockhash }, payer, SystemProgram.nonceAdvance(roles), tip(payer, lamports));
    assert.equal((await outcome(await send([await durable(1_000)]))).status, 'Landed');
    await throwsRefusal(send([await durable(1_000)]), /already processed/);
    await throwsRefusal(send([await durable(2_000)]), message);
  });

  test('a lookup table hides a tip account, but neither a vote account nor jitodontfront', async () => {
    const [payer, voteAccount] = [await wallet(), new PublicKey(nodes[0].vote_account)];
    const table = await lookupTable(payer, [TIP_ACCOUNT, voteAccount, DONT_FRONT]);
    const tipped = await signed(payer, tip(payer));
    const naming = (key, tables) => {
      const instruction = pay(payer, address(), SOL);
      instruction.keys.push(key);
      return signedWith({ tables }, payer, instruction);
    };

    await throwsRefusal(send([await signedWith({ tables: [table] }, payer, tip(payer))]), /must write lock at least one tip account/);
    for (const tables of [[], [table]]) {
      for (const isWritable of [false, true]) {
        const locking = await naming({ pubkey: voteAccount, isWritable }, tables);
        await throwsRefusal(send([tipped, locking]), /^bundles cannot lock any vote accounts$/);
        await throwsRefusal(send([tipped, await naming({ pubkey: DONT_FRONT, isWritable }, tables)]), /jitodontfront/);
      }
    }
    assert.equal((await outcome(await send([await naming({ pubkey: DONT_FRONT }, [table]), tipped]))).status, 'Landed');
  });

  test('malformed bundles and calls get clear errors', async () => {
    const payer = await wallet();
    const [good, forged] = [base58(await signed(payer, tip(payer))), await signed(payer, tip(payer, 2_000))];
    forged.signatures[0][0] ^= 1;
    const cases = [
      [[], /cannot be empty/],
      [Array(6).fill(good), /maximum size of 5/],
      [[good, good], /duplicate/],
      [[good, '0'], /decode bundle transaction 2/],
      [['1'.repeat(2_000)], /too large/],
      [[good, base58(forged)], /transaction 2: signature verification failed/],
      [[base58(await signed(payer, tip(payer, 999)))], /^Bundle must tip at least 1000 lamports$/],
      [[base58(await signed(payer, pay(payer, address(), SOL)))], /must write lock at least one tip account/],
    ];
    for (const [texts, message] of cases) {
      await refuses('sendBundle', [texts], message);
      await throwsRefusal(jito.sendBundle([texts]), message);
    }
    assert.equal((await post('sendBundle', [[]])).status, 200);

    const unknown = 'a'.repeat(64);
    await refuses('getBundleStatuses', [Array(6).fill(unknown)], /maximum of 5/);
    assert.equal((await outcome(unknown)).status, 'Invalid');
    await assert.rejects(explain(unknown), /no node knows this bundle/);
    assert.equal((await post('getTipAccounts', [], '/api/v1/getTipAccounts')).result[0], String(TIP_ACCOUNT));
    assert.match((await post('getAssetsByOwner', { ownerAddress: address() })).error.message, /DAS API is out of scope/);
    assert.match((await post('getNextScheduledLeader', [])).error.message, /gRPC searcher API is out of scope/);
    const grpc = await fetch(`${rpc}/searcher.SearcherService/SendBundle`, { method: 'POST' });
    assert.match(await grpc.text(), /gRPC searcher API is out of scope/);
  });

  test('simulateBundle shows the accounts between transactions, and stops at a failure', async () => {
    const [payer, buyer] = [await wallet(), Keypair.generate()];
    const bundle = [await signed(payer, pay(payer, buyer.publicKey, 5 * SOL))];
    for (const sol of [1, 9, 2]) bundle.push(await signed(buyer, pay(buyer, address(), sol * SOL)));
    const request = { encodedTransactions: bundle.map(base64) };
    const watched = [...Array(2).fill({ addresses: [buyer.publicKey], ...BASE64 }), null, null];
    const config = { preExecutionAccountsConfigs: watched, postExecutionAccountsConfigs: watched, simulationBank: 'tip' };

    const { summary, transactionResults } = (await post('simulateBundle', [request, config])).result.value;
    const balances = transactionResults.map((each) => [each.preExecutionAccounts?.[0].lamports, each.postExecutionAccounts?.[0].lamports]);
    assert.deepEqual(balances, [[0, 5 * SOL], [5 * SOL, 4 * SOL - 5_000], [undefined, undefined]]);
    assert.equal(summary.failed.tx_signature, signature(bundle[2]));
    assert.deepEqual(summary.failed.error.TransactionFailure[0], [...bundle[2].signatures[0]]);

    await refuses('simulateBundle', [request, {}], /equal in length/);
    await refuses('simulateBundle', [request, { ...config, replaceRecentBlockhash: true }], /requires skipSigVerify/);
    await refuses('simulateBundle', [request, { ...config, transactionEncoding: 'base58' }], /Base64 is the only/);
    await refuses('simulateBundle', [{ encodedTransactions: Array(21).fill('') }], /maximum size of 20/);
  });
});
