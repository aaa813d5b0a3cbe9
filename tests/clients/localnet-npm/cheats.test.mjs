// The cheatcodes, snapshots, saves and forks of the npm package.

import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { Localnet } from 'sundog-localnet';
import { NOOP_PROGRAM } from '../noop.mjs';

const SOL = 1_000_000_000n;
const U64_MAX = 2n ** 64n - 1n;
/** The smallest integer that a number cannot hold. */
const INEXACT = 2n ** 53n + 1n;
const YEAR_MS = 365 * 24 * 3600 * 1000;
const CLOCK = 'SysvarC1ock11111111111111111111111111111111';
const TOKEN_2022 = 'TokenzQdBNbLqP5VEhdkAS6EPFLC1PHnBqCXEpPxuEb';
const [ALICE, BOB, CAROL, MINT, PROGRAM] = ['A', 'B', 'C', 'D', 'E'].map((letter) => letter + '2'.repeat(43));
/** Every cheat waits for 32 slots, so they are short. */
const QUICK = { validators: 1, flags: ['--slot-ms', '50'] };

/** @type {(localnet: Localnet, method: string, ...params: unknown[]) => Promise<any>} */
async function call(localnet, method, ...params) {
  const body = JSON.stringify({ jsonrpc: '2.0', id: 1, method, params });
  const headers = { 'content-type': 'application/json' };
  const { result, error } = await (await fetch(localnet.nodes[0].rpc, { method: 'POST', headers, body })).json();
  assert.ifError(error);
  return result.value;
}

/** @type {(localnet: Localnet, address: string) => Promise<any>} */
const parsed = async (localnet, address) =>
  (await call(localnet, 'getAccountInfo', address, { encoding: 'jsonParsed' })).data.parsed.info;

/** @type {(t: import('node:test').TestContext, options: object) => Promise<Localnet>} */
async function start(t, options) {
  const localnet = await Localnet.start({ ...QUICK, ...options });
  t.after(() => localnet.stop());
  return localnet;
}

/** @type {(t: import('node:test').TestContext) => string} */
function temporaryFile(t) {
  const directory = mkdtempSync(join(tmpdir(), 'sundog-cheats-'));
  t.after(() => rmSync(directory, { recursive: true }));
  return join(directory, 'accounts.json');
}

