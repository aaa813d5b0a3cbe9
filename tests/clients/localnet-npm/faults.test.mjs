// Every fault method of the npm package, checked against the binary's own description of what it did.

import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { test } from 'node:test';
import { Localnet } from 'sundog-localnet';

const HOUR = { duration: '1h' };
const LINK = { oneWay: true, protocols: ['gossip', 'votes'], lossPercent: 0.5, delayMs: 1, jitterMs: 2, duplicatePercent: 3 };

/**
 * A method, its arguments, and the response. Node 1 is unstaked, so the cluster survives them all.
 * @type {[string, unknown[], RegExp][]}
 */
const CALLS = [
  ['partition', [[0], [1], HOUR], /0 \| 1.* 3600 s/],
  ['link', [0, 1, { ...LINK, rateKbit: 900, ...HOUR }], /^link 0 to 1: .*0.5 %, 1 ms.* 2 ms.* 3 %, 900 kbit.*gossip, votes.* 3600 s$/],
  ['link', ['all', 1, { block: true }], /0 to 1: blocked\n.*1 to 0: blocked/],
  ['equivocate', [1, { to: [0], ...HOUR }], /node-1 signs duplicate blocks.* to 0.* 3600 s/],
  ['spoil', [1, 'ticks', HOUR], /node-1 signs invalid blocks \(ticks\).* 3600 s/],
  ['skip', [1, HOUR], /node-1 skips.* 3600 s/],
  ['withhold', [1, 'votes', HOUR], /node-1 withholds votes.* 3600 s/],
  ['flood', ['repair', { from: 1, rate: 5, price: 7n, ...HOUR }], /node-1 floods.* repair, 5 per second.* 3600 s/],
  ['congest', [['US517G5965aydkZ46HS38QLi7UQiSojurfbQfKCELFx'], { from: 1, price: 7n, ...HOUR }], /node-1 congests US517.* at 7 .* 3600 s/],
  ['client', ['bot'], /bot reaches the nodes at/],
  ['link', ['bot', 1, { delayMs: 5 }], /link bot to 1: 5 ms late/],
  ['skew', [1, -20, HOUR], /node-1 .* -20 ms.* 3600 s/],
  ['slowDisk', [1, 5, HOUR], /node-1 has a slow disk: 5 ms.* 3600 s/],
  ['slowCpu', [1, 2, HOUR], /node-1 has a slow CPU: .* 2 times.* 3600 s/],
  ['lag', [1, 9, { duration: '9000 slots' }], /node-1 lags 9 slots.* 9000 slots/],
  ['lag', [1], /node-1 lags 20 slots/],
  ['hangUp', [1, HOUR], /node-1 closes its WebSockets.* 3600 s/],
  ['truncate', [1, 5, HOUR], /node-1 truncates 5 %.* 3600 s/],
  ['forge', [1, HOUR], /node-1 serves forged accounts.* 3600 s/],
  ['downgrade', [1, HOUR], /node-1 acts like an older client.* 3600 s/],
  ['diverge', [1, HOUR], /node-1 computes divergent bank hashes.* 3600 s/],
  ['heal', [], /all faults are cleared/],
  ['pause', [1, HOUR], /node-1 is paused.* 3600 s/],
  ['resume', [1], /node-1 has resumed/],
  ['stopNode', [1, HOUR], /node-1 was stopped.* 3600 s/],
  ['fullDisk', [1, HOUR], /node-1 has a full disk.* 3600 s/],
  ['corrupt', [1, HOUR], /node-1 has a corrupt byte.* 3600 s/],
  ['foreign', [1, HOUR], /node-1 has the genesis of another cluster.* 3600 s/],
  ['heal', [], /all faults are cleared/],
  ['lose', [1, 'ledger'], /node-1 has lost its ledger/],
  ['restart', [1, { voteWithoutTower: true }], /node-1 has started/],
  ['kill', [1, HOUR], /node-1 was killed.* 3600 s/],
  ['hardFork', [], /restarted at slot/],
];

test('every fault method gives its command the arguments that it was given', async (t) => {
  const localnet = await Localnet.start({ validators: 1, fast: true, faults: true });
  t.after(() => localnet.stop());
  const { mock } = t.mock.method(localnet, 'order');
  assert.equal((await localnet.add()).name, 'node-1');
  for (const [method, args, expected] of CALLS) {
    await localnet[method](...args);
    assert.match(await mock.calls.at(-1).result, expected);
  }
  await assert.rejects(localnet.lag(1, 9, { duration: 'soon' }), /`soon` is not a duration/);

  const help = execFileSync(process.env.SUNDOG_PROGRAM, ['localnet', '--help'], { encoding: 'utf8' });
  const listed = help.slice(help.indexOf('\nNodes:'), help.indexOf('\nOptions:')).match(/(?<=^ {2})[a-z-]+/gm);
  // These two share the groups, but are neither faults nor cheatcodes.
  const commands = listed.filter((command) => !['set-identity', 'save-dashboard'].includes(command));
  const methods = commands.map((command) => command.replace(/-(.)/g, (_, letter) => letter.toUpperCase()));
  assert.deepEqual(methods.filter((method) => !(method in localnet)), [], 'these commands have no method');
});

test('an upgrade is rehearsed with a feature gate, settings for one node and a rolling restart', async (t) => {
  const localnet = await Localnet.start({ validators: 1, fast: true, alpenglow: true, cheatcodes: true });
  t.after(() => localnet.stop());
  const settings = async () => JSON.parse(await localnet.order('status', '--json', '--measure=1')).map(({ build }) => build.settings);
  const gate = () => JSON.parse(execFileSync(process.env.SUNDOG_PROGRAM, ['features', 'big_mod_exp', '--json', '--dir', localnet.directory])).features[0];

  await localnet.activateFeature('enable_big_mod_exp_syscall');
  assert.equal(gate().pending, true);
  await localnet.activateFeature('enable_big_mod_exp_syscall', { travel: true });
  assert.equal(gate().active, true);
  await assert.rejects(localnet.activateFeature('sha512'), /not a feature gate/);

  await localnet.add({ binary: process.env.SUNDOG_PROGRAM, settings: { 'ledger-slots': 512, 'known-peers': false } });
  await localnet.rollingRestart({ settings: { workers: 1 } });
  assert.deepEqual(await settings(), [{ workers: '1' }, { workers: '1', 'ledger-slots': '512', 'known-peers': 'false' }]);
  await localnet.restart(1, { defaults: true });
  assert.deepEqual(await settings(), [{ workers: '1' }, undefined]);
});
