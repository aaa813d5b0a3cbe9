// The cluster's tabs during and after an incident, and the dashboards of a console and of a mixed cluster.

import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { connect, createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { after, afterEach, before, describe, test } from 'node:test';
import { pathToFileURL } from 'node:url';
import { Connection } from '@solana/web3.js';
import { Localnet } from '../../../clients/npm/index.js';
import {
  VIEWS, becomes, button, holds, inspect, launch, nextFrame, noErrors, openIn, rowsOn, searchOn, sendTransferOn, showsOn, sundogIn,
} from './browser.mjs';

const scratch = mkdtempSync(join(tmpdir(), 'sundog-moments-'));
const gallery = resolve(process.env.SUNDOG_GALLERY ?? scratch);
let browser, localnet, page;

const shows = (text, on = page) => showsOn(on, text);
const click = (name, on = page) => button(on, name).click().then(() => nextFrame(on));
const choose = (name, value, on = page) => on.getByRole('combobox', { name, exact: true }).selectOption(value);
const look = (name, on = page) => inspect(on, (width) => join(gallery, `${name}-${width}.png`));
const headline = (on = page) => on.locator('#diagnosis h2').textContent();
const column = async (table, index, on = page) => (await rowsOn(on, table)).map((row) => row[index]);
const slotField = () => page.getByLabel('Slot', { exact: true }).inputValue();

async function start(options) {
  localnet = await Localnet.start(options);
  page = await openIn(browser, await sundogIn(localnet, 'localnet', 'dashboard'));
}

async function stop() {
  await page?.close();
  await localnet?.stop();
}

/** Saves the dashboard, and opens the file at a place. */
async function openSaved(name, hash = '') {
  const file = join(scratch, `${name}.html`);
  await sundogIn(localnet, 'localnet', 'save-dashboard', file);
  return openIn(browser, `${pathToFileURL(file)}${hash}`);
}

before(async () => {
  browser = await launch();
});

after(async () => {
  await browser?.close();
  rmSync(scratch, { recursive: true });
});

afterEach(noErrors);

describe('a halt that has ended', () => {
  let halt;
  before(() => start({ faults: true }));
  after(stop);

  test('had no rate of skipped slots, and no working link to the dead node', async () => {
    await holds('a root', async () => Number(await page.locator('#finalized').textContent()) > 8);
    await click('Faults');
    await click('Kill node-0');
    await shows('node-0 was killed');
    await button(page, 'node-1 to node-0: node-0 is down').waitFor();
    await look('dead-node');
    await click('Metrics');
    await holds('no rate', async () => (await column('Current (and peak)', 3)).every((cell) => cell.startsWith('–')));
    await click('Copy link');
    halt = new URL(page.url()).hash.replace('numbers', 'time');
  });

  test('leaves no message about the dead node, and no peak of replayed transactions', async () => {
    await click('Live');
    await click('Faults');
    await click('Kill node-0');
    await page.locator('[role=status].bad').getByText('node-0').waitFor();
    await click('Run the fix');
    await page.locator('[role=status].bad').getByText('node-0').waitFor({ state: 'detached' });
    await shows('no active faults');
    const restartedAt = Number(await page.locator('#slot').textContent());
    await holds('a new root', async () => Number(await page.locator('#finalized').textContent()) > restartedAt);

    // Three validators vote 7.5 times a second.
    await click('Metrics');
    const peaks = (await column('Current (and peak)', 1)).map((cell) => Number(cell.match(/\((.*)\)/)[1]));
    assert.ok(peaks.every((peak) => peak > 1 && peak < 15), String(peaks));
    await look('restart-metrics');
  });

  test('has the same diagnosis in the first tab, after a reload, behind a link and in a saved file', async () => {
    const url = page.url().replace(/#.*/, halt);
    await page.goto(url);
    await becomes(() => column('Validators', 1).then(([state]) => state), 'down');
    const shown = async (on) => [await headline(on), await on.locator('#diagnosis p').textContent(), await column('Validators', 1, on)];
    const saved = await openSaved('halt', halt);
    const expected = await shown(saved);
    assert.match(expected[0], /^Cluster halted since slot \d+$/);
    assert.ok(!expected[2].includes('ok'), String(expected[2]));

    await becomes(() => shown(page), expected);
    await page.reload();
    await becomes(() => shown(page), expected);
    const linked = await openIn(browser, url);
    await becomes(() => shown(linked), expected);
    await Promise.all([saved.close(), linked.close()]);
  });

  test('moves PoH and Turbine with the slider, and says what the other tabs cannot show', async () => {
    await click('Live');
    await click('Gulf Stream');
    const { slot } = JSON.parse(await sundogIn(localnet, 'trace', await sendTransferOn(page), '--json'));
    for (const tab of ['PoH', 'Turbine']) {
      await click(tab);
      await becomes(slotField, String(slot));
      await click('Forks');
      await click(tab);
      await holds('a newer block', async () => Number(await slotField()) > slot);
    }
    for (const tab of ['PoH', 'Turbine']) {
      await click(tab);
      await page.getByRole('slider').fill('25');
      await holds('an early block', async () => Number(await slotField()) < Number(await page.locator('#slot').textContent()) && Number(await slotField()) < slot);
      await click('Live');
      await holds('a newer block', async () => Number(await slotField()) > slot);
    }

    await click('Gulf Stream');
    await page.getByRole('slider').fill('25');
    await shows('These totals are of the present');
    // Node-0 has restarted since.
    await click('Gossip');
    await shows(/The pushes that node-0.* received at this moment are no longer kept/);
    await look('gossip-past');
    await page.goto(page.url().replace('view=gossip', 'view=features'));
    await shows('This page shows the present, not the moment on the slider');
    await holds('unsupported gates', async () => (await rowsOn(page, 'Unsupported gates')).length > 0);
    await page.goto(page.url().replace(/#.*/, '#at=1'));
    await shows('That moment is no longer kept');
  });

  test('is served by a console on another port, through a forwarded one', async (t) => {
    const remote = { directory: join(scratch, 'console') };
    const { nodes: [{ gossip }] } = JSON.parse(readFileSync(join(localnet.directory, 'cluster.json')));
    const flags = ['--entrypoint', gossip, '--dashboard-port', '0', '--dir', remote.directory];
    const watcher = spawn(process.env.SUNDOG_PROGRAM, ['console', ...flags], { stdio: 'ignore' });
    t.after(() => watcher.kill() && once(watcher, 'exit'));
    const url = new URL(await holds('the console', () => sundogIn(remote, 'localnet', 'dashboard')));

    const port = Number(url.port);
    const forwarder = createServer((socket) => {
      const server = connect(port, '127.0.0.1');
      socket.on('error', () => server.destroy()).pipe(server.on('error', () => socket.destroy())).pipe(socket);
    });
    await once(forwarder.listen(0, '127.0.0.1'), 'listening');
    t.after(() => forwarder.close());
    url.port = forwarder.address().port;

    const other = await openIn(browser, url.href);
    await becomes(() => column('Validators', 2, other), ['50 %', '30 %', '20 %']);
    for (const name of VIEWS) await click(name, other);
    await click('Transactions', other);
    const signature = await sendTransferOn(other);
    await other.locator('#outcome').getByRole('heading', { name: 'Succeeded' }).waitFor();
    await click('Transactions', other);
    await other.getByRole('table', { name: 'Transaction feed' }).getByTitle(signature).waitFor();
    await click('Faults', other);
    await shows('need nodes with --faults true', other);
    assert.equal(await button(other, 'Kill node-0').count(), 0);
    await look('console', other);
    await other.close();
  });

  test('adds to the faults of a link and to a partition', async () => {
    await page.goto(page.url().replace(/#.*/, '#view=network'));
    await click('Slow down by 300 ms');
    await button(page, 'node-0 to node-1: 300 ms late').waitFor();
    await choose('Protocol', 'turbine');
    await click('Lose 30 %');
    await page.getByRole('button', { name: /^node-1 to node-0: 300 ms late \(gossip.*; loses 30 %, 300 ms late \(turbine\)$/ }).waitFor();

    await click('Partition node-2');
    await shows('partition 2 | 0,1');
    await click('Partition node-1');
    await button(page, 'node-0 to node-1: partitioned').waitFor();
    await button(page, 'node-0 to node-2: partitioned').waitFor();
    await shows('The partition cuts this link');
    assert.ok(await button(page, 'Heal this link').isDisabled());

    await click('Pause node-2');
    await button(page, 'Resume node-2').waitFor();
    await page.getByRole('status').getByText('node-2').waitFor({ state: 'detached' });
  });

  test('names the node that a saved file lacks', async () => {
    const saved = await openSaved('paused');
    await shows('Some details are missing: node-2 is paused.', saved);
    await saved.close();
  });
});

describe('under Alpenglow', () => {
  before(() => start({ flags: ['--alpenglow'] }));
  after(stop);

  test('every finalized slot has its outcome, and a dead node’s table is marked', async () => {
    await click('Certificates');
    await localnet.order('kill', 1);
    await holds('a skipped slot', async () => (await column('The certificates of node-0', 1)).includes('skipped'));
    await localnet.order('kill', 0);
    await shows('Cluster halted');

    const finalized = await new Connection(localnet.nodes[2].rpc).getSlot('finalized');
    const blocks = await new Connection(localnet.nodes[2].rpc).getBlocks(0, finalized);
    await holds('the outcomes of RPC', async () => {
      const decided = (await rowsOn(page, 'The certificates of node-2')).filter(([slot]) => slot <= finalized);
      for (const [slot, outcome] of decided) assert.match(outcome, blocks.includes(Number(slot)) ? /^finalized/ : /^skipped$/, slot);
      return decided.length > 0;
    });
    await click('node-0');
    await shows(/node-0 is down\. This is what it had seen by/);
    await look('certificates');
  });
});

describe('a mixed cluster', () => {
  before(() => {
    // Sundog stands in for Agave here. The localnet knows that node only through standard RPC, as it would Agave.
    const agave = join(scratch, 'agave-validator');
    const script = '#!/usr/bin/env bash\n[ "$1" = --version ] && exec echo agave-validator 4.4.0\n';
    writeFileSync(agave, `${script}exec -a agave-validator '${process.env.SUNDOG_PROGRAM}' "$@"\n`, { mode: 0o755 });
    return start({ flags: ['--agave', agave] });
  });
  after(stop);

  test('has every node in its recording, and says what Agave does not report', async () => {
    const { signature } = JSON.parse(await sundogIn(localnet, 'trace', '--until', 'confirmed', '--json'));
    await holds('Agave’s slot', async () => Number((await column('Validators', 3))[2]) > 0);
    const saved = await openSaved('mixed');
    assert.ok((await column('Validators', 3, saved)).every((slot) => Number(slot) > 0));
    for (const name of VIEWS) await click(name, saved);

    await searchOn(saved, signature);
    await saved.locator('#outcome').getByRole('heading', { name: 'Succeeded' }).waitFor();
    await shows('node-2 runs Agave, which reports only its slots and votes', saved);
    assert.equal(await saved.getByText('Nodes agree').count(), 0);
    await look('mixed', saved);
    await saved.close();
  });
});
