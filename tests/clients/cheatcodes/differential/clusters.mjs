// Starts Surfpool and Sundog's stand-in, both offline and with the same block production.

import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { FINALIZED_MS, until } from '../../cluster.mjs';
import { ASSOCIATED_TOKEN, LOADER, TOKEN, TOKEN_2022, derive } from '../keys.mjs';
import { SLOT_MS } from '../script.mjs';
import { startSurfnet } from '../surfpool.mjs';
import { Transcript } from '../transcript.mjs';
import { MEMO } from './cast.mjs';

export function startSurfpool(directory, mode) {
  return { name: 'Surfpool', mode, ...startSurfnet(directory, mode, SLOT_MS) };
}

export async function startSundog(program, mode) {
  const home = mkdtempSync(join(tmpdir(), 'sundog-differential-'));
  const flags = ['--offline', '--no-tui', '--log-level=none', '--port=0', `--slot-time=${SLOT_MS}`, `--block-production-mode=${mode}`];
  // The stand-in's default is Surfpool 1.7's rent, and the build that it is compared with is 1.5.
  flags.push('--lamports-per-byte=6960');
  const options = { cwd: home, env: { ...process.env, HOME: home }, stdio: ['ignore', 'ignore', 'inherit'] };
  const child = spawn(program, ['surfpool', 'start', ...flags], options);
  const closed = once(child, 'close');
  const stop = async () => {
    child.kill('SIGINT');
    await closed;
    rmSync(home, { recursive: true });
  };
  const ready = async () => {
    const [{ rpc, websocket }] = JSON.parse(readFileSync(join(home, '.anchor/sundog/cluster.json'), 'utf8')).nodes;
    const { result } = await new Transcript(rpc).request('surfnet_getSurfnetInfo', []);
    return result.value.runbookExecutions.length === 0 ? { name: 'Sundog', mode, rpc, websocket, stop } : undefined;
  };
  try {
    return await until('the stand-in', FINALIZED_MS, ready);
  } catch (error) {
    await stop();
    throw error;
  }
}

/** Gives Surfpool the builds of the SPL programs that Sundog bundles, so that their logs and errors are comparable. */
export async function copyPrograms(surfpool, sundog) {
  for (const address of [TOKEN, TOKEN_2022, ASSOCIATED_TOKEN, MEMO].flatMap((program) => [derive(LOADER, program), program])) {
    const { value } = (await new Transcript(sundog.rpc).request('getAccountInfo', [address, { encoding: 'base64' }])).result;
    if (!value) continue;
    const data = Buffer.from(value.data[0], 'base64').toString('hex');
    const { error } = await new Transcript(surfpool.rpc).request('surfnet_setAccount', [address, { ...value, data }]);
    assert.equal(error, undefined);
  }
}
