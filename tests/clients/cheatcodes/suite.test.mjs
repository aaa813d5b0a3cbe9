// Sundog's responses to script.mjs, compared with Surfpool's, which record.mjs recorded.

import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { before, describe, test } from 'node:test';
import { Localnet } from '../../../clients/npm/index.js';
import * as compare from '../answers/compare.mjs';
import { covers } from '../answers/differences.mjs';
import { DIFFERENCES } from './differences.mjs';
import { SLOTS_PER_EPOCH, SLOT_MS, run } from './script.mjs';
import './extras.test.mjs';

const surfpool = JSON.parse(readFileSync(new URL('surfpool-1.5.0.json', import.meta.url), 'utf8'));
const explained = DIFFERENCES.flatMap(({ where }) => where);
/** @type {Record<string, { call: string, field: string, reference: unknown, sundog: unknown }[]>} */
const found = {};

/** @type {(topics: Record<string, [string, unknown][]>) => string[][]} */
const stepNames = (topics) => Object.values(topics).map((steps) => steps.map(([step]) => step));

describe('cheatcodes respond as on Surfpool', () => {
  before(async () => {
    const flags = ['--slot-ms', `${SLOT_MS}`, '--slots-per-epoch', `${SLOTS_PER_EPOCH}`];
    const localnet = await Localnet.start({ cheatcodes: true, flags });
    // The last node has the least stake, so most of its cheats travel to another leader.
    const sundog = await run(localnet.nodes.at(-1).rpc).finally(() => localnet.stop());
    assert.deepEqual(stepNames(sundog), stepNames(surfpool), 'if script.mjs changed, run record.mjs');
    for (const topic of Object.keys(surfpool)) found[topic] = compare.differences(surfpool[topic], sundog[topic]);
  });

  for (const topic of Object.keys(surfpool)) {
    test(topic, () => {
      const unknown = found[topic].filter((difference) => !explained.some((where) => covers(where, difference)));
      if (unknown.length) assert.fail(`not in differences.mjs:\n${unknown.map(compare.describe).join('\n')}`);
    });
  }

  test('every explained difference still exists', () => {
    const all = Object.values(found).flat();
    assert.deepEqual(explained.filter((where) => !all.some((difference) => covers(where, difference))), []);
  });
});
