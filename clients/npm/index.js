// Starts `sundog localnet` for a test suite and controls it. index.d.ts documents the API.
//
// The package is CommonJS, because Jest's default setup cannot load ES modules. Node lets them import it by name.

const { spawn } = require('node:child_process');
const { closeSync, existsSync, mkdtempSync, openSync, readFileSync, rmSync } = require('node:fs');
const { writeFile } = require('node:fs/promises');
const { tmpdir } = require('node:os');
const { join, resolve } = require('node:path');
const { setTimeout: sleep } = require('node:timers/promises');
const { LocalnetError, codedError, commandError } = require('./error.js');
const { Events, Tail } = require('./events.js');
const { FaultCommands, settingFlags, toFlags } = require('./faults.js');
const { parse, stringify } = require('./json.js');
const { startFlags } = require('./options.js');
const { post } = require('./post.js');
const { findProgram, run } = require('./program.js');
const { base58, hex, integer } = require('./values.js');
const { warn, warnUnknown } = require('./warnings.js');
const { worded } = require('./wording.js');

/** @typedef {import('./index.js').Localnet} Api */
/** @typedef {import('./index.js').LocalnetNode} LocalnetNode */
/** @typedef {import('./index.js').LocalnetOptions} LocalnetOptions */

const KEEPER = join(__dirname, 'keeper.js');
const LAMPORTS_PER_SOL = 1_000_000_000;
const ADDRESS = /^[1-9A-HJ-NP-Za-km-z]{32,44}$/;
const METHOD_NOT_FOUND = -32601;
const ASK_EVERY_MS = 50;
/** How long the localnet may take to stop when this process exits. */
const EXIT_MS = 30_000;
/** How many of the program's last lines an error quotes. */
const LAST_LINES = 20;
const NOT_RUNNING = 'the localnet is not running any more';
const SNAPSHOT_OPTIONS = [
  'file',
  'includeProgramAccounts',
  'includeAccounts',
  'excludeAccounts',
  'excludeSysvars',
  'excludeFeatureGates',
];

