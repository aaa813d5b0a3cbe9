// The PoH, Gulf Stream and gossip views and a transaction's timeline, compared with the commands and the logs.

import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { after, afterEach, before, test } from 'node:test';
import { pathToFileURL } from 'node:url';
import { promisify } from 'node:util';
import { Localnet } from '../../../clients/npm/index.js';
import { button, holds, inspect, launch, noErrors, openIn, rowsOn, searchOn, showsOn } from './browser.mjs';

const scratch = mkdtempSync(join(tmpdir(), 'sundog-mechanisms-'));
const gallery = resolve(process.env.SUNDOG_GALLERY ?? scratch);
let localnet, browser, page, trace;

const sundog = async (...words) => (await promisify(execFile)(process.env.SUNDOG_PROGRAM, words.map(String))).stdout;
const facts = async (...words) => JSON.parse(await sundog(...words, '--json', '--dir', localnet.directory));
const photograph = (on, name) => inspect(on, (width) => join(gallery, `${name}-${width}.png`));

before(async () => {
  [localnet, browser] = await Promise.all([Localnet.start({ flags: ['--hashes-per-tick', '100'] }), launch()]);
  page = await openIn(browser, (await sundog('localnet', 'page', '--dir', localnet.directory)).trim());
  trace = await facts('trace');
});

after(async () => {
  await Promise.all([browser?.close(), localnet?.stop()]);
  rmSync(scratch, { recursive: true });
});

afterEach(noErrors);

test('a transaction’s page and `explain` have the steps of `trace`', async () => {
  assert.deepEqual([...new Set(trace.steps.map(({ mechanism }) => mechanism))], ['gulfstream', 'poh', 'turbine', 'gossip', 'tower']);
  assert.deepEqual((await facts('explain', trace.signature)).path.map(({ text }) => text), trace.steps.map(({ text }) => text));
  await searchOn(page, trace.signature);
  for (const { text } of trace.steps) await showsOn(page, text);
  await photograph(page, 'timeline');
  await page.getByRole('region', { name: 'Timeline' }).screenshot({ path: join(gallery, 'timeline.png'), caret: 'initial' });
});

test('the PoH view draws every tick and entry of the transaction’s block', async () => {
  await button(page, `Entries of slot ${trace.slot}`).click();
  await page.locator('.entry.good').waitFor();
  const { ticks, hashes, entries } = await facts('poh', trace.slot);
  assert.equal(hashes, 100 * ticks);
  assert.deepEqual([await page.locator('.tick').count(), await page.locator('.entry').count()], [ticks, entries.length - ticks]);
  const { index, hash } = trace.nodes[0].blocks[0].poh.entry;
  const row = (await rowsOn(page, 'Entries')).find(([, contents]) => contents.startsWith('1 transaction'));
  assert.deepEqual([row[0], row[3]], [String(index), hash]);
  await photograph(page, 'poh');

  for (const [slot, words] of [['soon', 'must be a whole number'], ['999999', 'No running node has a block']]) {
    await page.getByLabel('Slot', { exact: true }).fill(slot);
    await button(page, 'Show').click();
    await showsOn(page, words);
  }
});

test('the Gulf Stream view draws the forwards that the nodes counted', async () => {
  await button(page, 'Gulf Stream').click();
  for (const node of [0, 1, 2, 0, 1, 2]) await facts('trace', '--node', node, '--until', 'confirmed');
  await page.locator('.forward').first().waitFor();
  await button(page, 'Pause').click();
  const counted = (await facts('gulfstream')).nodes.reduce((sum, { totals }) => sum + totals.forwarded, 0);
  const listed = async () => (await rowsOn(page, 'Recent forwards')).reduce((sum, row) => sum + Number(row[4]), 0);
  await holds(`${counted} forwards`, async () => (await listed()) === counted);
  await photograph(page, 'gulfstream');
});

test('each mechanism has a log line, and a leader logs as many shreds as its peers', async () => {
  const logs = [0, 1, 2].map((node) => readFileSync(join(localnet.directory, `node-${node}`, 'validator.log'), 'utf8'));
  for (const line of ['gulf stream forwarded', 'poh recorded', 'turbine broadcast']) assert.ok(logs.join().includes(line), line);
  const { data_shreds: shreds } = await facts('turbine', trace.slot);
  for (const log of logs) {
    assert.equal(log.match(/gossip found a new peer/g).length, 2);
    assert.match(log, new RegExp(`block complete slot=${trace.slot} parent=\\d+ shreds=${shreds} `));
  }
});

test('a recording of ten nodes has all of them in its gossip graph, and its newest entries', async () => {
  const file = join(scratch, 'ten.html');
  await sundog('sim', '--nodes', 10, '--slots', 8, '--alpenglow', '--page', file);
  const replay = await openIn(browser, `${pathToFileURL(file)}#view=gossip`);
  const graph = replay.getByRole('img', { name: 'Gossip push graph' });
  const drawn = await graph.innerHTML();
  await button(replay, 'Next nodes').click();
  await showsOn(replay, 'page 2 of 2');
  assert.deepEqual([await graph.locator('circle').count(), await graph.innerHTML()], [10, drawn]);
  assert.ok((await graph.locator('.line').count()) > 8 * 7 + 2, 'arrows join the nodes of both pages');
  await photograph(replay, 'gossip-ten');

  await button(replay, 'PoH').click();
  await showsOn(replay, 'Alpenglow keeps time with timeouts');
  await button(replay, 'Gulf Stream').click();
  await holds('ten nodes', async () => (await rowsOn(replay, 'Totals')).length === 10);
});
