import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { describe, test } from 'node:test';

// Each app with the fault that exposes it, and what its failure says.
const APPS = [
  ['retry-on-error', 'lost-response@sendTransaction:1', /received 2 SOL instead of 1[^]*warning {2}landed twice/],
  ['retry-on-timeout', 'delay-60@sendTransaction:1', /received 2 SOL instead of 1[^]*warning {2}landed twice/],
  ['send-once', 'drop@sendTransaction:1', /the payment expired[^]*reached no leader; the transaction did not land/],
  ['no-priority-fee', 'congestion-340@sendTransaction:1', /the payment expired[^]*competing bids used all compute units/],
  ['trust-processed', 'fork-24@sendTransaction:1', /received 0 SOL instead of 1[^]*the cluster abandoned that block/],
  ['stale-balance', 'stale-60@getBalance:1.1', /shows 0 SOL instead of 1[^]*warning {2}stale read/],
  ['missed-deposit', 'disconnect-60@sendTransaction:1', /is missing[^]*warning {2}missed notification/],
  ['swallowed-error', 'rate-limit@getBalance:0.3', /shows 0 lamports[^]*HTTP 429/],
  ['separate-tip', 'unbundled-40@sendBundle:1', /5 tips for 4 payments[^]*warning {2}wasted tip/],
  ['bundle-fallback', 'unbundled-40@sendBundle:1', /received 2 SOL instead of 1[^]*warning {2}landed twice/],
];

/** Runs `sundog test` with one fault. */
function inject(fault, app, ...flags) {
  const words = ['test', '--deny-warnings', '--inject', fault, ...flags, '--', process.execPath, app];
  return new Promise((resolve) => {
    execFile(process.env.SUNDOG_PROGRAM ?? 'sundog', words, { cwd: import.meta.dirname }, (error, stdout, stderr) =>
      resolve({ code: error?.code ?? 0, said: stdout + stderr }),
    );
  });
}

describe('under production conditions', { concurrency: 2 }, () => {
  for (const [app, fault, failure] of APPS) {
    test(`${fault} breaks the naive ${app} and not the corrected one`, async () => {
      const naive = await inject(fault, `${app}/naive.mjs`);
      assert.equal(naive.code, 1, naive.said);
      assert.match(naive.said, failure);
      const corrected = await inject(fault, `${app}/corrected.mjs`);
      assert.equal(corrected.code, 0, corrected.said);
    });
  }

  test('a `processed` subscription reports the abandoned block', async () => {
    const { code, said } = await inject('fork-24@sendTransaction:1', 'trust-processed/naive-websocket.mjs');
    assert.equal(code, 1, said);
    assert.match(said, /received 0 SOL instead of 1[^]*the cluster abandoned that block/);
  });

  test('a careful sender outlasts a lost auction, a late bundle and the rate limit', async () => {
    const faults = 'rate-limit@sendBundle:1,delay-20@sendBundle:2,lost-auction@sendBundle:3';
    const { code, said } = await inject(faults, 'bundle-fallback/corrected.mjs');
    assert.equal(code, 0, said);
    assert.match(said, /3 faults/);
  });

  test('a block is abandoned under Alpenglow too', async () => {
    const { code, said } = await inject('fork-24@sendTransaction:1', 'trust-processed/naive.mjs', '--alpenglow');
    assert.equal(code, 1, said);
    assert.match(said, /the cluster abandoned that block/);
  });
});
