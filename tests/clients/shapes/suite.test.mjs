// `sundog test` must tell generated clients with a bug from correct ones. README.md describes the variables.

import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, describe, test } from 'node:test';
import { groupsOf, search } from './search.mjs';
import { BUGS, shapeOf } from './shape.mjs';

/** The share of the bugs that must be found. */
const FOUND_MIN = 0.95;
const [first, end] = (process.env.SUNDOG_SHAPES ?? '0..12').split('..').map(Number);
const shapes = Array.from({ length: end - first }, (_, index) => shapeOf(first + index));
const directory = process.env.SUNDOG_SHAPES_DIR ?? mkdtempSync(join(tmpdir(), 'shapes-'));
const results = [];

after(() => process.env.SUNDOG_SHAPES_DIR || rmSync(directory, { recursive: true }));

test('seeds give every bug with every library, and the same shape each time', () => {
  const many = Array.from({ length: 500 }, (_, seed) => shapeOf(seed));
  assert.equal(new Set(many.map(({ bug, library }) => `${bug} ${library}`)).size, 3 * (Object.keys(BUGS).length + 1));
  assert.deepEqual(shapeOf(7), many[7]);
});

describe('no correct client is accused', { concurrency: 4 }, () => {
  for (const group of groupsOf(shapes)) {
    const name = `${group[0].library}-${group[0].seed}`;
    test(name, async () => {
      const searched = await search(join(directory, name), group);
      results.push(...searched);
      assert.deepEqual(searched.filter(({ bug, isRight }) => !bug && !isRight), []);
    });
  }
});

test('the bugs are found', (context) => {
  const bugs = shapes.filter(({ bug }) => bug).length;
  const found = results.filter(({ bug, isRight }) => bug && isRight).length;
  const accused = results.filter(({ bug, isRight }) => !bug && !isRight).length;
  context.diagnostic(`found ${found} of ${bugs} bugs, and accused ${accused} of ${shapes.length - bugs} correct clients`);
  for (const missed of results.filter(({ isRight }) => !isRight)) context.diagnostic(JSON.stringify(missed));
  assert.ok(found >= FOUND_MIN * bugs);
});
