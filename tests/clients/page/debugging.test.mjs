// Call stacks, flame graphs and divergences on a transaction's page.

import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { after, afterEach, before, describe, test } from 'node:test';
import { Connection, Transaction, VersionedTransaction } from '@solana/web3.js';
import { Localnet } from '../../../clients/npm/index.js';
import { button, fitsOn, holds, inspect, launch, nextFrame, noErrors, openIn, rowsOn, searchOn, showsOn } from './browser.mjs';
import { CASH_BOX, CONSTRAINT, PANIC, THROWN, shop, writeShop } from './shop.mjs';
import { ACCRUE, AUDIT, CHARGE_FEE, COMMENT, DEPOSIT, FORWARD, PAYER, WITHDRAW, lineOf, vault, writeVault } from './vault.mjs';
import { signedFor, transfer } from './wallet.mjs';
import { WITHDRAW as STRIPPED_CALL, writeWorkspace } from './workspace.mjs';

const scratch = mkdtempSync(join(tmpdir(), 'sundog-debugging-'));
const gallery = resolve(process.env.SUNDOG_GALLERY ?? scratch);
const flags = writeVault(scratch);
let browser, page;

const region = (name) => page.getByRole('region', { name, exact: true });
const hasNoMarkup = async () => assert.equal(await page.locator('#markup').count(), 0);

/** Checks the whole page, and takes pictures of it and of one part. */
async function look(name, part) {
  await inspect(page, (width) => join(gallery, `${name}-${width}.png`));
  for (const width of part ? [390, 1440] : []) {
    await fitsOn(page, width);
    await part.screenshot({ path: join(gallery, `${name}-part-${width}.png`), caret: 'initial' });
  }
}

before(async () => {
  // Symbols and sources come from the directory in which a command starts.
  process.chdir(scratch);
  delete process.env.CARGO_TARGET_DIR;
  browser = await launch();
});

after(async () => {
  await browser?.close();
  rmSync(scratch, { recursive: true });
});

