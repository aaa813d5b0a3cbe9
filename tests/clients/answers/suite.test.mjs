// What a localnet answers, against what solana-test-validator answered after the same steps: see record.mjs.

import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { before, describe, test } from 'node:test';
import { cluster } from '../cluster.mjs';
import { answers } from './answers.mjs';
import * as compare from './compare.mjs';
import { DIFFERENCES, covers } from './differences.mjs';
import { Names } from './names.mjs';
import { Node } from './node.mjs';

const read = (path) => readFileSync(new URL(path, import.meta.url), 'utf8');
const node = new Node(cluster().nodes[0]);
// A node reports the version of the release whose rules its chain follows.
const { 'solana-core': version } = await node.result('getVersion');
const reference = JSON.parse(read(`answers-${version}.json`));
const listed = DIFFERENCES.flatMap(({ where, onlyIn = {} }) => [...where, ...(onlyIn[version] ?? [])]);
const found = {};

before(async () => {
  const sundog = await answers(node);
  assert.deepEqual(Object.keys(sundog), Object.keys(reference), 'record the answers anew');
  for (const topic of Object.keys(reference)) found[topic] = compare.differences(reference[topic], sundog[topic]);
});

describe('answers as from solana-test-validator', () => {
  for (const topic of Object.keys(reference)) {
    test(`about ${topic}`, () => {
      const unknown = found[topic].filter((difference) => !listed.some((where) => covers(where, difference)));
      if (unknown.length) assert.fail(`not in differences.mjs:\n${unknown.map(compare.describe).join('\n')}`);
    });
  }

  test('a late vote is no difference, but an impossible or missing latency is', () => {
    const call = ['getAccountInfo'];
    const answer = (latency) => [[call, new Names().hide(call, { votes: [{ latency }] })]];
    const differs = (latency) => compare.differences(answer(1), answer(latency)).length > 0;
    assert.deepEqual([2, 0, '1', null, undefined].map(differs), [false, true, true, true, true]);
  });

  test('every difference in the list is still there', () => {
    const all = Object.values(found).flat();
    const gone = listed.filter((where) => !all.some((difference) => covers(where, difference)));
    assert.deepEqual(gone, []);
  });

  test('the manual tells the differences in the list, and no others', () => {
    const [, section] = read('../../../docs/reference/compatibility.md').split('\n## Answers that differ');
    const [, ...rows] = section.split('\n## ')[0].split('\n').filter((line) => line.startsWith('| '));
    assert.deepEqual(rows, DIFFERENCES.map(({ what, why }) => `| ${what} | ${why} |`));
  });
});
