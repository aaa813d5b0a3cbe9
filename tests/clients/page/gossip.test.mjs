// Pushes, pulls and prunes in the Gossip view and in `sundog gossip`. Five nodes have redundant paths to prune.

import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { after, afterEach, before, test } from 'node:test';
import { promisify } from 'node:util';
import { Localnet } from '../../../clients/npm/index.js';
import { button, eventsOn, holds, inspect, launch, nextFrame, noErrors, openIn, rowsOn, showsOn } from './browser.mjs';

const scratch = mkdtempSync(join(tmpdir(), 'sundog-gossip-'));
const manual = resolve(process.env.SUNDOG_PICTURES ?? scratch);
let localnet, browser, page;

const sundog = async (...words) => (await promisify(execFile)(process.env.SUNDOG_PROGRAM, [...words, '--dir', localnet.directory])).stdout;
const messages = async () => (await rowsOn(page, 'Messages received')).map(([, route, text]) => `${route} ${text}`);
const lists = (pattern) => holds(String(pattern), async () => (await messages()).find((message) => pattern.test(message)));

async function choose(name) {
  await page.getByRole('group', { name: 'Filter messages' }).getByRole('button', { name }).click();
  await nextFrame(page);
}

before(async () => {
  [localnet, browser] = await Promise.all([Localnet.start({ faults: true, flags: ['--validators', '5'] }), launch()]);
  page = await openIn(browser, (await sundog('localnet', 'dashboard')).trim());
  await button(page, 'Gossip').click();
});

after(async () => {
  await Promise.all([browser?.close(), localnet?.stop()]);
  rmSync(scratch, { recursive: true });
});

afterEach(noErrors);

test('the Gossip view lists each kind of message with node names, and keeps up with the votes', async () => {
  const kinds = [
    ['prunes', /^node-\d → node-\d prune stop relaying values from node-\d/],
    ['pull requests', /^node-\d → node-\d pull request asks for missing values/],
    ['pull responses', /^node-\d → node-\d pull response node-\d's /],
    ['pushes', /^node-\d → node-\d push node-\d's vote for slot \d+ \(duplicate\)/],
  ];
  for (const [name, pattern] of kinds) {
    await choose(name);
    await lists(pattern);
    assert.equal(new Set(await page.locator('.messages .flag').allTextContents()).size, 1);
  }
  const slot = Number(await page.locator('#slot').textContent());
  await holds('a later vote', async () => (await messages()).some((text) => Number(text.match(/slot (\d+) \(new\)/)?.[1]) > slot));
  assert.match(await eventsOn(page), /node-\d asked node-\d to stop relaying values from node-\d/);
  assert.match(await eventsOn(page), /node-\d discovered (node-\d|4 peers)/);
});

test('a paused view keeps the messages of its moment', async () => {
  await choose('all');
  const asked = page.waitForResponse(/explore\/gossip\?until=/);
  await button(page, 'Pause').click();
  await (await asked).finished();
  await inspect(page, (width) => join(manual, `gossip-${width}.png`));

  const shown = await messages();
  await sundog('trace', '--until', 'confirmed');
  assert.deepEqual(await messages(), shown);
  assert.ok(shown.length > 0 && (await page.locator('.mark').count()) > 0);
  await button(page, 'Live').click();
});

test('`sundog gossip` has the same names and messages', async () => {
  await choose('prunes');
  const prune = await lists(/prune/);
  const { nodes, traffic } = JSON.parse(await sundog('gossip', '--num', '5', '--json'));
  const named = (all) => all.map(({ name, identity }) => `${name} ${identity}`).sort();
  assert.deepEqual(named(nodes), named(localnet.nodes));
  assert.ok(traffic.messages.some(({ from, to, kind, text }) => `${from} → ${to} ${kind} ${text}` === prune), prune);

  const watched = await sundog('gossip', '--watch', '--timeout', '5');
  assert.match(watched, new RegExp(`^${localnet.nodes[4].identity} +node-4 `, 'm'));
  assert.match(watched, /s ago {2}node-\d → node-\d: node-\d's /);
  assert.ok(new Set(watched.match(/^Pushes .*/gm)).size > 1, watched);
});

test('blocking only gossip cuts every arrow, and no message is drawn', async () => {
  await choose('all');
  await sundog('localnet', 'link', 'all', 'all', '--block', '--protocol', 'gossip');
  await showsOn(page, 'blocked (gossip)');
  const graph = page.getByRole('img', { name: 'Gossip push graph' });
  await holds('no message', async () => (await graph.locator('.mark').count()) === 0);
  assert.deepEqual((await rowsOn(page, 'Gossip connectivity')).map(([, senders]) => senders), Array(5).fill('nobody'));
  assert.equal(await graph.locator('.grey').count(), 0);
});
