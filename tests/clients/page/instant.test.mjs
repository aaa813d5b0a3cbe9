// The views of an instant chain: padding, a failed bundle, and slot numbers after time travel.

import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { after, afterEach, before, test } from 'node:test';
import { promisify } from 'node:util';
import { Connection, PublicKey, Transaction } from '@solana/web3.js';
import { Localnet } from '../../../clients/npm/index.js';
import { button, holds, inspect, launch, noErrors, openIn, rowsOn, sendTransferOn, showsOn } from './browser.mjs';
import { fundedOn, transfer } from './wallet.mjs';

const FUTURE_SLOT = 500_000_000;
const scratch = mkdtempSync(join(tmpdir(), 'sundog-instant-'));
const gallery = resolve(process.env.SUNDOG_GALLERY ?? scratch);
let localnet, browser, page;

const sundog = async (...words) => (await promisify(execFile)(process.env.SUNDOG_PROGRAM, [...words, '--dir', localnet.directory])).stdout;
const photograph = (name) => inspect(page, (width) => join(gallery, `${name}-${width}.png`));
const slotOf = async (signature) => (await holds('its block', () => call('getTransaction', signature, { commitment: 'confirmed' }))).slot;
const turnsTo = (slot) => holds(`slot ${slot}`, async () => (await page.getByLabel('Slot', { exact: true }).inputValue()) === String(slot));

async function call(method, ...params) {
  const request = { method: 'POST', headers: { 'content-type': 'application/json' }, body: JSON.stringify({ jsonrpc: '2.0', id: 1, method, params }) };
  const { result, error } = await (await fetch(localnet.nodes[0].rpc, request)).json();
  assert.ifError(error);
  return result;
}

before(async () => {
  [localnet, browser] = await Promise.all([Localnet.start({ instant: true, cheatcodes: true, flags: ['--validators', '3'] }), launch()]);
  page = await openIn(browser, (await sundog('localnet', 'dashboard')).trim());
});

after(async () => {
  await Promise.all([browser?.close(), localnet?.stop()]);
  rmSync(scratch, { recursive: true });
});

afterEach(noErrors);

test('the Turbine view counts padding apart from recovery, and promises no tree', async () => {
  await button(page, 'Turbine').click();
  await turnsTo(await slotOf(await sendTransferOn(page)));
  await showsOn(page, /there is no tree\. This block is padded with \d+ empty data shreds/);
  await holds('padding at both peers', async () => (await rowsOn(page, 'Arrivals')).filter((row) => /\d+ padding/.test(row[5])).length === 2);
  assert.doesNotMatch(String(await rowsOn(page, 'Arrivals')), /recovered/);
  await photograph('padding');
});

test('the transaction of a failed bundle is listed, and its page names the bundle', async () => {
  const payer = await fundedOn(localnet, localnet.nodes[0], 1e9);
  const tipAccount = { publicKey: new PublicKey((await call('getTipAccounts'))[0]) };
  const overdraft = new Transaction(await new Connection(localnet.nodes[0].rpc, 'confirmed').getLatestBlockhash());
  overdraft.add(transfer(payer, tipAccount, 2e9)).sign(payer);
  const id = await call('sendBundle', [overdraft.serialize().toString('base64')], { encoding: 'base64' });

  await button(page, 'Transactions').click();
  const failures = page.getByRole('table', { name: 'Recent failures' }).getByRole('row');
  await failures.filter({ hasText: 'its bundle failed' }).getByRole('link').first().click();
  await showsOn(page, `It was sent in the bundle ${id}, which failed.`);
  await page.getByRole('region', { name: 'Timeline' }).getByText(/bundle/).first().waitFor();
  assert.match(await page.locator('#outcome h3').textContent(), /Dropped/);
  assert.doesNotMatch(String((await rowsOn(page, 'Each node’s view'))[0]), /never seen/);
  await photograph('failed-bundle');
});

test('after time travel, every view has the slot numbers of RPC', async () => {
  await call('surfnet_timeTravel', { absoluteSlot: FUTURE_SLOT });
  await button(page, 'PoH').click();
  const slot = await slotOf(await sendTransferOn(page));
  assert.ok(slot >= FUTURE_SLOT);
  await showsOn(page, `Slot ${slot}, led by node-`);
  await showsOn(page, new RegExp(`recorded \\d+ transactions? in slot ${slot}`));
  await button(page, 'Turbine').click();
  await showsOn(page, `had every data shred of slot ${slot}`);

  const isCurrent = async (number) => Number(number) >= slot && Number(number) <= (await call('getSlot', { commitment: 'processed' }));
  await holds('the header', async () => isCurrent(await page.locator('#confirmed').textContent()));
  for (const [view, table, column] of [['Forks', 'Validators', 3], ['Towers', 'The votes of node-0', 0]]) {
    await button(page, view).click();
    await holds(table, async () => isCurrent((await rowsOn(page, table))[0]?.[column]));
    await photograph(`travel-${view.toLowerCase()}`);
  }
  await button(page, 'Gulf Stream').click();
  await page.getByRole('img').getByText(/^500\d{6}$/).first().waitFor();
  await photograph('travel-gulfstream');
  await button(page, 'Gossip').click();
  await holds('a vote', async () => isCurrent(String(await rowsOn(page, 'Messages received')).match(/vote for slot (\d+)/)?.[1]));
});

test('the header has the slot of RPC while the clock is paused', async () => {
  await localnet.pauseClock();
  const slot = await call('getSlot', { commitment: 'processed' });
  await holds('the pause', async () => (await page.locator('#slot').textContent()) === `${slot} clock paused`);
  await photograph('paused-clock');
  await localnet.resumeClock();
  await page.getByText('clock paused').waitFor({ state: 'detached' });
});

test('a requested feature gate is pending, and active after time travel', async () => {
  const gate = 'set_lamports_per_byte_to_696';
  const isListedAs = (state) => holds(state, async () => (await rowsOn(page, 'Since genesis')).some((row) => row[0] === gate && row[1] === state));
  await button(page, 'Features').click();
  await showsOn(page, 'No gate has changed since genesis');

  await localnet.activateFeature(gate);
  await isListedAs('pending');
  await photograph('features');
  await localnet.activateFeature(gate, { travel: true });
  await isListedAs('active');
});
