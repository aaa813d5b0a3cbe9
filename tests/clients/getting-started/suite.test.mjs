// Follows docs/first-app.md, where app developers get started, in an empty directory and with the npm package that
// deploy/release builds. The suite `tutorials` follows docs/getting-started.md.
//
// It departs from the page in three ways. The localnet takes free ports. web3.js comes from the lock file of the web3js
// suite, not from the registry. The `solana` commands are left out, because no registry has a build of that CLI.

import assert from 'node:assert/strict';
import { execFileSync, spawnSync } from 'node:child_process';
import { copyFileSync, existsSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { after, before, test } from 'node:test';

const ROOT = resolve(import.meta.dirname, '../../..');
const PAGE = readFileSync(join(ROOT, 'docs/first-app.md'), 'utf8');
const LIBRARIES = join(ROOT, 'tests/clients/web3js/node_modules');
const USUAL_RPC = 'http://127.0.0.1:8899';

const scratch = mkdtempSync(join(tmpdir(), 'sundog-getting-started-'));
const project = join(scratch, 'project');
const cluster = () => JSON.parse(readFileSync(join(project, 'localnet/cluster.json'), 'utf8'));
/** The variables of the reader's shell. Its PATH has neither cargo nor sundog. */
let env = { CHECKOUT: ROOT, HOME: scratch, PATH: join(scratch, 'bin'), npm_config_offline: 'true', npm_config_audit: 'false' };

before(() => {
  for (const directory of [project, env.PATH]) mkdirSync(directory);
  for (const tool of ['cp', 'node', 'npm', 'sh']) {
    symlinkSync(execFileSync('sh', ['-c', `command -v ${tool}`], { encoding: 'utf8' }).trim(), join(env.PATH, tool));
  }
  const packages = process.env.SUNDOG_RELEASE ?? join(scratch, 'dist');
  if (!process.env.SUNDOG_RELEASE) {
    execFileSync(join(ROOT, 'deploy/release'), ['--binary', process.env.SUNDOG_PROGRAM, '--out', packages, '--only', 'npm']);
  }
  const name = readdirSync(packages).find((file) => file.endsWith('.tgz'));
  copyFileSync(join(packages, name), join(project, name));
});

after(() => {
  spawnSync(process.env.SUNDOG_PROGRAM, ['localnet', 'stop', '--dir', join(project, 'localnet')]);
  rmSync(scratch, { recursive: true, maxRetries: 20 });
});

/** Runs one line of the page, keeps the variables that it sets, and returns its output. */
function run(line) {
  if (line.startsWith('solana ')) return '';
  const library = /^npm install (@solana\/web3\.js)@(\d+)$/.exec(line);
  if (library) {
    const { version } = JSON.parse(readFileSync(join(LIBRARIES, library[1], 'package.json'), 'utf8'));
    assert.equal(version.split('.')[0], library[2]);
    symlinkSync(LIBRARIES, join(scratch, 'node_modules'));
    return '';
  }
  const command = line.replace('localnet start', 'localnet start --rpc-port 0');
  const variables = join(scratch, 'variables.json');
  const script = `set -ae\n${command}\nnode -p 'JSON.stringify(process.env)' >"$1"`;
  const done = spawnSync('/bin/sh', ['-c', script, 'sh', variables], { cwd: project, env, encoding: 'utf8' });
  assert.equal(done.status, 0, `${line}\n${done.stdout}${done.stderr}`);
  env = JSON.parse(readFileSync(variables, 'utf8'));
  return done.stdout;
}

const sections = PAGE.split(/^## /m).slice(1);

/** Follows the next section of the page, which must have this heading. Returns the output of each command. */
function follow(heading) {
  const section = sections.shift();
  assert.equal(section.split('\n')[0], heading);
  const outputs = [];
  for (const [, language, code] of section.matchAll(/^```(\w+)\n(.*?)^```/gms)) {
    if (language === 'js') {
      const [, file] = /Save this as `(.+?)`/.exec(section);
      writeFileSync(join(project, file), code.replaceAll(USUAL_RPC, cluster().nodes[0].rpc));
    } else if (language === 'text') {
      assert.ok(outputs.at(-1).includes(code), `${code}is not in\n${outputs.at(-1)}`);
    } else {
      outputs.push(...code.trim().split('\n').map(run));
    }
  }
  return outputs;
}

async function rpc(method, ...params) {
  const body = JSON.stringify({ jsonrpc: '2.0', id: 1, method, params });
  const response = await fetch(cluster().nodes[0].rpc, { method: 'POST', headers: { 'content-type': 'application/json' }, body });
  return (await response.json()).result;
}

test('the page leads to a deployed program, and to a failed transaction that is traced to its line', async () => {
  follow('Install');
  const [started] = follow('Start');
  const { nodes, page, genesis_hash: genesisHash } = cluster();
  for (const url of [nodes[0].rpc, nodes[0].websocket, nodes[0].grpc, page, `customUrl=${nodes[0].rpc}`]) {
    assert.ok(url && started.includes(url), `${url} is not in\n${started}`);
  }

  const [wallet] = follow('Fund a wallet');
  assert.equal((await rpc('getBalance', wallet.trim(), { commitment: 'confirmed' })).value, 10e9);

  follow('Deploy a program');
  const { value: program } = await rpc('getAccountInfo', env.PROGRAM, { commitment: 'confirmed', encoding: 'base64' });
  assert.deepEqual([program.executable, program.owner], [true, 'BPFLoaderUpgradeab1e11111111111111111111111']);

  const [succeeded] = follow('Send a transaction');
  const { value: statuses } = await rpc('getSignatureStatuses', [succeeded.trim(), env.FAILED]);
  assert.deepEqual(statuses.map(({ err }) => err), [null, { InstructionError: [0, 'InvalidInstructionData'] }]);

  const [explained, link] = follow('Find out why it failed');
  assert.match(explained, /Invalid UTF-8/);
  const response = await fetch(new URL(`watch/transaction/${env.FAILED}`, link));
  assert.match(await response.text(), /Invalid UTF-8/);

  follow('Trace a failure to its line');

  const [stopped] = follow('Stop and reset');
  assert.match(stopped, /the ledger is kept in localnet;.*--reset/);
  assert.ok(!existsSync(join(project, 'localnet/cluster.json')));
  run('sundog localnet start');
  assert.notEqual(cluster().genesis_hash, genesisHash);
  assert.deepEqual(sections, [], 'these sections were not followed');
});
