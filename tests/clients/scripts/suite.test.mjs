// A plain script that confirms a transfer must end by itself. Each script lives beside its client's dependencies.

import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { describe, test } from 'node:test';
import { promisify } from 'node:util';
import { FINALIZED_MS, cluster } from '../cluster.mjs';

const [{ rpc, websocket }] = cluster().nodes;
const SCRIPTS = [
  ['web3.js', process.execPath, '../web3js/transfer.mjs'],
  ['kit', process.execPath, '../kit/transfer.mjs'],
  ['solana-py', process.env.SUNDOG_PYTHON ?? 'python3', '../python/transfer.py'],
];

describe('a script that confirms a transfer', { concurrency: true }, () => {
  for (const [client, interpreter, script] of SCRIPTS) {
    test(`ends by itself with ${client}`, async () => {
      const options = { cwd: new URL('.', import.meta.url), timeout: FINALIZED_MS };
      const { stdout } = await promisify(execFile)(interpreter, [script, rpc, websocket], options);
      assert.equal(stdout, 'received 1000000000\n');
    });
  }
});
