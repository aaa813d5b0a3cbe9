// A method for each fault command of `sundog localnet`. index.d.ts documents them.

/** @typedef {import('./index.js').Localnet} Api */
/** @typedef {import('./index.js').FaultOptions} FaultOptions */

/** Builds command lines, which a subclass runs. */
export class FaultCommands {
  /** @type {Api['order']} */
  async order(command) {
    throw new TypeError(`a subclass must run ${command}`);
  }

  /** @type {Api['kill']} */
  async kill(node, { duration } = {}) {
    await this.#run('kill', [node], { for: duration });
  }

  /** @type {Api['stopNode']} */
  async stopNode(node, { duration } = {}) {
    await this.#run('stop', [node], { for: duration });
  }

  /** @type {Api['restart']} */
  async restart(node, { voteWithoutTower } = {}) {
    await this.#run('restart', [node], { 'vote-without-tower': voteWithoutTower });
  }

  /** @type {Api['hardFork']} */
  async hardFork(slot) {
    await this.#run('restart', [], { 'hard-fork': slot ?? true });
  }

  /** @type {Api['pause']} */
  async pause(node, { duration } = {}) {
    await this.#run('pause', [node], { for: duration });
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
    await this.#run('partition', groups.filter(Array.isArray), { for: options?.duration });
  }

  /** @type {Api['link']} */
  async link(from, to, options = {}) {
    await this.#run('link', [from, to], {
      'one-way': options.oneWay,
      protocol: options.protocols,
      block: options.block,
      loss: options.lossPercent,
      delay: options.delayMs,
      jitter: options.jitterMs,
      duplicate: options.duplicatePercent,
      rate: options.rateKbit,
      for: options.duration,
    });
  }

  /** @type {Api['heal']} */
  async heal() {
    await this.#run('heal', []);
  }

  /** @type {Api['equivocate']} */
  async equivocate(node, { to, duration } = {}) {
    await this.#run('equivocate', [node], { to, for: duration });
  }

  /** @type {Api['spoil']} */
  async spoil(node, how, { duration } = {}) {
    await this.#run('spoil', [node, how], { for: duration });
  }

  /** @type {Api['skip']} */
  async skip(node, { duration } = {}) {
    await this.#run('skip', [node], { for: duration });
  }

  /** @type {Api['withhold']} */
  async withhold(node, what, { duration } = {}) {
    await this.#run('withhold', [node, what], { for: duration });
  }

  /** @type {Api['flood']} */
  async flood(kind, { from, rate, price, duration } = {}) {
    await this.#run('flood', [kind], { from, rate, price, for: duration });
  }

  /** @type {Api['skew']} */
  async skew(node, ms, { duration } = {}) {
    await this.#run('skew', [node, ms], { for: duration });
  }

  /** @type {Api['slowDisk']} */
  async slowDisk(node, ms, { duration } = {}) {
    await this.#run('slow-disk', [node, ms], { for: duration });
  }

  /** @type {Api['fullDisk']} */
  async fullDisk(node, { duration } = {}) {
    await this.#run('full-disk', [node], { for: duration });
  }

  /** @type {Api['corrupt']} */
  async corrupt(node, { duration } = {}) {
    await this.#run('corrupt', [node], { for: duration });
  }

  /** @type {Api['foreign']} */
  async foreign(node, { duration } = {}) {
    await this.#run('foreign', [node], { for: duration });
  }

  /** @type {Api['lag']} */
  async lag(node, slots, { duration } = {}) {
    await this.#run('lag', [node, slots], { for: duration });
  }

  /** @type {Api['hangUp']} */
  async hangUp(node, { duration } = {}) {
    await this.#run('hang-up', [node], { for: duration });
  }

  /** @type {Api['truncate']} */
  async truncate(node, percent, { duration } = {}) {
    await this.#run('truncate', [node, percent], { for: duration });
  }

  /** @type {Api['diverge']} */
  async diverge(node, { duration } = {}) {
    await this.#run('diverge', [node], { for: duration });
  }

  /** @type {Api['forge']} */
  async forge(node, { duration } = {}) {
    await this.#run('forge', [node], { for: duration });
  }

  /** @type {Api['downgrade']} */
  async downgrade(node, { duration } = {}) {
    await this.#run('downgrade', [node], { for: duration });
  }

  /**
   * @param {string} command
   * @param {unknown[]} positionals
   * @param {Record<string, unknown>} options
   */
  #run(command, positionals, options = {}) {
    return this.order(command, ...positionals.filter((word) => word !== undefined).map(String), ...toFlags(options));
  }
}

/**
 * Leaves out what is unset, so that the defaults are the binary's. A list becomes comma-separated.
 * @param {Record<string, unknown>} options
 * @returns {string[]}
 */
export function toFlags(options) {
  return Object.entries(options)
    .filter(([, value]) => value !== undefined && value !== false)
    .map(([name, value]) => (value === true ? `--${name}` : `--${name}=${value}`));
}
