import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import {
  createDefaultRpcTransport,
  createSolanaRpc,
  createSolanaRpcFromTransport,
  generateKeyPairSigner,
  getSignatureFromTransaction,
  getTransactionDecoder,
} from '@solana/kit';
import { Localnet } from 'sundog-localnet';
import * as corrected from './corrected.mjs';
import * as naive from './naive.mjs';
import { POLL_MS } from './transfer.mjs';

/** @typedef {import('./transfer.mjs').Payment} Payment */

const SOL = 1_000_000_000n;

describe('a payment of 1 SOL', { concurrency: true, timeout: 300_000 }, () => {
  test('on one node, both senders replace a dropped transaction and pay once', async (t) => {
    const { localnet, payments, solPaid } = await setUp(t);
    const [node] = localnet.nodes;

    await Promise.all([
      naive.pay(droppingFirstTransaction(node.rpc), payments.naive),
      corrected.pay(droppingFirstTransaction(node.rpc), payments.corrected),
    ]);

    assert.equal(await solPaid(payments.naive), 1n);
    assert.equal(await solPaid(payments.corrected), 1n);
  });

  test('behind a lagging node, the naive sender pays twice and the corrected sender once', async (t) => {
    const { localnet, payments, solPaid } = await setUp(t);
    const [healthy] = localnet.nodes;
    const lagging = await localnet.add();
    await until(t, async () => (await createSolanaRpc(lagging.rpc).getSlot().send()) > 0n);
    // Node 1 keeps serving RPC, but receives no more blocks.
    await localnet.partition([0], [1]);
    // Left on the lagging node, the naive sender would pay again at every expiry, for as long as the catch-up takes.
    const untilPaidTwice = async () => ((await solPaid(payments.naive)) < 2n ? lagging.rpc : healthy.rpc);

    await Promise.all([
      corrected.pay(loadBalancer(healthy.rpc, async () => lagging.rpc), payments.corrected),
      naive.pay(loadBalancer(healthy.rpc, untilPaidTwice), payments.naive).then(() => localnet.heal()),
    ]);

    assert.equal(await solPaid(payments.naive), 2n);
    assert.equal(await solPaid(payments.corrected), 1n);
  });
});

/**
 * Starts one validator, and prepares a payment for each sender.
 * @param {import('node:test').TestContext} t
 */
async function setUp(t) {
  const localnet = await Localnet.start({ validators: 1, fast: true, faults: true });
  t.after(() => localnet.stop());
  const prepare = async () => {
    const [source, recipient] = [await generateKeyPairSigner(), await generateKeyPairSigner()];
    await localnet.fund(source.address, 10n * SOL);
    return { source, destination: recipient.address, amount: SOL };
  };
  const rpc = createSolanaRpc(localnet.nodes[0].rpc);
  /** @param {Payment} payment */
  const solPaid = async ({ destination }) => (await rpc.getBalance(destination, { commitment: 'confirmed' }).send()).value / SOL;
  return { localnet, payments: { naive: await prepare(), corrected: await prepare() }, solPaid };
}

/**
 * A load balancer that picks another node for status requests.
 * @param {string} healthy
 * @param {() => Promise<string>} statusNode
 */
function loadBalancer(healthy, statusNode) {
  return createSolanaRpcFromTransport(async (request) => {
    const url = request.payload.method === 'getSignatureStatuses' ? await statusNode() : healthy;
    return createDefaultRpcTransport({ url })(request);
  });
}

/**
 * A node that accepts the first transaction and never forwards it, as under congestion.
 * @param {string} url
 */
function droppingFirstTransaction(url) {
  let dropped = false;
  return createSolanaRpcFromTransport(async (request) => {
    const { id, method, params } = request.payload;
    if (method !== 'sendTransaction' || dropped) return createDefaultRpcTransport({ url })(request);
    dropped = true;
    const transaction = getTransactionDecoder().decode(Buffer.from(params[0], 'base64'));
    return { jsonrpc: '2.0', id, result: getSignatureFromTransaction(transaction) };
  });
}

/**
 * @param {import('node:test').TestContext} t
 * @param {() => Promise<boolean>} condition
 */
async function until(t, condition) {
  while (!(await condition())) await sleep(POLL_MS, undefined, { signal: t.signal });
}
