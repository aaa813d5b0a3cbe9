// The npm package in the default setups of Jest, Vitest and node --test, with two parallel workers each.

import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { cpSync, readFileSync, rmSync } from 'node:fs';
import { test } from 'node:test';
import { promisify } from 'node:util';

// Both runners would transform a linked package, but they load an installed one as it is.
rmSync('node_modules/sundog-localnet', { recursive: true, force: true });
cpSync('../../../clients/npm', 'node_modules/sundog-localnet', { recursive: true });

const run = (runner, ...flags) => promisify(execFile)(`node_modules/.bin/${runner}`, flags);

test('jest runs a localnet in each worker, and exits by itself', async () => {
  // Once Jest's cache knows that the tests are quick, it runs them without workers.
  const flags = ['--roots=jest', '--maxWorkers=2', '--no-cache', '--env=./jest/environment.js', '--json'];
  const { stdout, stderr } = await run('jest', ...flags);
  assert.equal(JSON.parse(stdout).numPassedTests, 2, stderr);
  assert.doesNotMatch(stderr, /did not exit/);
});

test('vitest runs a localnet in each worker, and exits by itself', async () => {
  const report = 'node_modules/.vitest-report.json';
  rmSync(report, { force: true });
  const flags = ['--dir=vitest', '--maxWorkers=2', '--reporter=json', `--outputFile=${report}`];
  const { stderr } = await run('vitest', 'run', ...flags);
  assert.equal(JSON.parse(readFileSync(report, 'utf8')).numPassedTests, 2, stderr);
  assert.doesNotMatch(stderr, /failed to exit|did not exit|close timed out/);
});

test('node --test runs a localnet in each worker, and exits by itself', async () => {
  // This variable would make the inner runner report to the outer one.
  const env = { ...process.env, NODE_TEST_CONTEXT: undefined };
  const flags = ['--test', '--test-concurrency=2', '--test-reporter=tap', 'node/first.test.mjs', 'node/second.test.mjs'];
  const { stdout } = await promisify(execFile)(process.execPath, flags, { env });
  assert.match(stdout, /^# pass 2$/m);
});
