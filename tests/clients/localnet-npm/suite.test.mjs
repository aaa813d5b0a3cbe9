// The npm package `sundog-localnet`, installed as users install it. It starts localnets of its own.

import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readFileSync } from 'node:fs';
import http from 'node:http';
import { join } from 'node:path';
import { test } from 'node:test';
import { Localnet, LocalnetError } from 'sundog-localnet';
import { until } from '../cluster.mjs';
import './cheats.test.mjs';
import './faults.test.mjs';
import './options.test.mjs';

const SOL = 1_000_000_000;
/** Nobody has its key. */
const ADDRESS = '9aE476sH92Vz7DMPyq5WLPkrKWivxeuTKEFKd2sZZcde';
/** How long a node may take to catch up on a busy machine; it takes about a second. */
const CAUGHT_UP_MS = 60_000;
/** How long a localnet may take to notice that its process is gone, and to stop. */
const STOPPED_MS = 30_000;

async function balance({ rpc }) {
  const params = [ADDRESS, { commitment: 'confirmed' }];
  const body = JSON.stringify({ jsonrpc: '2.0', id: 1, method: 'getBalance', params });
  const response = await fetch(rpc, { method: 'POST', headers: { 'content-type': 'application/json' }, body });
  return (await response.json()).result.value;
}

const owns = (node, lamports) =>
  until(`${node.name} has caught up`, CAUGHT_UP_MS, async () => ((await balance(node)) === lamports ? true : undefined));

const processes = (directory) =>
  JSON.parse(readFileSync(join(directory, 'cluster.json'), 'utf8')).nodes.map(({ pid }) => pid);

function runs(pid) {
  try {
    return process.kill(pid, 0);
  } catch {
    return false;
  }
}

test('nodes fail and come back while the others go on, and nothing is left at the end', async () => {
  const localnet = await Localnet.start({ fast: true, faults: true });
  try {
    const [first, , third] = localnet.nodes;
    assert.equal(localnet.nodes.length, 3);
    assert.match(first.websocket, /^ws:/);
    await localnet.fund(ADDRESS);
    assert.equal(await balance(first), SOL);

    await localnet.kill(2);
    await assert.rejects(balance(third));
    await localnet.fund(ADDRESS, 5n);
    await localnet.restart(2);
    await owns(third, SOL + 5);

    await localnet.partition([0, 1], [2]);
    await localnet.fund(ADDRESS, 5);
    assert.equal(await balance(third), SOL + 5);
    await localnet.heal();
    await owns(third, SOL + 10);

    await localnet.pause(2);
    await localnet.fund(ADDRESS, 5);
    await localnet.resume(2);
    await owns(third, SOL + 15);

    assert.match(await localnet.order('link', 0, 1, '--loss', 10), /loses 10 %/);
    await assert.rejects(localnet.kill(7), new LocalnetError('there is no node 7; nodes are 0 to 2'));
  } finally {
    const pids = processes(localnet.directory);
    await localnet.stop();
    assert.deepEqual(pids.filter(runs), []);
  }
  assert.ok(!existsSync(localnet.directory));
  assert.throws(() => localnet.nodes, /not running any more/);
  await localnet.stop();
});

for (const [how, end] of [
  ['throws', 'throw new Error("on purpose")'],
  ['has nothing left to do', ''],
  ['is interrupted', 'setInterval(() => {}, 1000); process.kill(process.pid, "SIGINT")'],
]) {
  test(`a localnet ends with a process that ${how}`, async () => {
    const program = `
      import { readFileSync, writeSync } from 'node:fs';
      import { Localnet } from 'sundog-localnet';
      const { directory } = await Localnet.start({ validators: 1, fast: true });
      const { nodes } = JSON.parse(readFileSync(directory + '/cluster.json', 'utf8'));
      writeSync(1, JSON.stringify({ directory, pid: nodes[0].pid }));
      ${end}`;
    const suite = spawn(process.execPath, ['--input-type=module', '--eval', program], {
      stdio: ['ignore', 'pipe', 'ignore'],
    });
    const [[told]] = await Promise.all([once(suite.stdout, 'data'), once(suite, 'exit')]);
    const { directory, pid } = JSON.parse(told);
    await until('the localnet ends', STOPPED_MS, () => (runs(pid) || existsSync(directory) ? undefined : true));
  });
}

test('requests bypass `fetch` and the global agent, which may use a proxy', async (t) => {
  const proxied = () => assert.fail('the request may have gone to a proxy');
  t.mock.method(globalThis, 'fetch', proxied);
  t.mock.method(http.globalAgent, 'addRequest', proxied);
  const localnet = await Localnet.start({ validators: 1, instant: true });
  await localnet.fund(ADDRESS, SOL).finally(() => localnet.stop());
});

test('a start that fails says why, in the words of the program', async () => {
  await assert.rejects(Localnet.start({ flags: ['--stakes', 'much'] }), /did not start[^]*`much` is not an amount of SOL/);
});

test('a program that is missing is named, with how to install it', async () => {
  const program = process.env.SUNDOG_PROGRAM;
  process.env.SUNDOG_PROGRAM = '/nowhere/sundog';
  try {
    await assert.rejects(Localnet.start(), /\/nowhere\/sundog cannot be run; install it .*SUNDOG_PROGRAM/);
  } finally {
    process.env.SUNDOG_PROGRAM = program;
  }
});
