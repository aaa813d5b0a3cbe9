// The Faults view of a localnet whose nodes are in regions.

import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { after, afterEach, before, test } from 'node:test';
import { promisify } from 'node:util';
import { Localnet } from '../../../clients/npm/index.js';
import { button, holds, launch, noErrors, openIn, rowsOn } from './browser.mjs';

let localnet, browser, page;

const sundog = async (...words) => (await promisify(execFile)(process.env.SUNDOG_PROGRAM, [...words, '--dir', localnet.directory])).stdout;
const names = async () => (await rowsOn(page, 'Nodes')).map(([name]) => name);

before(async () => {
  [localnet, browser] = await Promise.all([Localnet.start({ flags: ['--regions', 'frankfurt,virginia'] }), launch()]);
  page = await openIn(browser, (await sundog('localnet', 'dashboard')).trim());
  await button(page, 'Faults').click();
});

after(() => Promise.all([browser?.close(), localnet?.stop()]));

afterEach(noErrors);

test('the Faults view shows where each node is, and how far from the others', async () => {
  await sundog('localnet', 'add', '--region', 'tokyo');
  await holds('the new node', async () => (await names()).includes('node-3 in Tokyo'));
  assert.deepEqual(await names(), ['node-0 in Frankfurt', 'node-1 in Virginia', 'node-2 in Frankfurt', 'node-3 in Tokyo']);

  const [fromFirst] = await rowsOn(page, 'Links');
  assert.deepEqual(fromFirst.slice(2), [95, 2, 235].map((ms) => `ok, ${ms} ms round trip`));
  if (process.env.SUNDOG_GALLERY) await page.screenshot({ path: `${process.env.SUNDOG_GALLERY}/regions.png` });
});
