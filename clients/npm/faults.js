// A method for each fault command of `sundog localnet`. index.d.ts documents them.

const { methodError } = require('./error.js');
const { warnUnknown } = require('./warnings.js');

/** @typedef {import('./index.js').Localnet} Api */
/** @typedef {import('./index.js').FaultOptions} FaultOptions */

/** The option that most faults share, with its flag. */
const TIMED = { duration: 'for' };
/** The options that change a node's build and settings. `settingFlags` writes a flag for each of the latter. */
const SETUP = { binary: 'binary', settings: 'set', defaults: 'defaults' };

/** Builds command lines, which a subclass runs. */
class FaultCommands {
  /** @type {Api['order']} */
  async order(command) {
    throw new TypeError(`a subclass must run ${command}`);
  }

  /** @type {Api['kill']} */
  async kill(node, options) {
    await this.#run('kill', [node], options);
  }

  /** @type {Api['stopNode']} */
  async stopNode(node, options) {
    await this.#run('stop', [node], options);
  }

  /** @type {Api['restart']} */
  async restart(node, options) {
    await this.#run('restart', [node, ...settingFlags(options)], options, { ...SETUP, voteWithoutTower: 'vote-without-tower' });
  }

  /** @type {Api['rollingRestart']} */
  async rollingRestart(options) {
    await this.#run('restart', ['--rolling', ...settingFlags(options)], options, SETUP);
  }

  /** @type {Api['activateFeature']} */
  async activateFeature(gate, options) {
    await this.#run('activate-feature', [gate], options, { wait: 'wait', travel: 'travel' });
  }

  /** @type {Api['hardFork']} */
  async hardFork(slot) {
    await this.#run('restart', [], { slot: slot ?? true }, { slot: 'hard-fork' });
  }

  /** @type {Api['pause']} */
  async pause(node, options) {
    await this.#run('pause', [node], options);
  }

  /** @type {Api['resume']} */
  async resume(node) {
    await this.#run('resume', [node]);
  }

  /** @type {Api['lose']} */
  async lose(node, what) {
    await this.#run('lose', [node, what]);
  }

  /** @param {(readonly number[] | FaultOptions)[]} groups */
  async partition(...groups) {
    const options = /** @type {FaultOptions | undefined} */ (groups.find((group) => !Array.isArray(group)));
    await this.#run('partition', groups.filter(Array.isArray), options);
  }

  /** @type {Api['link']} */
  async link(from, to, options) {
    await this.#run('link', [from, to], options, {
      oneWay: 'one-way',
      protocols: 'protocol',
      block: 'block',
      lossPercent: 'loss',
      delayMs: 'delay',
      jitterMs: 'jitter',
      duplicatePercent: 'duplicate',
      rateKbit: 'rate',
      ...TIMED,
    });
  }

  /** @type {Api['heal']} */
  async heal() {
    await this.#run('heal', []);
  }

  /** @type {Api['equivocate']} */
  async equivocate(node, options) {
    await this.#run('equivocate', [node], options, { to: 'to', ...TIMED });
  }

  /** @type {Api['spoil']} */
  async spoil(node, how, options) {
    await this.#run('spoil', [node, how], options);
  }

  /** @type {Api['skip']} */
  async skip(node, options) {
    await this.#run('skip', [node], options);
  }

  /** @type {Api['withhold']} */
  async withhold(node, what, options) {
    await this.#run('withhold', [node, what], options);
  }

  /** @type {Api['flood']} */
  async flood(kind, options) {
    await this.#run('flood', [kind], options, { from: 'from', rate: 'rate', price: 'price', ...TIMED });
  }

  /** @type {Api['congest']} */
  async congest(accounts, options) {
    await this.#run('congest', [[accounts].flat().join(',')], options, { from: 'from', price: 'price', ...TIMED });
  }

  /** @type {Api['skew']} */
  async skew(node, ms, options) {
    await this.#run('skew', [node, ms], options);
  }

  /** @type {Api['slowDisk']} */
  async slowDisk(node, ms, options) {
    await this.#run('slow-disk', [node, ms], options);
  }

  /** @type {Api['slowCpu']} */
  async slowCpu(node, factor, options) {
    await this.#run('slow-cpu', [node, factor], options);
  }

  /** @type {Api['fullDisk']} */
  async fullDisk(node, options) {
    await this.#run('full-disk', [node], options);
  }

  /** @type {Api['corrupt']} */
  async corrupt(node, options) {
    await this.#run('corrupt', [node], options);
  }

  /** @type {Api['foreign']} */
  async foreign(node, options) {
    await this.#run('foreign', [node], options);
  }

  /** @type {Api['lag']} */
  async lag(node, slots, options) {
    await this.#run('lag', [node, slots], options);
  }

  /** @type {Api['hangUp']} */
  async hangUp(node, options) {
    await this.#run('hang-up', [node], options);
  }

  /** @type {Api['truncate']} */
  async truncate(node, percent, options) {
    await this.#run('truncate', [node, percent], options);
  }

  /** @type {Api['diverge']} */
  async diverge(node, options) {
    await this.#run('diverge', [node], options);
  }

  /** @type {Api['forge']} */
  async forge(node, options) {
    await this.#run('forge', [node], options);
  }

  /** @type {Api['downgrade']} */
  async downgrade(node, options) {
    await this.#run('downgrade', [node], options);
  }

  /**
   * @param {string} command
   * @param {unknown[]} positionals
   * @param {object} options
   * @param {Record<string, string>} flagNames The flag of each option that the command has.
   */
  async #run(command, positionals, options = {}, flagNames = TIMED) {
    warnUnknown(options, Object.keys(flagNames));
    const words = positionals.filter((word) => word !== undefined).map(String);
    try {
      await this.order(command, ...words, ...toFlags({ ...options, settings: undefined }, flagNames));
    } catch (error) {
      const names = new Map(Object.entries(flagNames).map(([name, flag]) => [`--${flag}`, name]));
      throw methodError(/** @type {Error} */ (error), names);
    }
  }
}

/**
 * Leaves out what is unset, so that the defaults are the binary's. A list becomes comma-separated.
 * @param {object} options
 * @param {Record<string, string>} flagNames The flag of each option.
 * @returns {string[]}
 */
function toFlags(options, flagNames) {
  const flags = [];
  for (const [name, flag] of Object.entries(flagNames)) {
    const value = Reflect.get(options, name);
    if (value === true) flags.push(`--${flag}`);
    else if (value !== undefined && value !== false) flags.push(`--${flag}=${value}`);
  }
  return flags;
}

/** @param {import('./index.js').NodeSetup | undefined} setup */
function settingFlags(setup) {
  return Object.entries(setup?.settings ?? {}).map(([key, value]) => `--set=${key}=${value}`);
}

module.exports = { FaultCommands, settingFlags, toFlags };
