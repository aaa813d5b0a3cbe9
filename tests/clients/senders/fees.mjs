// Helius's and Orca's clients, on a localnet whose only prices and tips are those of this test.

import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import * as orca from '@orca-so/tx-sender';
import { AccountRole, createKeyPairSignerFromBytes } from '@solana/kit';
import { ComputeBudgetProgram } from '@solana/web3.js';
import { FINALIZED_MS, until } from '../cluster.mjs';
import { createHelius } from './helius/index.mjs';
import { SOL, address, base58, pay, sender, tip } from './sender.mjs';

// Orca tips only on a chain with this genesis hash.
const MAINNET = '5eykt4UsFv8P8NJdTREpY1vzqKqZKvdpKuc147dw2N9d';
const [PRICE, TIP] = [70_000, 250_000];

function start(t) {
  const dir = mkdtempSync(join(tmpdir(), 'sundog-fees-'));
  const localnet = (...words) => execFileSync(process.env.SUNDOG_PROGRAM, ['localnet', ...words, '--dir', dir], { stdio: 'pipe' });
  localnet('start', '--validators', '1', '--rpc-port', '0', '--genesis-hash', MAINNET);
  t.after(() => {
    localnet('stop');
    rmSync(dir, { recursive: true });
  });
  return JSON.parse(readFileSync(join(dir, 'cluster.json'), 'utf8')).nodes[0].rpc;
}

test("Helius's and Orca's clients learn the price and the tip of a landed transaction", async (t) => {
  const url = start(t);
  const { connection, post, wallet, signed } = sender(url);
  const [payer, shop, helius] = [await wallet(), address(), createHelius({ apiKey: 'any-key', baseUrl: url })];
  const priced = ComputeBudgetProgram.setComputeUnitPrice({ microLamports: PRICE });
  const payment = await signed(payer, priced, pay(payer, shop, SOL), tip(payer, TIP));
  const estimate = async (options) =>
    Number((await helius.getPriorityFeeEstimate({ transaction: base58(payment), options })).priorityFeeEstimate);
  assert.equal(await estimate({ recommended: true }), 10_000);

  await connection.sendTransaction(payment);
  await until('the payment', FINALIZED_MS, async () => (await connection.getBalance(shop)) || undefined);
  assert.equal(await estimate({ priorityLevel: 'UnsafeMax' }), PRICE);
  assert.equal((await post('qn_estimatePriorityFees', { account: shop })).result.recommended, PRICE);

  await orca.setRpc(url, { supportsPriorityFeePercentile: true });
  await orca.setJitoBlockEngineUrl(url);
  const { programId, data } = pay(payer, shop, SOL);
  const accounts = [
    { address: String(payer.publicKey), role: AccountRole.WRITABLE_SIGNER },
    { address: String(shop), role: AccountRole.WRITABLE },
  ];
  const signer = await createKeyPairSignerFromBytes(payer.secretKey);
  // Orca simulates before it adds the price instruction, and its 10% margin on two bare transfers would not pay for that.
  const memo = { programAddress: 'MemoSq4gqABAXKb96qnH8TysNcWxMyWCqXgDLGmfcHr', data: Buffer.from('order 17') };
  const signature = await orca.buildAndSendTransaction([{ programAddress: String(programId), accounts, data }, memo], signer);

  const { transaction } = await connection.getTransaction(signature, { maxSupportedTransactionVersion: 0 });
  const amounts = transaction.message.compiledInstructions.slice(1, -1).map(({ data }) => data.readBigUInt64LE(data.length - 8));
  assert.deepEqual(amounts.map(Number), [PRICE, TIP, SOL]);
});
