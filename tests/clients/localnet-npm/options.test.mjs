// Every option either has its effect, or is named in a warning.

import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { Localnet } from 'sundog-localnet';
import { NOOP_PROGRAM } from '../noop.mjs';

const [FIXED, UPGRADEABLE, WALLET, DUMPED] = [...'2345'].map((digit) => digit + 'aE476sH92Vz7DMPyq5WLPkrKWivxeuTKEFKd2sZZcde');

async function call({ rpc }, method, ...params) {
  const body = JSON.stringify({ jsonrpc: '2.0', id: 1, method, params });
  const response = await fetch(rpc, { method: 'POST', headers: { 'content-type': 'application/json' }, body });
  return (await response.json()).result;
}

test('alpenglow is applied, and options that are not are named in warnings', async (t) => {
  const directory = mkdtempSync(join(tmpdir(), 'sundog-options-'));
  t.after(() => rmSync(directory, { recursive: true }));
  const emitWarning = t.mock.method(process, 'emitWarning', () => {});
  const warnings = () => emitWarning.mock.calls.map((warning) => warning.arguments[0]).join('\n');
  const options = { directory, validators: 1, fast: true, alpenglow: true };

  const first = await Localnet.start(options);
  try {
    assert.ok(await call(first.nodes[0], 'getAgGenesisCert'));
    assert.equal(warnings(), '');
  } finally {
    await first.stop();
  }

  const resumed = await Localnet.start({ ...options, instant: true, cheatCodes: true });
  try {
    assert.match(warnings(), /unknown option "cheatCodes"; .*cheatcodes/);
    assert.match(warnings(), /original settings; ignored: `instant: true`; pass `reset: true`/);
    const { code, remedy } = emitWarning.mock.calls.at(-1).arguments[0];
    assert.deepEqual([code, remedy], ['flag-ignored', 'reset: true']);
    await assert.rejects(resumed.setAccount(resumed.nodes[0].identity, { lamport: 1 }));
    await resumed.pause(0, { for: '1s' });
    assert.match(warnings(), /unknown option "lamport"[^]*unknown option "for"; the options here are duration/);
  } finally {
    await resumed.stop();
  }
});

test('programs and accounts are in the genesis, and status, explain and errors speak for the package', async (t) => {
  const directory = mkdtempSync(join(tmpdir(), 'sundog-options-'));
  t.after(() => rmSync(directory, { recursive: true }));
  const [program, dump] = ['noop.so', 'dump.json'].map((name) => join(directory, name));
  writeFileSync(program, NOOP_PROGRAM);
  writeFileSync(dump, JSON.stringify({ account: { lamports: 7e9, data: ['', 'base64'], owner: FIXED, executable: false } }));
  const localnet = await Localnet.start({
    validators: 1,
    instant: true,
    programs: { [FIXED]: program, [UPGRADEABLE]: { file: program, authority: WALLET } },
    accounts: { [WALLET]: { lamports: 5_000_000_000n, data: Uint8Array.of(1, 2, 3), owner: FIXED }, [DUMPED]: dump },
  });
  t.after(() => localnet.stop());
  const account = async (address) =>
    (await call({ rpc: localnet.rpcUrl }, 'getAccountInfo', address, { encoding: 'jsonParsed' })).value;
  const authority = async (address) => (await account((await account(address)).data.parsed.info.programData)).data.parsed.info.authority;
  assert.equal((await account(FIXED)).executable, true);
  assert.equal(await authority(UPGRADEABLE), WALLET);
  const { lamports, data, owner } = await account(WALLET);
  assert.deepEqual([lamports, data[0], owner, (await account(DUMPED)).lamports], [5e9, 'AQID', FIXED, 7e9]);
  assert.equal(localnet.wsUrl, localnet.nodes[0].websocket);
  assert.ok((await fetch(localnet.dashboardUrl)).ok);
  assert.match(await localnet.explain(await localnet.fund(DUMPED)), /transfer/);

  await assert.rejects(localnet.fund('nope'), /"nope", which is not an address/);
  await assert.rejects(localnet.partition([0]), /start it with `faults: true`$/);
  await assert.rejects(localnet.pauseClock(), /`cheatcodes: true, reset: true`/);
  await assert.rejects(localnet.link(0, 1, { delayMs: 'x' }), /^[^\n]*for `delayMs`[^\n]*$/);
  await localnet.kill(0);
  await assert.rejects(localnet.kill(0), /`restart\(0\)` starts it/);
  await assert.rejects(localnet.kill(0), { code: 'node-down', remedy: 'restart(0)' });
  await assert.rejects(localnet.skip(0), { code: 'faults-off', remedy: 'faults: true' });
  await assert.rejects(localnet.restore('one'), { code: 'no-such-save', remedy: "save('one')" });
  await assert.rejects(Localnet.start({ directory: localnet.directory }), { code: 'already-running', remedy: 'stop()' });
  const { state, nodes } = await localnet.status();
  assert.match(state, /^(starting|degraded|halted)$/);
  assert.deepEqual(nodes, [{ name: 'node-0', health: 'down', processed: null, confirmed: null, finalized: null }]);
});

test('a start with a wrong option names that option', async () => {
  await assert.rejects(Localnet.start({ validators: 99 }), /for `validators`/);
  await assert.rejects(Localnet.start({ programs: { [FIXED]: 'absent.so' } }), /`programs` .*absent\.so/);
  await assert.rejects(Localnet.start({ programs: ['vault.so'] }), /`programs` must be an object/);
  await assert.rejects(Localnet.start({ accounts: { [WALLET]: {} } }), /`accounts` has no lamports/);
  await assert.rejects(Localnet.start({ flags: ['--validators=99'] }), /--validators/);
  await assert.rejects(Localnet.start({ snapshot: 'my --fast run' }), { code: 'invalid-argument', message: /my --fast run/ });
});

test('with conditions, the URLs for apps are those of the gateway', async () => {
  const localnet = await Localnet.start({ validators: 1, fast: true, flags: ['--conditions', 'production'] });
  try {
    const banner = await localnet.order('start');
    assert.ok(banner.includes(localnet.rpcUrl) && banner.includes(localnet.wsUrl), banner);
    assert.notEqual(localnet.rpcUrl, localnet.nodes[0].rpc);
    assert.ok(await localnet.fund(WALLET));
  } finally {
    await localnet.stop();
  }
});

test('a localnet that was killed is reported as not running, although its files are there', async (t) => {
  const directory = mkdtempSync(join(tmpdir(), 'sundog-options-'));
  const localnet = await Localnet.start({ directory, validators: 1, instant: true });
  t.after(() => rmSync(directory, { recursive: true, force: true }));

  const cluster = join(directory, 'cluster.json');
  const { pid } = JSON.parse(readFileSync(cluster, 'utf8')).nodes[0];
  const supervisor = Number(execFileSync('ps', ['-o', 'ppid=', '-p', String(pid)], { encoding: 'utf8' }));
  process.kill(supervisor, 'SIGSTOP');
  process.kill(pid, 'SIGKILL');
  process.kill(supervisor, 'SIGKILL');
  await localnet.stop();

  assert.ok(existsSync(cluster));
  assert.throws(() => localnet.rpcUrl, /not running any more/);
  await assert.rejects(localnet.fund(WALLET), /not running any more/);
});
