// Reads the JSON events that the binary appends to the file in SUNDOG_EVENTS.

const { closeSync, openSync, readFileSync } = require('node:fs');

/** @typedef {{ flag?: string, command?: string[] }} Argument */
/** @typedef {{ code: string, message: string, remedy: Argument | null, parts: (Argument & { text: string })[] }} Problem */

/** A file that the binary appends to. Its content outlives the file. */
class Tail {
  /** @type {number | undefined} */
  #file;
  #bytes = Buffer.alloc(0);

  /** @param {string} path */
  constructor(path) {
    this.path = path;
    this.#file = openSync(path, 'w+');
  }

  text() {
    if (this.#file !== undefined) this.#bytes = Buffer.concat([this.#bytes, readFileSync(this.#file)]);
    return this.#bytes.toString();
  }

  close() {
    this.text();
    if (this.#file !== undefined) closeSync(this.#file);
    this.#file = undefined;
  }
}

class Events extends Tail {
  /** @param {'starting' | 'ready'} kind */
  has(kind) {
    return this.#all().some(({ event }) => event === kind);
  }

  /**
   * @param {'warning' | 'error'} kind
   * @returns {Problem[]}
   */
  problems(kind) {
    return this.#all().filter(({ event }) => event === kind);
  }

  #all() {
    // What follows the last line break is still being written.
    const lines = this.text().split('\n').slice(0, -1);
    return lines.map((line) => JSON.parse(line));
  }
}

module.exports = { Events, Tail };
