import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { describe, test } from 'node:test';

/**
 * Runs the scenario with one of the services.
 * @param {string} service
 * @returns {Promise<{ status: unknown, output: string }>}
 */
function rehearse(service) {
  const words = ['scenario', 'run', 'shorter-slots.toml', '--', process.execPath, service];
  return new Promise((resolve) => {
    execFile(process.env.SUNDOG_PROGRAM ?? 'sundog', words, { cwd: import.meta.dirname }, (error, stdout, stderr) => {
      resolve({ status: error?.code ?? 0, output: stdout + stderr });
    });
  });
}

describe('while a feature gate halves the slot time', { concurrency: true, timeout: 600_000 }, () => {
  test('the service that caches a blockhash for 50 seconds fails', async () => {
    const { status, output } = await rehearse('naive.mjs');
    assert.equal(status, 1, output);
    assert.match(output, /reduce_slot_time_to_200ms is in effect[^]*payment \d+ failed: Blockhash not found/);
  });

  test('the service that counts blocks makes every payment', async () => {
    const { status, output } = await rehearse('careful.mjs');
    assert.equal(status, 0, output);
  });
});
