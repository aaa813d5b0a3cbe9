// The live view in a real terminal.

import assert from 'node:assert/strict';
import { execFileSync, spawnSync } from 'node:child_process';
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, afterEach, test } from 'node:test';
import { FINALIZED_MS, until } from '../cluster.mjs';

const cwd = mkdtempSync(join(tmpdir(), 'sundog-terminal-'));
const env = { ...process.env, CI: '', SHELL: '/bin/sh', BROWSER: join(cwd, 'browser') };
writeFileSync(env.BROWSER, '#!/bin/sh\necho "$1" > opened\n', { mode: 0o755 });
const run = (program, ...words) => execFileSync(program, words, { cwd, env, encoding: 'utf8' });
const tmux = (...words) => run('tmux', '-S', join(cwd, 'socket'), '-f', '/dev/null', ...words);
const cluster = () => JSON.parse(readFileSync(join(cwd, 'localnet/cluster.json')));
const LOCALNET = '"$SUNDOG_PROGRAM" localnet --rpc-port 0 --reset';

/** A terminal in which a command runs. Afterwards it tells the exit code, and its own settings. */
function terminal(command, [columns, rows] = [80, 24]) {
  const line = `trap : INT; ${command}; echo "exit $?"; stty -a | grep -o '.icanon'; exec cat`;
  const name = tmux('new-session', '-d', '-P', '-x', String(columns), '-y', String(rows), line).trim();
  const shows = (...patterns) => until(`the screen shows ${patterns}`, FINALIZED_MS, () => {
    const screen = tmux('capture-pane', '-p', '-t', name);
    if (!patterns.every((pattern) => pattern.test(screen))) throw new Error(`\n${screen}`);
    return screen;
  });
  const press = (key, ...patterns) => {
    tmux('send-keys', '-t', name, key);
    return shows(...patterns, /^(?![^]*in progress)/);
  };
  return { shows, press };
}

afterEach(() => spawnSync(env.SUNDOG_PROGRAM, ['localnet', 'stop'], { cwd }));

after(() => {
  tmux('kill-server');
  rmSync(cwd, { recursive: true, maxRetries: 20 });
});

for (const size of [[80, 24], [60, 20], [200, 60]]) {
  test(`a localnet is killed, restarted, paused, parted and stopped at ${size.join('x')}`, async () => {
    const { shows, press } = terminal(LOCALNET, size);
    const screen = await shows(/leader node-\d +\d+: node-\d/, /latency \d+ ms/, /node-2 .* ok/, /k kill.*q stop/);
    assert.equal(/memory/.test(screen), size[0] >= 80);
    await press('Down', /> node-1/);
    await press('2', /> node-2/);
    await press('k', /> node-2 .* down/);
    assert.equal(cluster().nodes[2].pid, null);
    await press('k', /node-2 is not running/);
    await press('r', /> node-2 .* ok/);
    await press('p', /> node-2 .* paused/);
    await press('p', /> node-2 .* ok/);
    await press('/', /^partitioned: 2 \| 0,1/m);
    assert.deepEqual(cluster().network.groups, [[2]]);
    await press('/', /^(?![^]*\npartitioned)/);
    assert.equal(cluster().network, undefined);
    await press('?', /Any key closes this help/);
    await press('q', /> node-2/);
    await press('o', /#token=/);
    await until('the browser', FINALIZED_MS, () => readFileSync(join(cwd, 'opened'), 'utf8').includes(cluster().page) || undefined);
    await press(size[0] === 80 ? 'q' : 'C-c', /exit 0/, / icanon/);
    assert.ok(!existsSync(join(cwd, 'localnet/cluster.json')));
  });
}

test('a flag, a pipe, CI, a dumb terminal and the background get plain lines', async () => {
  const one = `${LOCALNET} --validators 1`;
  for (const command of [`${one} --no-tui`, `${one} | cat`, `CI=true ${one}`, `TERM=dumb ${one}`, `set -m; ${one} & wait`]) {
    const { shows } = terminal(command);
    await shows(/^slot +\d+ +leader node-0/m);
    run(env.SUNDOG_PROGRAM, 'localnet', 'stop');
    await shows(/exit 0/);
  }
});

test('monitor shows a localnet by its directory and by JSON-RPC, and leaves it running', async () => {
  const localnet = terminal(LOCALNET);
  await localnet.shows(/latency \d+ ms/);
  const [{ rpc }, , { identity }] = cluster().nodes;
  const [own, stock] = ['', rpc].map((url) => terminal(`"$SUNDOG_PROGRAM" monitor ${url}`));
  await own.shows(/node-2 .* MiB +ok/);
  await own.press('2', /> node-2/);
  await own.press('k', /node-2 .* down/);
  await own.press('q', /exit 0/, / icanon/);
  await stock.shows(new RegExp(`${identity.slice(0, 7)} .* 20.0%`), /latency \d+ ms/);
  await stock.press('k', /only a localnet accepts commands/);
  assert.match(run(env.SUNDOG_PROGRAM, 'monitor'), /node-2 .* down/);
  run(env.SUNDOG_PROGRAM, 'localnet', 'stop');
  await localnet.shows(/exit 0/, / icanon/);
  await stock.shows(/is not responding/);
});
