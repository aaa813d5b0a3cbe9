// What a sender is told when a cloned or forked program calls a syscall that the localnet lacks.

import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { json } from 'node:stream/consumers';
import { test } from 'node:test';
import { promisify } from 'node:util';
import { FINALIZED_MS, until } from '../cluster.mjs';
import { BASE64, SOL, address, base64, sender, signature } from './sender.mjs';

/** An SBPF v3 program whose code is `call sol_big_mod_exp; exit`. */
const ELF = 'f0VMRgIBAQAAAAAAAAAAAAMA9wABAAAAAAAAAAEAAABAAAAAAAAAAAAAAAAAAAAAAwAAAEAAOAABAEAAAAAAAAEAAAAB'
  + 'AAAAeAAAAAAAAAAAAAAAAQAAAAAAAAABAAAAEAAAAAAAAAAQAAAAAAAAAAgAAAAAAAAAhQAAABVMDniVAAAAAAAAAA==';
const NAMED = /calls the syscall sol_big_mod_exp, which needs a new chain with --activate-feature enable_big_mod_exp_syscall/;

/** Serves a cluster that has the program at these addresses, and returns its URL. */
async function source(t, programs) {
  const owner = 'BPFLoader2111111111111111111111111111111111';
  const account = { lamports: SOL, owner, data: [ELF, 'base64'], executable: true, rentEpoch: 0 };
  const find = (key) => (programs.map(String).includes(key) ? account : null);
  const facts = { getGenesisHash: address(), getSlot: 0, getEpochSchedule: { slotsPerEpoch: 432_000, warmup: false } };
  const server = createServer(async (request, response) => {
    const { id, method, params } = await json(request);
    const result = method === 'getMultipleAccounts' ? { context: { slot: 0 }, value: params[0].map(find) } : facts[method];
    response.end(JSON.stringify({ jsonrpc: '2.0', id, result: result ?? null }));
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.after(() => server.close());
  return `http://127.0.0.1:${server.address().port}`;
}

test('a missing syscall is named at the start, in simulations and by explain, but not in the block', async (t) => {
  const [cloned, forked, dir] = [address(), address(), mkdtempSync(join(tmpdir(), 'sundog-syscalls-'))];
  const url = await source(t, [cloned, forked]);
  const sundog = (...words) => promisify(execFile)(process.env.SUNDOG_PROGRAM, [...words, '--dir', dir]);
  const copying = ['--fork', url, '--url', url, '--clone', String(cloned)];
  const { stdout, stderr } = await sundog('localnet', 'start', '--validators', '1', '--rpc-port', '0', '--instant', ...copying);
  t.after(async () => {
    await sundog('localnet', 'stop');
    rmSync(dir, { recursive: true });
  });
  assert.match(stdout + stderr, NAMED);

  const { connection, post, wallet, signed } = sender(JSON.parse(readFileSync(join(dir, 'cluster.json'), 'utf8')).nodes[0].rpc);
  for (const programId of [cloned, forked]) {
    const call = await signed(await wallet(), { programId, keys: [], data: Buffer.alloc(0) });
    const explanation = async () => (await sundog('explain', signature(call))).stdout;
    assert.match((await post('sendTransaction', [base64(call), BASE64])).error.message, NAMED);
    assert.match((await connection.simulateTransaction(call)).value.logs.at(-1), NAMED);
    assert.match(await explanation(), NAMED);

    await connection.sendTransaction(call, { skipPreflight: true });
    const landed = async () => (await connection.getTransaction(signature(call), { maxSupportedTransactionVersion: 0 }))?.meta;
    const { err, logMessages } = await until('the failure', FINALIZED_MS, landed);
    assert.deepEqual(err, { InstructionError: [0, 'ProgramFailedToComplete'] });
    assert.equal(logMessages.at(-1), `Program ${programId} failed: unsupported BPF instruction`);
    assert.match(await explanation(), NAMED);
  }
});