describe('a traced transaction', () => {
  let localnet, connection;
  const confirmed = (signature) => holds('its confirmation', () => connection.getTransaction(signature));
  const markedLine = (card) => card.locator('[aria-current=location]').textContent();

  /** Sends a transaction without preflight, and opens its page. */
  async function land(...instructions) {
    const signature = await (await signedFor(localnet.nodes[0], instructions, PAYER))();
    const { meta } = await confirmed(signature);
    await searchOn(page, signature);
    return { signature, meta };
  }

  before(async () => {
    localnet = await Localnet.start({ flags: [...flags, ...writeWorkspace(join(scratch, 'elsewhere')), ...writeShop(join(scratch, 'chain'))] });
    connection = new Connection(localnet.nodes[0].rpc, 'confirmed');
    page = await openIn(browser, localnet.dashboardUrl);
  });
  after(async () => {
    await page?.close();
    await localnet?.stop();
  });
  afterEach(noErrors);

  test('shows the line of a panic two invocations deep, with its source as text', async () => {
    await land(vault(FORWARD, 0, vault(FORWARD, 0, vault(CHARGE_FEE, 7))));
    const card = region('Where it failed');
    assert.equal(await markedLine(card), `▸ ${lineOf('FEES[tier')}    FEES[tier as usize] ${COMMENT}`);
    assert.match(await card.locator('.own').first().textContent(), /::fee src\/vault.rs:\d+ inlined$/);
    assert.equal(await card.locator('.invocation').count(), 3);
    assert.deepEqual(await page.locator('.call-title b').allTextContents(), ['vault', 'vault', 'vault']);
    await hasNoMarkup();
    await look('panic', card);
  });

  test('shows where an error was returned in preflight', async () => {
    await assert.rejects((await signedFor(localnet.nodes[0], [vault(WITHDRAW, 1e9)], PAYER))(false));
    await button(page, 'Transactions').click();
    await region('Failures').getByRole('row').filter({ hasText: '0x1771' }).getByRole('link').first().click();
    await showsOn(page, 'Rejected by preflight');
    assert.match(await markedLine(region('Where it failed')), /amount > \*self.balance|INSUFFICIENT_FUNDS/);
  });

  test('shows the logged line of an error or a panic in a build without symbols', async () => {
    await land(shop(THROWN));
    const card = region('Where it failed');
    assert.match(await markedLine(card), /^▸ 2 +require!/);
    assert.equal(await card.getByRole('heading', { level: 4 }).first().textContent(), 'chain/programs/shop/src/lib.rs:2');

    await land(shop(PANIC));
    await card.getByText('It panicked: attempt to add with overflow').waitFor();
    assert.match(await markedLine(card), /^▸ 3 +total \+= count/);
  });

  test('names and marks the account of a failed constraint, with both values and its attribute', async () => {
    await land(shop(CONSTRAINT));
    const card = region('Where it failed');
    await card.getByText('has_one').waitFor();
    assert.match(await markedLine(card), /has_one = owner,$/);
    const facts = page.locator('#outcome .facts > div');
    assert.deepEqual(await facts.allTextContents(), [`accountcash_box ${CASH_BOX}`, `left${CASH_BOX}`, 'right<b id=markup>']);
    assert.match(await page.locator('.calls .facts > div').filter({ hasText: 'this account' }).textContent(), /^cash_box/);
    await hasNoMarkup();
    await look('constraint', card);
  });

  test('draws a flame graph to scale, and zooms with the mouse and the keyboard', async () => {
    const { meta } = await land(vault(FORWARD, 0, vault(AUDIT, 12)), vault(ACCRUE, 150), transfer(PAYER, PAYER, 1));
    const frame = (name) => page.getByRole('group', { name: 'Flame graph' }).getByRole('button', { name });
    const widthOf = async (name) => Number(await frame(name).locator('rect').getAttribute('width'));
    const whole = await widthOf(`transaction: ${meta.computeUnitsConsumed.toLocaleString('en')} units`);
    const rows = (await rowsOn(page, 'Compute units by function')).map(([name, , , own]) => [name, Number(own.replaceAll(',', ''))]);
    assert.equal(rows.reduce((sum, [, own]) => sum + own, 0), meta.computeUnitsConsumed);
    const hashing = new Map(rows).get('sol_sha256') / meta.computeUnitsConsumed;
    assert.ok(Math.abs((await widthOf('sol_sha256')) - whole * hashing) < 2);
    assert.equal(await region('Where it failed').count(), 0);
    await look('profile', region('Profile'));

    for (const zoom of [(bar) => bar.click(), (bar) => bar.press('Enter')]) {
      await zoom(frame('sol_sha256'));
      await nextFrame(page);
      assert.deepEqual([await widthOf('sol_sha256'), await frame('accrue').count()], [whole, 0]);
      await button(page, 'Reset zoom').click();
      await frame('accrue').first().waitFor();
    }
  });

  test('names the line, the account and the writer when a transaction fails after its simulation passed', async () => {
    await land(vault(DEPOSIT, 10));
    const loser = new Transaction(await connection.getLatestBlockhash()).add(vault(WITHDRAW, 8));
    loser.sign(PAYER);
    const simulated = await connection.simulateTransaction(VersionedTransaction.deserialize(loser.serialize()), { commitment: 'confirmed' });
    assert.equal(simulated.value.err, null);
    const winner = await land(vault(WITHDRAW, 7));
    await searchOn(page, await connection.sendRawTransaction(loser.serialize(), { skipPreflight: true }));

    const card = region('Where the executions diverge');
    assert.match(await markedLine(card), /amount > \*self.balance/);
    await look('divergence', card);
    await card.getByRole('row').filter({ hasText: 'cause' }).locator('[data-head="written by"]').getByTitle(winner.signature).click();
    await showsOn(page, '✓ Succeeded');
  });

  test('shows addresses and the build command for a program without symbols, and nothing for a builtin', async () => {
    await land(STRIPPED_CALL);
    assert.match(await region('Where it failed').textContent(), /0x[\da-f]+.*CARGO_PROFILE_RELEASE_DEBUG=2/);
    await look('stripped');

    await land(transfer(PAYER, PAYER, 2));
    await showsOn(page, '✓ Succeeded');
    assert.equal(await region('Profile').count(), 0);
  });
});
