// The files of `sundog coverage`: its page in a browser, and its LCOV file in genhtml.

import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { after, before, test } from 'node:test';
import { pathToFileURL } from 'node:url';
import { promisify } from 'node:util';
import { WIDE, inspect, launch, showsOn } from './browser.mjs';
import { COMMENT, SUITE, lineOf, writeVault } from './vault.mjs';

const scratch = mkdtempSync(join(tmpdir(), 'sundog-coverage-'));
const gallery = resolve(process.env.SUNDOG_GALLERY ?? scratch);
const run = async (program, ...words) => (await promisify(execFile)(program, words, { cwd: scratch })).stdout;
let browser, page, summary;

const rowOf = (text) => page.getByRole('row').filter({ hasText: text });
const cellOf = (column) => (text) => rowOf(text).getByRole('cell').nth(column).textContent();

before(async () => {
  delete process.env.CARGO_TARGET_DIR;
  summary = await run(process.env.SUNDOG_PROGRAM, 'coverage', ...writeVault(scratch), '--', process.execPath, SUITE);
  browser = await launch();
  page = await browser.newPage({ viewport: WIDE });
  await page.goto(String(pathToFileURL(join(scratch, 'target/coverage/index.html'))));
});

after(async () => {
  await browser?.close();
  rmSync(scratch, { recursive: true });
});

test('genhtml and the page count the lines and branches of the summary', async () => {
  const [headline, ...shares] = /3 transactions ran (\d+ of \d+ lines) .* and took (\d+ of \d+ branches)/.exec(summary);
  const said = await run('genhtml', '--branch-coverage', 'target/coverage/lcov.info', '--output-directory', 'target/genhtml');
  for (const share of shares) assert.ok(said.includes(`(${share})`), said);
  await showsOn(page, headline);
});

test('the page shows the hits of each line, and its source as text', async () => {
  assert.deepEqual(await Promise.all(['"withdrawn"', 'amount > *self', COMMENT, 'pub struct'].map(cellOf(1))), ['1', '2', '✕ 0', '']);
  assert.equal(await page.locator('#markup').count(), 0);
  await inspect(page, (width) => join(gallery, `coverage-${width}.png`));
});

test('a check that never failed is marked on the page and quoted in the summary', async () => {
  assert.deepEqual(await Promise.all(['checked_add', 'amount > *self', COMMENT].map(cellOf(2))), ['✕ 1/2', '✕ 2/4', '']);
  assert.match(summary, new RegExp(`^src/vault.rs:${lineOf('checked_add')} +1/2 +\\*self.balance = self.balance.checked_add`, 'm'));

  // The withdrawals took both branches, but the copy in `charge_fee` never ran.
  const caller = await rowOf('amount > *self').locator('small').textContent();
  assert.equal(caller, `not fully tested when called from src/vault.rs:${lineOf('debit(fee(tier))')}`);
});

test('the table of files links to missed lines and to untaken branches', async () => {
  const cells = page.getByRole('table', { name: 'Files' }).getByRole('row').last().getByRole('cell');
  for (const [column, kind] of [[3, 'missed'], [4, 'partial']]) {
    await cells.nth(column).getByRole('link').first().click();
    assert.equal(await page.locator(':target').getAttribute('class'), kind);
  }
});
