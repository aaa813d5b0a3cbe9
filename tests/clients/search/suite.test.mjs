// `sundog test` on the suite in project/, from the calm run to the exit code.

import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { copyFileSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, extname, join } from 'node:path';
import { beforeEach, test } from 'node:test';
import { setImmediate } from 'node:timers/promises';

// The tests block the event loop, which would hold back all their results until the end, and look like a hang.
beforeEach(() => setImmediate());

function shell(line, cwd = join(import.meta.dirname, 'project')) {
  const NODE_PATH = join(import.meta.dirname, '../web3js/node_modules');
  const env = { ...process.env, NODE_PATH, PATH: `${dirname(process.env.SUNDOG_PYTHON)}:${process.env.PATH}` };
  const { status, stdout } = spawnSync('sh', ['-c', `${line} 2>&1`], { cwd, env });
  return { status, said: String(stdout) };
}

const search = (flags, file = 'test/payments.cjs') => shell(`"$SUNDOG_PROGRAM" test --validators 1 --rpc-port 0 ${flags} -- node --test ${file}`);

function check({ status, said }, code, pattern) {
  assert.equal(status, code, said);
  assert.match(said, pattern);
}

test('two shards set a broken test aside, find both bugs, print a command that repeats each, and accept them', (t) => {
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

  const accepted = `--accepted '${join(reports, 'accepted.toml')}'`;
  // The broken test is no finding, so it still fails the merge.
  check(shell(`"$SUNDOG_PROGRAM" merge '${reports}' --accept ${accepted}`), 1, /added 2 findings[^]*calm 1\/2 FAILED[^]*\n0 findings/);
  check(search(`--conditions timeouts.toml --budget 800 --test payAndSignAgain ${accepted}`), 0, /accepted: paid twice/);
});

test('a budget that is over before the first fault changes no exit code', () => {
  check(search('--conditions timeouts.toml --budget 1 --test payAndSignAgain'), 1, /1\. paid twice/);
  check(search('--conditions timeouts.toml --budget 1 --test pay'), 0, /tried 1 of 1 fault/);
});

test('--accept records only what it has repeated and fails until its plan is finished, and then the code passes', (t) => {
  const directory = mkdtempSync(join(tmpdir(), 'accepted-'));
  t.after(() => rmSync(directory, { recursive: true }));
  const file = join(directory, 'accepted.toml');
  const flags = `--conditions unanswered.toml --test payOrGiveUp --accepted '${file}'`;

  check(search(`${flags} --accept --budget 1`), 2, /--accept is incomplete.* 1 run left/);
  assert.deepEqual(readFileSync(file, 'utf8').match(/^faults = .*/gm), ['faults = ["gateway-timeout"]']);
  check(search(`${flags} --accept`), 0, /^false failure +\S+ s {2}lost-response[^]*tried 2 of 2 faults/m);
  check(search(`${flags} --budget 800`), 0, /0 findings and 0 notes .* tried 2 of 2 faults/);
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

test("mainnet's rent is named: a product that hard-codes the old one is accused, and a test that pins it is not", () => {
  const run = search('--conditions timeouts.toml --budget 800 --jobs 2', 'test/deposits.cjs');
  check(run, 1, /note: test failed at test\/deposits.cjs > pins the rent \(mainnet-rent\)/);
  assert.match(run.said, /failed on valid data at src\/deposits.cjs:14\n {2}faults {3}mainnet-rent/);
  assert.match(run.said, /up to 2 copies of the suite will run at once/);
});

const NODE_MOCKS = ['mocks.test.mjs', "import { test } from 'node:test';\ntest('mocked', () => {});\n", 'node --test'];
const PYTHON_MOCKS = ['test_mocks.py', 'def test_mocked(): pass\n', 'python -m pytest'];
const FIRST_TESTS = [
  ['@solana/web3.js', 'web3js.mjs', "import { pay } from './product.mjs';", NODE_MOCKS],
  ['@solana/kit', 'kit.mjs', "import { pay } from './product.mjs';", NODE_MOCKS],
  ['solana-py', 'python.py', 'from product import pay', PYTHON_MOCKS],
];

for (const [library, product, importLine, [mocksFile, mocks, usualCommand]] of FIRST_TESTS) {
  test(`a project with only mocks is shown a first test for ${library}, which finds a bug once it calls the product`, (t) => {
    const project = mkdtempSync(join(tmpdir(), 'mocks-'));
    t.after(() => rmSync(project, { recursive: true }));
    writeFileSync(join(project, mocksFile), mocks);
    copyFileSync(join(import.meta.dirname, 'first', product), join(project, `product${extname(product)}`));
    if (product.endsWith('.mjs')) {
      const client = join(import.meta.dirname, '..', product.replace('.mjs', ''));
      for (const name of ['package.json', 'node_modules']) symlinkSync(join(client, name), join(project, name));
    }
    const sundog = (rest) => shell(`"$SUNDOG_PROGRAM" test --validators 1 --rpc-port 0 ${rest}`, project);

    const told = sundog(`-- ${usualCommand}`);
    check(told, 2, /the tests sent no request to the cluster/);
    const [, named, file, source, command] = /uses (\S+)\. Save it as (\S+), .*\n\n([^]*)\nThen run: sundog test (.*)/.exec(told.said);
    assert.equal(named, library);

    writeFileSync(join(project, file), `${importLine}\n${source.replace(/(\/\/|#) (await pay)/, '$2')}`);
    const timeouts = join(import.meta.dirname, 'project/timeouts.toml');
    check(sundog(`--conditions '${timeouts}' --budget 800 --jobs 1 ${command}`), 1, /1\. false failure at product\./);
    // The usual command has no cluster, so it must not pick the new file up.
    check(shell(`env -u NODE_TEST_CONTEXT ${usualCommand}`, project), 0, /pass 1\n|1 passed/);
  });
}