describe('cheatcodes', { concurrency: true }, () => {
  /** @type {Localnet} */
  let localnet;
  before(async () => (localnet = await Localnet.start({ ...QUICK, cheatcodes: true })));
  after(() => localnet?.stop());

  test('an account keeps its bytes and every digit, also through a snapshot file', async (t) => {
    const data = Buffer.from([9, 0, 255, 9]).subarray(1, 3);
    const account = { lamports: INEXACT, data, owner: BOB, executable: false, rentEpoch: U64_MAX };
    await localnet.setAccount({ toBase58: () => ALICE }, account);
    const file = temporaryFile(t);
    assert.deepEqual((await localnet.exportSnapshot({ file }))[ALICE], account);
    assert.ok(!(ALICE in (await localnet.exportSnapshot({ excludeAccounts: [ALICE] }))));

    const copy = await start(t, { cheatcodes: true, snapshot: file });
    assert.deepEqual((await copy.exportSnapshot())[ALICE], account);

    await localnet.resetAccount(BOB, { includeOwnedAccounts: true });
    assert.equal(await call(localnet, 'getBalance', ALICE), 0);
  });

  test('a token account takes the largest amount, and null removes its delegate', async () => {
    const read = async () => {
      const [{ account }] = await call(localnet, 'getTokenAccountsByOwner', CAROL, { programId: TOKEN_2022 }, { encoding: 'base64' });
      const data = Buffer.from(account.data[0], 'base64');
      return { amount: data.readBigUInt64LE(64), hasDelegate: data[72], state: data[108], delegated: data.readBigUInt64LE(121) };
    };
    const tokenProgram = TOKEN_2022;
    await localnet.setTokenAccount(CAROL, MINT, { amount: U64_MAX, delegate: BOB, delegatedAmount: INEXACT, tokenProgram });
    assert.deepEqual(await read(), { amount: U64_MAX, hasDelegate: 1, state: 1, delegated: INEXACT });
    await localnet.setTokenAccount(CAROL, MINT, { delegate: null, delegatedAmount: 0, state: 'frozen', tokenProgram });
    assert.deepEqual(await read(), { amount: U64_MAX, hasDelegate: 0, state: 2, delegated: 0n });
  });

  test('a program is written, patched and made immutable', async () => {
    await localnet.writeProgram(PROGRAM, NOOP_PROGRAM, { authority: BOB });
    const { programData } = await parsed(localnet, PROGRAM);
    await localnet.writeProgram(PROGRAM, Uint8Array.of(7), { offset: 124, authority: BOB });
    const { authority, data } = await parsed(localnet, programData);
    assert.equal(authority, BOB);
    assert.deepEqual([...Buffer.from(data[0], 'base64')], [...NOOP_PROGRAM].with(124, 7));
    await localnet.setProgramAuthority(PROGRAM, null);
    assert.equal((await parsed(localnet, programData)).authority, null);
  });

  test('the clock pauses, and moves only forward', async () => {
    const timestampMs = Math.floor(Date.now() / 1000) * 1000 + YEAR_MS;
    await localnet.pauseClock();
    const { epoch } = await localnet.timeTravel({ timestampMs });
    assert.equal((await parsed(localnet, CLOCK)).unixTimestamp * 1000, timestampMs);
    await localnet.resumeClock();
    assert.equal((await localnet.timeTravel({ epoch: epoch + 9 })).epoch, epoch + 9);
    await assert.rejects(localnet.timeTravel({ slot: 5 }), /Cannot travel to past slot/);
  });

  test('bad arguments are refused with the reason', async () => {
    await assert.rejects(localnet.setAccount('x', { lamports: 1 }), { name: 'LocalnetError', message: /Invalid pubkey 'x'/ });
    await assert.rejects(localnet.setAccount(CAROL, { lamports: 2 ** 53 }), /lamports .* pass a bigint/);
    await assert.rejects(localnet.setTokenAccount(CAROL, MINT, { amount: NaN }), /amount is NaN/);
    await assert.rejects(localnet.setAccount(CAROL, { data: '00ff' }), /data must be bytes/);
  });
});

test('restore undoes what happened since save, on the same ports', async (t) => {
  const localnet = await start(t, { cheatcodes: true });
  const { nodes } = localnet;
  await localnet.setAccount(ALICE, { lamports: SOL });
  await localnet.save('funded');
  await localnet.fund(ALICE, SOL);
  await localnet.setAccount(BOB, { lamports: SOL });
  await localnet.restore('funded');
  assert.deepEqual(localnet.nodes, nodes);
  const accounts = await localnet.exportSnapshot();
  assert.deepEqual([accounts[ALICE].lamports, accounts[BOB]], [SOL, undefined]);
  await assert.rejects(localnet.restore('missing'), { name: 'LocalnetError', message: /missing/ });
});

test('a fork reads the accounts of its source, and of its cache once the source is gone', async (t) => {
  const source = await start(t, { cheatcodes: true });
  await source.setAccount(ALICE, { lamports: SOL });
  const options = { fork: source.nodes[0].rpc, forkCache: temporaryFile(t) };
  const online = await start(t, options);
  assert.equal(await call(online, 'getBalance', ALICE), Number(SOL));
  await online.stop();
  // A killed node's ports stay reserved, so no other localnet can answer in its place.
  await source.kill(0);
  assert.equal(await call(await start(t, options), 'getBalance', ALICE), Number(SOL));
});

test('without the option, a cheatcode names it', async (t) => {
  await assert.rejects((await start(t, {})).pauseClock(), /cheatcodes/);
});
