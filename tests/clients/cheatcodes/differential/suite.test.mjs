// Runs seeded sequences of transactions, cheats, reads and subscriptions on Surfpool and on `sundog surfpool start`, and
// shrinks a sequence on which they differ. `.ci/full surfpool` installs Surfpool and runs this.
//
//     SUNDOG_PROGRAM   the sundog binary
//     SURFPOOL_DIR     where Surfpool is installed
//     SUNDOG_SEEDS     FIRST..END; 0..10 by default
//     SUNDOG_SHRINK    the most runs that shrinking takes; 60 by default

import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import * as compare from '../../answers/compare.mjs';
import { covers } from '../../answers/differences.mjs';
import { until } from '../../cluster.mjs';
import { copyPrograms, startSundog, startSurfpool } from './clusters.mjs';
import { EXPECTED } from './expected.mjs';
import { generate } from './generate.mjs';
import { Player } from './player.mjs';
import { shrink } from './shrink.mjs';

const { SUNDOG_PROGRAM, SURFPOOL_DIR, SUNDOG_SEEDS = '0..10', SUNDOG_SHRINK = '60' } = process.env;
const STEPS = 40;
/** How long one cluster's notifications may trail the other's, after both have delivered those of a later transaction. */
const NOTIFIED_MS = 5_000;

const [firstSeed, endSeed] = SUNDOG_SEEDS.split('..').map(Number);
assert.ok(firstSeed < endSeed, 'SUNDOG_SEEDS must be a range, such as 7..8');
assert.ok(SUNDOG_PROGRAM && SURFPOOL_DIR, 'set SUNDOG_PROGRAM and SURFPOOL_DIR, or run `.ci/full surfpool`');

const expected = EXPECTED.flatMap(({ where }) => where);
let runs = 0;

/** The unexpected differences between two responses. */
function differences(name, [surfpool, sundog]) {
  const found = compare.differences([[name, surfpool]], [[name, sundog]]).map((difference) => ({ ...difference, call: name }));
  return found.filter((difference) => !expected.some((where) => covers(where, difference)));
}

/** Runs steps on new accounts of both clusters until they differ. Returns the differences and the steps that ran. */
async function run(clusters, steps) {
  const salt = runs++;
  const players = await Promise.all(clusters.map((cluster) => Player.start(cluster, salt)));
  const onBoth = (act) => Promise.all(players.map(act));
  const notified = () => {
    const [surfpool, sundog] = players.map((player) => player.notifications());
    return surfpool.flatMap(([method, values], index) => differences(method, [values, sundog[index][1]]));
  };
  try {
    for (const [index, step] of steps.entries()) {
      const found = differences(step.name ?? step.method ?? step.step, await onBoth((player) => player.play(step)));
      if (found.length) return { found, steps: steps.slice(0, index + 1) };
    }
    const found = differences('final state', await onBoth((player) => player.finish()));
    if (found.length) return { found, steps };
    return { found: await until('notifications', NOTIFIED_MS, () => (notified().length ? undefined : [])).catch(notified), steps };
  } finally {
    players.forEach((player) => player.close());
  }
}

test('shrinking keeps only the steps that a failure needs, within its budget', async () => {
  const numbers = Array.from({ length: 40 }, (_, number) => number);
  const fails = (items) => items.includes(3) && items.includes(31);
  assert.deepEqual(await shrink(numbers, fails, 60), [3, 31]);
  assert.deepEqual(await shrink(numbers, fails, 0), numbers);
});

for (const mode of ['transaction', 'clock']) {
  describe(`with --block-production-mode ${mode}`, () => {
    const clusters = [];
    before(async () => {
      clusters.push(startSurfpool(SURFPOOL_DIR, mode));
      clusters.push(await startSundog(SUNDOG_PROGRAM, mode));
      await copyPrograms(...clusters);
    });
    after(() => Promise.all(clusters.map((cluster) => cluster.stop())));

    for (let seed = firstSeed; seed < endSeed; seed++) {
      test(`seed ${seed}`, async () => {
        let smallest = await run(clusters, generate(`${mode} ${seed}`, STEPS));
        if (smallest.found.length === 0) return;
        const { call } = smallest.found[0];
        const stillFails = async (steps) => {
          const attempt = await run(clusters, steps);
          if (attempt.found[0]?.call !== call) return false;
          smallest = attempt;
          return true;
        };
        await shrink(smallest.steps, stillFails, Number(SUNDOG_SHRINK));
        const lines = [...smallest.steps.map((step) => JSON.stringify(step)), ...smallest.found.map(compare.describe)];
        assert.fail(`Surfpool (the reference) and Sundog differ after these steps:\n${lines.join('\n')}`);
      });
    }
  });
}
