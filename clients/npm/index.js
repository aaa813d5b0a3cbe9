// Starts `sundog localnet` for a test suite, and passes orders on to it. What each function promises is in index.d.ts.

import { execFile, spawn } from 'node:child_process';
import { closeSync, existsSync, mkdtempSync, openSync, readFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';

const KEEPER = fileURLToPath(new URL('keeper.js', import.meta.url));
const LAMPORTS_PER_SOL = 1_000_000_000;
const ASK_EVERY_MS = 50;
/** How long the localnet may take to stop when this process exits. */
const EXIT_MS = 30_000;
/** How many of the program's last lines an error quotes. */
const LAST_LINES = 20;

const run = promisify(execFile);

export class LocalnetError extends Error {
  name = 'LocalnetError';
}

export class Localnet {
  directory;
  #program;
  #timeoutMs;
  /** Removed by the keeper, last of all. */
  #temporary;
  #keeper;
  /** The file that the program prints to; it can be read until it is closed, even after it is removed. */
  #log;
  #printed = '';
  #isRunning = true;
  #ended;
  /** Stops the localnet without promises, which an exiting process does not wait for. */
  #atExit = () => {
    this.#keeper.stdin.destroy();
    const deadline = Date.now() + EXIT_MS;
    const nothing = new Int32Array(new SharedArrayBuffer(4));
    while (existsSync(this.#temporary) && Date.now() < deadline) Atomics.wait(nothing, 0, 0, ASK_EVERY_MS);
  };

  static async start(options = {}) {
    const localnet = new Localnet(await findProgram(), options);
    try {
      await localnet.#ready();
    } catch (error) {
      await localnet.stop();
      throw error;
    }
    return localnet;
  }

  constructor(program, { directory, validators, fast, faults, rpcPort = 0, flags = [], timeoutMs = 120_000 }) {
    const temporary = mkdtempSync(join(tmpdir(), 'sundog-localnet-'));
    this.#temporary = temporary;
    this.directory = directory === undefined ? join(temporary, 'localnet') : resolve(directory);
    this.#program = program;
    this.#timeoutMs = timeoutMs;
    const command = [program, 'localnet', '--dir', this.directory, '--rpc-port', String(rpcPort)];
    if (validators !== undefined) command.push('--validators', String(validators));
    if (fast) command.push('--fast');
    if (faults) command.push('--faults');
    const log = join(temporary, 'localnet.log');
    const output = openSync(log, 'a');
    this.#log = openSync(log, 'r');
    this.#keeper = spawn(process.execPath, [KEEPER, temporary, ...command, ...flags], {
      // In a session of its own, it outlives Ctrl-C for as long as it takes to stop the localnet.
      detached: true,
      stdio: ['pipe', output, output],
      // What a test runner has node load or measure is for the tests.
      env: { ...process.env, NODE_OPTIONS: '', NODE_V8_COVERAGE: '' },
    });
    closeSync(output);
    this.#ended = new Promise((ended) => {
      this.#keeper.once('exit', () => {
        this.#output();
        closeSync(this.#log);
        this.#isRunning = false;
        process.off('exit', this.#atExit);
        ended();
      });
    });
    process.once('exit', this.#atExit);
    // A suite that forgets to stop the localnet can end all the same.
    this.#keeper.unref();
    this.#keeper.stdin.unref();
    this.#keeper.stdin.on('error', () => {});
  }

  get nodes() {
    return this.#cluster().nodes.map(({ name, identity, rpc, websocket, grpc }) => ({ name, identity, rpc, websocket, grpc }));
  }

  async fund(address, lamports = LAMPORTS_PER_SOL) {
    const { nodes, network } = this.#cluster();
    const node = nodes.find(({ pid }, index) => pid && !network?.paused.includes(index));
    if (!node) throw new LocalnetError('no node is running that could fund an address; restart or resume one');
    const deadline = Date.now() + this.#timeoutMs;
    const signature = await this.#request(node.rpc, 'requestAirdrop', [String(address), Number(lamports)]);
    for (;;) {
      const [status] = (await this.#request(node.rpc, 'getSignatureStatuses', [[signature]])).value;
      if (status?.err) throw new LocalnetError(`the airdrop failed: ${JSON.stringify(status.err)}`);
      if (['confirmed', 'finalized'].includes(status?.confirmationStatus)) return signature;
      if (Date.now() > deadline) {
        throw new LocalnetError(`${node.name} did not confirm the airdrop within ${this.#timeoutMs / 1000} s`);
      }
      await sleep(ASK_EVERY_MS);
    }
  }

  async kill(node) {
    await this.order('kill', node);
  }

  async restart(node) {
    await this.order('restart', node);
  }

  async pause(node) {
    await this.order('pause', node);
  }

  async resume(node) {
    await this.order('resume', node);
  }

  async partition(...groups) {
    await this.order('partition', ...groups.map((group) => group.join(',')));
  }

  async heal() {
    await this.order('heal');
  }

  async order(verb, ...words) {
    const command = ['localnet', verb, ...words.map(String), '--dir', this.directory];
    try {
      // Logs are longer than node takes by default.
      const { stdout } = await run(this.#program, command, { maxBuffer: Infinity });
      return stdout.trimEnd();
    } catch (error) {
      throw new LocalnetError(error.stderr?.trim().replace(/^error: /, '') || error.message);
    }
  }

  async stop() {
    if (this.#isRunning) {
      this.#keeper.ref();
      this.#keeper.stdin.end();
    }
    await this.#ended;
  }

  async [Symbol.asyncDispose]() {
    await this.stop();
  }

  async #ready() {
    const deadline = Date.now() + this.#timeoutMs;
    while (!/^localnet ready/m.test(this.#output())) {
      if (!this.#isRunning) throw this.#failed('the localnet did not start');
      if (Date.now() > deadline) throw this.#failed(`the localnet was not ready within ${this.#timeoutMs / 1000} s`);
      await sleep(ASK_EVERY_MS);
    }
  }

  /** What the program has printed until now. */
  #output() {
    if (this.#isRunning) this.#printed += readFileSync(this.#log, 'utf8');
    return this.#printed;
  }

  #failed(what) {
    const last = this.#output().trimEnd().split('\n').slice(-LAST_LINES).join('\n');
    return new LocalnetError(`${what}; the program's last lines:\n${last}`);
  }

  /** What `cluster.json` says now: nodes come, go and move while the localnet runs. */
  #cluster() {
    try {
      return JSON.parse(readFileSync(join(this.directory, 'cluster.json'), 'utf8'));
    } catch {
      throw this.#failed('the localnet is not running any more');
    }
  }

  async #request(url, method, params) {
    const response = await fetch(url, {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify({ jsonrpc: '2.0', id: 1, method, params }),
      signal: AbortSignal.timeout(this.#timeoutMs),
    });
    const { result, error } = await response.json();
    if (error) throw new LocalnetError(`${method}: ${error.message}`);
    return result;
  }
}

async function findProgram() {
  const named = process.env.SUNDOG_PROGRAM || 'sundog';
  const program = named.includes('/') ? resolve(named) : named;
  try {
    await run(program, ['--version']);
  } catch (error) {
    const install = 'install it from a checkout of Sundog with `cargo install --locked --path validator`';
    const message = `the program ${named} cannot be run; ${install}, or name it in the variable SUNDOG_PROGRAM`;
    throw new LocalnetError(message, { cause: error });
  }
  return program;
}
