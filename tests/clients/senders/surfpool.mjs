// Bundles under the name `surfpool`, where Surfpool's rules apply.

import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { FINALIZED_MS, until } from '../cluster.mjs';
import { SOL, address, base58, base64, pay, sender } from './sender.mjs';

/** Starts the stand-in for one test. */
function start(t) {
  const cwd = mkdtempSync(join(tmpdir(), 'sundog-senders-'));
  const line = ['surfpool', 'start', '--offline', '--no-tui', '--port=0'];
  const child = spawn(process.env.SUNDOG_PROGRAM, line, { cwd, env: { ...process.env, HOME: cwd }, stdio: 'ignore' });
  const removed = once(child, 'close').then(() => rmSync(cwd, { recursive: true }));
  t.after(() => child.kill('SIGINT') && removed);

  return until('the stand-in', FINALIZED_MS, async () => {
    const node = sender(JSON.parse(readFileSync(join(cwd, '.anchor/sundog/cluster.json'), 'utf8')).nodes[0].rpc);
    return (await node.connection.getBlockHeight()) > 0 ? node : undefined;
  });
}

test('as surfpool, a bundle needs no tip, and has landed or is refused when the call returns', async (t) => {
  const { connection, post, refuses, wallet, signed } = await start(t);
  const [payer, shop] = [await wallet(), address()];
  const [one, two, three, tooMuch] = await Promise.all([1, 2, 3, 100].map((sol) => signed(payer, pay(payer, shop, sol * SOL))));

  await refuses('sendBundle', [[one, tooMuch].map(base58)], /couldn't be executed: simulation failed for transaction 2/);
  await refuses('simulateBundle', [{ encodedTransactions: Array(6).fill(base64(one)) }], /maximum size of 5/);
  const config = { skipSigVerify: true, replaceRecentBlockhash: true };
  assert.equal((await post('simulateBundle', [{ encodedTransactions: [base64(one)] }, config])).result.value.summary, 'succeeded');

  const { result: id } = await post('sendBundle', [[one, two].map(base58)]);
  assert.equal(await connection.getBalance(shop), 3 * SOL);
  assert.match((await post('getBundleStatuses', [[id]])).result.value[0].confirmationStatus, /confirmed|finalized/);

  assert.deepEqual((await post('getBundleStatuses', [['a'.repeat(64)]], '/api/v1/bundles')).result.value, [null]);
  assert.equal((await post('sendBundle', [[base58(tooMuch)]], '/api/v1/bundles')).status, 200);

  three.signatures[0].fill(0);
  assert.ifError((await post('sendBundle', [[base58(three)], { skipSigVerify: true }])).error);
  assert.equal(await connection.getBalance(shop), 6 * SOL);
});
