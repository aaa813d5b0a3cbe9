// The page of `sundog sim network`, in a real browser.

import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { test } from 'node:test';
import { pathToFileURL } from 'node:url';
import { promisify } from 'node:util';
import { inspect, launch, rowsOn } from './browser.mjs';

test('a sweep plots each run, agrees with its JSON, and loads nothing else', async (t) => {
  const scratch = mkdtempSync(join(tmpdir(), 'sundog-network-'));
  t.after(() => rmSync(scratch, { recursive: true }));
  const [matrix, report] = ['latency.csv', 'report.html'].map((name) => join(scratch, name));
  writeFileSync(matrix, ',east,west,<b>south\neast\nwest,60\n<b>south,120,150\n');
  const words = 'sim network --alpenglow --nodes 40 --block-size 64 --offline 0,<b>south,50 --json'.split(' ');
  const { stdout } = await promisify(execFile)(process.env.SUNDOG_PROGRAM, [...words, '--latency', matrix, '--save-dashboard', report]);
  const { runs } = JSON.parse(stdout);

  const browser = await launch();
  t.after(() => browser.close());
  const page = await browser.newPage();
  const loaded = [];
  page.on('request', (request) => loaded.push(request.url()));
  page.on('console', (message) => loaded.push(message.text()));
  await page.goto(pathToFileURL(report).href);
  assert.deepEqual(loaded, [page.url()]);

  const finalized = (await rowsOn(page, /Median milliseconds/)).filter((row) => row[1] === 'finalized');
  const expected = runs.map((run) => [run.label, String(run.finalized[49].median_ms ?? 'never')]);
  assert.deepEqual(finalized.map((row) => [row[0], row[3]]), expected);
  assert.equal(await page.locator('b').count(), 0);

  const [healthy, degraded, stalled] = await page.getByRole('img', { name: /finalized/ }).locator('polyline')
    .evaluateAll((lines) => lines.map((line) => line.getBBox().height));
  assert.ok(healthy > 200 && degraded === healthy && stalled === 0);
  await page.getByText('50% offline: stalled').waitFor();
  const skipped = page.getByRole('figure', { name: 'Skipped slots' });
  assert.equal(await skipped.locator('span').last().textContent(), 'stalled');

  const [, , finality] = await rowsOn(page, /Precision/);
  const half = runs[0].finalized[49];
  assert.deepEqual(finality.slice(3, 6), [`${half.low_ms} to ${half.high_ms}`, '95%', String(runs[0].chosen.leaders)]);
  const [band, line] = await page.getByRole('img', { name: /finalized/ }).locator('polygon, polyline')
    .evaluateAll((shapes) => shapes.map((shape) => shape.getBBox().width));
  assert.ok(band > line);
  await inspect(page, (width) => resolve(process.env.SUNDOG_GALLERY ?? scratch, `network-${width}.png`));
});