class Localnet extends FaultCommands {
  directory;
  #program;
  #timeoutMs;
  #flags;
  /** Removed by the keeper, last of all. */
  #temporary;
  #keeper;
  /** The keeper stops the localnet when this closes. */
  #pipe;
  #log;
  #events;
  #isRunning = true;
  /** @type {Promise<void>} */
  #ended;
  /** Stops the localnet without promises, which an exiting process does not wait for. */
  #atExit = () => {
    this.#pipe.destroy();
    const deadline = Date.now() + EXIT_MS;
    const nothing = new Int32Array(new SharedArrayBuffer(4));
    while (existsSync(this.#temporary) && Date.now() < deadline) Atomics.wait(nothing, 0, 0, ASK_EVERY_MS);
  };

  /** @param {LocalnetOptions} options */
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

  /**
   * @param {string} program
   * @param {LocalnetOptions} options
   */
  constructor(program, options) {
    super();
    const { directory, timeoutMs = 120_000 } = options;
    const temporary = mkdtempSync(join(tmpdir(), 'sundog-localnet-'));
    this.#temporary = temporary;
    this.directory = directory === undefined ? join(temporary, 'localnet') : resolve(directory);
    this.#program = program;
    this.#timeoutMs = timeoutMs;
    this.#flags = options.flags ?? [];
    // A fork's URL can hold an API key, and every user of the machine can read a command line.
    const hidesFork = typeof options.fork === 'string' && !options.fork.startsWith('env:');
    const fork = hidesFork ? 'env:SUNDOG_FORK_URL' : options.fork;
    const secrets = hidesFork ? { SUNDOG_FORK_URL: options.fork } : {};
    const command = [program, 'localnet', '--dir', this.directory];
    try {
      command.push(...startFlags({ ...options, fork }, temporary));
    } catch (error) {
      rmSync(temporary, { recursive: true });
      throw error;
    }
    this.#log = new Tail(join(temporary, 'localnet.log'));
    this.#events = new Events(join(temporary, 'events.jsonl'));
    const output = openSync(this.#log.path, 'a');
    this.#keeper = spawn(process.execPath, [KEEPER, temporary, ...command], {
      // In a session of its own, it outlives Ctrl-C for as long as it takes to stop the localnet.
      detached: true,
      stdio: ['pipe', output, output],
      // What a test runner has node load or measure is for the tests.
      env: { ...process.env, ...secrets, SUNDOG_EVENTS: this.#events.path, NODE_OPTIONS: '', NODE_V8_COVERAGE: '' },
    });
    closeSync(output);
    this.#pipe = /** @type {import('node:net').Socket} */ (this.#keeper.stdin);
    this.#ended = new Promise((ended) => {
      this.#keeper.once('exit', () => {
        this.#log.close();
        this.#events.close();
        this.#isRunning = false;
        process.off('exit', this.#atExit);
        ended();
      });
    });
    process.once('exit', this.#atExit);
    // A suite that forgets to stop the localnet can end all the same.
    this.#keeper.unref();
    this.#pipe.unref();
    this.#pipe.on('error', () => {});
  }

  get nodes() {
    return this.#cluster().nodes.map(({ name, identity, rpc, websocket, grpc }) => ({ name, identity, rpc, websocket, grpc }));
  }

  get rpcUrl() {
    return (this.#cluster().gateway ?? this.nodes[0]).rpc;
  }

  get wsUrl() {
    return (this.#cluster().gateway ?? this.nodes[0]).websocket;
  }

  get dashboardUrl() {
    return this.#cluster().page;
  }

  /** @type {Api['status']} */
  async status() {
    /** @type {(import('./index.js').NodeStatus & { cluster: any })[]} */
    const report = JSON.parse(await this.order('status', '--json', '--measure=1'));
    if (!report[0].cluster) throw new LocalnetError('the localnet has no diagnosis yet; try again in a moment');
    const { state, causes, fix } = report[0].cluster;
    const nodes = report.map(({ name, health, processed, confirmed, finalized }) => ({
      name,
      health,
      processed,
      confirmed,
      finalized,
    }));
    return { state, causes, fix, nodes };
  }

  /** @type {Api['explain']} */
  async explain(signature, options = {}) {
    warnUnknown(options, ['idls']);
    const idls = (options.idls ?? []).map((file) => `--idl=${file}`);
    return this.#command(['explain', ...(signature === undefined ? [] : [signature]), ...idls]);
  }

  /** @type {Api['add']} */
  async add(options = {}) {
    warnUnknown(options, ['binary', 'settings']);
    const index = this.nodes.length;
    await this.order('add', ...toFlags(options, { binary: 'binary' }), ...settingFlags(options));
    return this.nodes[index];
  }

  /** @type {Api['client']} */
  async client(name, options = {}) {
    warnUnknown(options, ['region']);
    await this.order('client', name, ...toFlags(options, { region: 'region' }));
    /** @type {{ name: string, nodes: Awaited<ReturnType<Api['client']>> }[]} */
    const clients = /** @type {any} */ (this.#cluster()).clients;
    return clients.find((client) => client.name === name.trim().toLowerCase())?.nodes ?? [];
  }

  /** @type {Api['fund']} */
  async fund(address, lamports = LAMPORTS_PER_SOL) {
    if (!ADDRESS.test(base58(address) ?? '')) {
      throw new LocalnetError(`cannot fund "${address}", which is not an address; pass base58 text or a PublicKey`);
    }
    const node = this.#runningNode('fund an address');
    const deadline = Date.now() + this.#timeoutMs;
    const amount = typeof lamports === 'bigint' ? lamports : Number(lamports);
    const signature = await this.#request(node.rpc, 'requestAirdrop', [base58(address), amount]);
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

  /** @type {Api['setAccount']} */
  async setAccount(address, fields) {
    warnUnknown(fields, ['lamports', 'data', 'owner', 'executable', 'rentEpoch']);
    const { lamports, data, owner, executable, rentEpoch } = fields;
    await this.#cheat('setAccount', base58(address), {
      lamports: integer('lamports', lamports),
      data: data === undefined ? undefined : hex('data', data),
      owner: base58(owner),
      executable,
      rentEpoch: integer('rentEpoch', rentEpoch),
    });
  }

  /** @type {Api['setTokenAccount']} */
  async setTokenAccount(owner, mint, fields = {}) {
    warnUnknown(fields, ['amount', 'state', 'delegate', 'delegatedAmount', 'closeAuthority', 'tokenProgram']);
    const { amount, state, delegate, delegatedAmount, closeAuthority, tokenProgram } = fields;
    const update = {
      amount: integer('amount', amount),
      state,
      delegate: base58(delegate),
      delegatedAmount: integer('delegatedAmount', delegatedAmount),
      closeAuthority: base58(closeAuthority),
    };
    await this.#cheat('setTokenAccount', base58(owner), base58(mint), update, base58(tokenProgram));
  }

  /** @type {Api['resetAccount']} */
  async resetAccount(address, options = {}) {
    warnUnknown(options, ['includeOwnedAccounts']);
    const { includeOwnedAccounts } = options;
    await this.#cheat('resetAccount', base58(address), { includeOwnedAccounts });
  }

  /** @type {Api['writeProgram']} */
  async writeProgram(program, code, options = {}) {
    warnUnknown(options, ['offset', 'authority']);
    const { offset = 0, authority } = options;
    await this.#cheat('writeProgram', base58(program), hex('code', code), integer('offset', offset), base58(authority));
  }

  /** @type {Api['setProgramAuthority']} */
  async setProgramAuthority(program, authority) {
    await this.#cheat('setProgramAuthority', base58(program), base58(authority ?? undefined));
  }

  /** @type {Api['timeTravel']} */
  async timeTravel(target) {
    warnUnknown(target, ['timestampMs', 'slot', 'epoch']);
    const { timestampMs, slot, epoch } = target;
    return this.#cheat('timeTravel', {
      absoluteTimestamp: integer('timestampMs', timestampMs),
      absoluteSlot: integer('slot', slot),
      absoluteEpoch: integer('epoch', epoch),
    });
  }

  /** @type {Api['pauseClock']} */
  async pauseClock() {
    return this.#cheat('pauseClock');
  }

  /** @type {Api['resumeClock']} */
  async resumeClock() {
    return this.#cheat('resumeClock');
  }

  /** @type {Api['exportSnapshot']} */
  async exportSnapshot(options = {}) {
    warnUnknown(options, SNAPSHOT_OPTIONS);
    const { file, includeAccounts, excludeAccounts, ...switches } = options;
    const filter = { ...switches, includeAccounts: includeAccounts?.map(base58), excludeAccounts: excludeAccounts?.map(base58) };
    const { value } = await this.#cheat('exportSnapshot', { scope: 'network', filter });
    if (file !== undefined) await writeFile(file, stringify(value));
    const accounts = Object.entries(value).map(([address, { lamports, data, owner, executable, rentEpoch }]) => [
      address,
      { lamports: BigInt(lamports), data: Buffer.from(data, 'base64'), owner, executable, rentEpoch: BigInt(rentEpoch) },
    ]);
    return Object.fromEntries(accounts);
  }

  /** @type {Api['save']} */
  async save(name) {
    await this.order('save', name);
  }

  /** @type {Api['restore']} */
  async restore(name) {
    await this.order('restore', name);
  }

  /** @type {Api['order']} */
  async order(verb, ...words) {
    return this.#command(['localnet', verb, ...words.map(String)]);
  }

  /** @param {string[]} words */
  async #command(words) {
    const command = [...words, '--dir', this.directory];
    const temporary = mkdtempSync(join(tmpdir(), 'sundog-command-'));
    const events = new Events(join(temporary, 'events.jsonl'));
    const env = { ...process.env, SUNDOG_EVENTS: events.path };
    try {
      // Logs are longer than node takes by default.
      const { stdout } = await run(this.#program, command, { env, maxBuffer: Infinity });
      return stdout.trimEnd();
    } catch (error) {
      const [problem] = events.problems('error');
      if (problem) throw commandError(problem, words);
      const { stderr, message } = /** @type {Error & { stderr?: string }} */ (error);
      throw new LocalnetError(stderr?.trim() || message);
    } finally {
      events.close();
      rmSync(temporary, { recursive: true });
    }
  }

  async stop() {
    if (this.#isRunning) {
      this.#keeper.ref();
      this.#pipe.end();
    }
    await this.#ended;
  }

  async [Symbol.asyncDispose]() {
    await this.stop();
  }

  async #ready() {
    const deadline = Date.now() + this.#timeoutMs;
    while (!this.#events.has('ready')) {
      if (!this.#isRunning) throw this.#failed('the localnet did not start');
      if (Date.now() > deadline) throw this.#failed(`the localnet was not ready within ${this.#timeoutMs / 1000} s`);
      await sleep(ASK_EVERY_MS);
    }
    for (const problem of this.#events.problems('warning')) warn(worded(problem, this.#flags));
  }

  /** @param {string} what */
  #failed(what) {
    const [problem] = this.#events.problems('error');
    const cause = problem ? worded(problem, this.#flags) : undefined;
    // The lines before the error can say why a node exited.
    const output = cause ? this.#log.text().split(problem.message)[0] + cause.message : this.#log.text();
    const last = output.trimEnd().split('\n').slice(-LAST_LINES).join('\n');
    return codedError({ ...cause, message: `${what}; the program's last lines:\n${last}` });
  }

  /**
   * What `cluster.json` says now: nodes come, go and move while the localnet runs.
   * @returns {{
   *   nodes: (LocalnetNode & { pid: number | null })[],
   *   page: string,
   *   network?: { paused: number[] },
   *   gateway?: { rpc: string, websocket: string },
   * }}
   */
  #cluster() {
    this.#requireRunning();
    try {
      return JSON.parse(readFileSync(join(this.directory, 'cluster.json'), 'utf8'));
    } catch {
      throw this.#failed(NOT_RUNNING);
    }
  }

  /** A localnet that was killed leaves `cluster.json` behind, and another one may have its ports by now. */
  #requireRunning() {
    // The keeper removes this directory before it exits, which shows even while the event loop is busy.
    if (!this.#isRunning || !existsSync(this.#temporary)) throw this.#failed(NOT_RUNNING);
  }

  /** @param {string} purpose */
  #runningNode(purpose) {
    const { nodes, network, gateway } = this.#cluster();
    const node = nodes.find(({ pid }, index) => pid && !network?.paused.includes(index));
    if (!node) throw new LocalnetError(`no node is running that could ${purpose}; restart or resume one`);
    // The gateway responds once its lagging nodes have the change too, so it needs a cluster without faults.
    return gateway && !network && nodes.every(({ pid }) => pid) ? { ...node, rpc: gateway.rpc } : node;
  }

  /**
   * @param {string} name
   * @param {unknown[]} params Only the last may be undefined, which leaves it out.
   */
  #cheat(name, ...params) {
    if (params.at(-1) === undefined) params.pop();
    return this.#request(this.#runningNode('apply a cheatcode').rpc, `surfnet_${name}`, params);
  }

  /**
   * @param {string} url
   * @param {string} method
   * @param {unknown[]} params
   */
  async #request(url, method, params) {
    this.#requireRunning();
    const body = stringify({ jsonrpc: '2.0', id: 1, method, params });
    const { status, statusText, text } = await post(url, body, this.#timeoutMs);
    if (status !== 200) throw new LocalnetError(`${method}: HTTP ${status} ${text.trim() || statusText}`);
    const { result, error } = parse(text);
    if (!error) return result;
    if (error.code === METHOD_NOT_FOUND && method.startsWith('surfnet_')) {
      const remedy = 'cheatcodes: true, reset: true';
      const message = `${method}: Method not found: cheatcodes need a chain created with \`${remedy}\``;
      throw codedError({ code: 'cheatcodes-off', message, remedy });
    }
    // Time travel reports "Internal error", with the cause in `data`.
    const cause = typeof error.data === 'string' ? `: ${error.data}` : '';
    throw new LocalnetError(`${method}: ${error.message}${cause}`);
  }
}

module.exports = { Localnet, LocalnetError };
