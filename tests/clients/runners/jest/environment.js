// Jest's default environment, which also fails a test file that leaves anything for its worker to wait for.
//
// Jest's own warning is no proof. It appears when a worker takes over 500 ms to exit, as even an empty one can on a busy
// machine. `--detectOpenHandles` misses a timer that a package starts after an `await`.

const assert = require('node:assert/strict');
const { setImmediate: nextTurn } = require('node:timers/promises');
const { TestEnvironment } = require('jest-environment-node');

async function activeResources() {
  // A handle stays listed until the end of the turn in which it closes.
  await nextTurn();
  await nextTurn();
  return process.getActiveResourcesInfo().sort();
}

module.exports = class extends TestEnvironment {
  #before;

  async setup() {
    await super.setup();
    this.#before = await activeResources();
  }

  async teardown() {
    await super.teardown();
    assert.deepEqual(await activeResources(), this.#before);
  }
};
