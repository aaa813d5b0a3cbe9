// `sundog test` on the suite in project/, from the calm run to the exit code.

import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';

function shell(line) {
  const NODE_PATH = join(import.meta.dirname, '../web3js/node_modules');
  const env = { ...process.env, NODE_PATH };
  const { status, stdout } = spawnSync('sh', ['-c', `${line} 2>&1`], { cwd: join(import.meta.dirname, 'project'), env });
  return { status, said: String(stdout) };
}

const search = (flags, file = 'test/payments.cjs') => shell(`"$SUNDOG_PROGRAM" test --validators 1 --rpc-port 0 ${flags} -- node --test ${file}`);

function check({ status, said }, code, pattern) {
  assert.equal(status, code, said);
  assert.match(said, pattern);
}

test('two shards set a broken test aside, find both bugs, and print a command that repeats each', (t) => {
  const reports = mkdtempSync(join(tmpdir(), 'reports-'));
  t.after(() => rmSync(reports, { recursive: true }));
  for (const shard of ['1/2', '2/2']) {
    const { said } = search(`--conditions timeouts.toml --budget 800 --shard ${shard} --report '${reports}'`);
    assert.match(said, /set aside {2}test\/payments.cjs > is broken/);
  }
  check(shell(`"$SUNDOG_PROGRAM" merge '${reports}'`), 1, /coverage: 4 of 4 faults/);

  const { findings } = JSON.parse(readFileSync(join(reports, 'report.json')));
  const listed = findings.map(({ verdict, site }) => `${verdict} ${site.line}`);
  assert.deepEqual(listed, ['paid-twice src/payments.cjs:33', 'false-failure src/payments.cjs:40']);
  check(shell(findings[0].cause.at(-1).replace('repeat', '')), 1, /1\. paid twice/);
});

test('a test that passes without its payment is a false success', () => {
  check(search('--test payAndHope --inject drop@sendTransaction:1'), 1, /1\. false success[^]*never landed/);
});

test('a truthful error is a note, unless the search is strict', () => {
  const flags = '--test pay --inject bad-gateway@getLatestBlockhash:0.1';
  check(search(flags), 0, /note: truthful error at src\/payments.cjs:8/);
  check(search(`${flags} --strict`), 1, /1\. truthful error/);
});

test('a search that checks nothing does not pass', () => {
  check(search('--test pay --product nowhere'), 2, /nothing was checked/);
  check(search('--test nobody'), 2, /no test is named `nobody`/);
});

test('a transfer, a token transfer and a program call fail on chain, and only code that ignores `err` is accused', () => {
  const run = search('--conditions failures.toml --budget 800 --jobs 2 --min-coverage 100', 'test/failures.cjs');
  check(run, 1, /1\. false success at src\/failures.cjs[^]*read the `err`[^]*1 finding and 0 notes .* 4 of 4 faults \(100%\)\n$/);
  assert.equal(run.said.match(/^false success +\d/gm).length, 3, run.said);
});

test('a seed that makes no request does not pass', (t) => {
  const cache = mkdtempSync(join(tmpdir(), 'cache-'));
  t.after(() => rmSync(cache, { recursive: true }));
  const once = `if mkdir "${cache}/hit"; then node --test --test-name-pattern=^pay$ test/payments.cjs; fi`;
  const flags = '--validators 1 --rpc-port 0 --conditions timeouts.toml';
  check(shell(`"$SUNDOG_PROGRAM" test ${flags} -- env -u _SUNDOG_ATTACH sh -c '${once}'`), 2, /seed 0 made no request/);
});
