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
import { button, eventsOn, fitsOn, holds, inspect, launch, noErrors, openIn, rowsOn, searchOn, sendTransferOn, showsOn } from './browser.mjs';

const scratch = mkdtempSync(join(tmpdir(), 'sundog-mechanisms-'));
const gallery = resolve(process.env.SUNDOG_GALLERY ?? scratch);
const manual = resolve(process.env.SUNDOG_PICTURES ?? scratch);
let localnet, browser, page, trace;

const sundog = async (...words) => (await promisify(execFile)(process.env.SUNDOG_PROGRAM, words.map(String))).stdout;
const facts = async (...words) => JSON.parse(await sundog(...words, '--json', '--dir', localnet.directory));
const photograph = (on, name, folder = gallery) => inspect(on, (width) => join(folder, `${name}-${width}.png`));

before(async () => {
  [localnet, browser] = await Promise.all([Localnet.start({ faults: true, flags: ['--hashes-per-tick', '100'] }), launch()]);
  page = await openIn(browser, (await sundog('localnet', 'dashboard', '--dir', localnet.directory)).trim());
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

test('the timeline comes first on a transaction’s page, on a phone and on a desk', async () => {
  for (const width of [390, 1440]) {
    await fitsOn(page, width);
    const timeline = await page.getByRole('region', { name: 'Timeline' }).boundingBox();
    const others = await page.locator('.story .card').evaluateAll((all) => all.map((card) => card.getBoundingClientRect().top));
    assert.ok(others.length >= 4 && others.every((top) => top >= timeline.y + timeline.height), `at ${width} pixels`);
  }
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
});

test('a button sends a transfer, and each mechanism’s tab shows its own part of the trace', async () => {
  const signature = await sendTransferOn(page);
  const { slot, steps } = await facts('trace', signature);
  const card = page.getByRole('region', { name: 'Your transfer' });
  const shown = () => card.locator('li > span').evaluateAll((all) => all.map((step) => step.firstChild.textContent));

  for (const [tab, name] of Object.entries({ 'Gulf Stream': 'gulfstream', PoH: 'poh', Turbine: 'turbine', Gossip: 'gossip', Towers: 'tower' })) {
    await button(page, tab).click();
    const own = steps.filter(({ mechanism }) => mechanism === name).map(({ text }) => text);
    await holds(`the steps of ${tab}`, async () => own.length > 0 && (assert.deepEqual(await shown(), own) ?? true));
    if (name === 'poh') await showsOn(page, `Slot ${slot}, led by`);
    if (name === 'turbine') await showsOn(page, `had every data shred of slot ${slot}`);
  }
  await card.getByRole('link', { name: 'Its whole timeline' }).click();
  await showsOn(page, signature);
});

test('the button opens the transfer’s page from the feed, and PoH follows it until another slot is chosen', async () => {
  await button(page, 'Transactions').click();
  const signature = await sendTransferOn(page);
  await showsOn(page, signature);
  await showsOn(page, /slot \d+ is confirmed/);

  await button(page, 'Gulf Stream').click();
  await button(page, 'Pause').click();
  await photograph(page, 'gulfstream', manual);
  await button(page, 'PoH').click();
  await page.locator('.entry.good').waitFor();
  await photograph(page, 'poh', manual);

  await button(page, 'Live').click();
  await page.getByLabel('Slot', { exact: true }).fill(String(trace.slot));
  await button(page, 'Show').click();
  await showsOn(page, `Slot ${trace.slot}, led by`);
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

test('a timeline marks a forward that was retried', async () => {
  await localnet.order('skip', 2);
  // By the time this is confirmed, any block that node-2 had begun is over.
  await facts('trace', '--node', 0, '--until', 'confirmed');
  await localnet.order('link', 2, 'all', '--block', '--protocol', 'transactions');
  const waiting = await facts('trace', '--node', 2, '--timeout', 5).catch(({ stdout }) => JSON.parse(stdout));
  await localnet.order('link', 2, 'all');
  await searchOn(page, waiting.signature);
  await showsOn(page, /slot \d+ is confirmed/);
  assert.match(await page.locator('.steps .retry').first().textContent(), /retr|again/);
  await photograph(page, 'retry');
  await localnet.order('heal');
});

test('the PoH view and the explorer call a spoiled block invalid, and the entry at fault is marked', async () => {
  await button(page, 'PoH').click();
  await localnet.order('spoil', 1, 'hash');
  const [, slot] = await holds('a dead slot', async () => (await eventsOn(page)).match(/node-0 marked slot (\d+) dead/));
  await localnet.order('heal');
  await page.getByLabel('Slot', { exact: true }).fill(slot);
  await button(page, 'Show').click();

  const { invalid } = await facts('poh', slot);
  await showsOn(page, `This block is invalid: ${invalid.why}`);
  const marked = (await rowsOn(page, 'Entries')).filter(([, contents]) => contents.endsWith('at fault'));
  assert.deepEqual(marked.map(([index]) => Number(index)), [invalid.entry]);
  assert.equal(await page.locator('.tick.bad, .entry.bad').count(), 1);
  await photograph(page, 'poh-invalid');

  await searchOn(page, slot);
  await page.locator('#invalid').getByRole('link', { name: 'See its entries' }).waitFor();
  await photograph(page, 'block-invalid');
});

test('the button says why it cannot send a transfer', async () => {
  for (const node of [0, 1, 2]) await localnet.order('pause', node);
  await button(page, 'Gulf Stream').click();
  await button(page, 'Send a transfer').click();
  await showsOn(page, 'no Sundog node is running');
});

test('the page names the silent nodes, and does not take their silence for an empty list', async () => {
  await button(page, 'Transactions').click();
  await showsOn(page, 'Some details are missing: node-0 is paused; node-1 is paused; node-2 is paused.');
  await page.getByRole('region', { name: 'Failures' }).getByText('No node answers.').waitFor();
});

test('a recording of ten nodes has all of them in its gossip graph, and its newest entries', async () => {
  const file = join(scratch, 'ten.html');
  await sundog('sim', '--nodes', 10, '--slots', 8, '--alpenglow', '--save-dashboard', file);
  const replay = await openIn(browser, `${pathToFileURL(file)}#view=gossip`);
  const graph = replay.getByRole('img', { name: 'Gossip push graph' });
  const drawn = await graph.innerHTML();
  await button(replay, 'Next nodes').click();
  await showsOn(replay, 'page 2 of 2');
  assert.deepEqual([await graph.locator('circle').count(), await graph.innerHTML()], [10, drawn]);
  assert.ok((await graph.locator('.line').count()) > 8 * 7 + 2, 'arrows join the nodes of both pages');
  assert.match(String(await rowsOn(replay, 'Messages received')), /node-\d → node-\d,push node-\d's/);
  assert.equal(await button(replay, 'Send a transfer').count(), 0);
  await photograph(replay, 'gossip-ten');

  await button(replay, 'Faults').click();
  await replay.getByRole('combobox', { name: 'To', exact: true }).selectOption({ label: 'node-9' });
  await showsOn(replay, 'The link from node-0 to node-9');

  await button(replay, 'PoH').click();
  await showsOn(replay, 'Alpenglow keeps time with timeouts');
  await button(replay, 'Gulf Stream').click();
  await holds('ten nodes', async () => (await rowsOn(replay, 'Totals')).length === 10);
});
