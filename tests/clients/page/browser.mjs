// The system's Chromium, or the browser that CHROMIUM names, and what every test does with a page.

import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import axe from 'axe-core';
import { chromium } from 'playwright-core';
import { FINALIZED_MS, until } from '../cluster.mjs';

export const VIEWS = ['Forks', 'Transactions', 'Gulf Stream', 'PoH', 'Turbine', 'Gossip', 'Towers', 'Faults', 'Metrics'];
export const WIDE = { width: 1440, height: 900 };
const errors = [];

export const launch = () => chromium.launch({ executablePath: process.env.CHROMIUM ?? '/usr/bin/chromium' });
export const button = (page, name) => page.getByRole('button', { name, exact: true });
export const holds = (what, check) => until(what, FINALIZED_MS, async () => (await check()) || undefined);
export const noErrors = () => assert.deepEqual(errors.splice(0), []);
/** The same for a test that stops the server, whose failed requests the browser logs. */
export const onlyNetworkErrors = () => assert.deepEqual(errors.splice(0).filter((text) => !text.includes('net::ERR_')), []);
export const nextFrame = (page) => page.evaluate(() => new Promise(requestAnimationFrame));
export const showsOn = (page, text) => page.getByText(text).filter({ visible: true }).last().waitFor();
export const rowsOn = (page, name) => page.getByRole('table', { name }).locator('tbody tr')
  .evaluateAll((all) => all.map((row) => [...row.cells].map((cell) => cell.textContent)));
export const eventsOn = async (page) => (await page.getByRole('region', { name: 'Events' }).getByRole('listitem').allTextContents()).join('\n');

export const sundogIn = async ({ directory }, ...words) =>
  (await promisify(execFile)(process.env.SUNDOG_PROGRAM, [...words.map(String), '--dir', directory])).stdout.trim();

/** Waits until `read` returns what is expected, and shows the difference if it never does. */
export async function becomes(read, expected) {
  await holds('the expected value', async () => assert.deepEqual(await read(), expected) ?? true);
}

/** Presses the button that sends a transfer, and returns its signature. */
export async function sendTransferOn(page) {
  const answered = page.waitForResponse(/watch\/act$/);
  await button(page, 'Send a transfer').click();
  const { ok, message } = await (await answered).json();
  assert.ok(ok, message);
  return message.split(' ').at(-1);
}

/** Opens a dashboard. `noErrors` fails if it logs or throws one. */
export async function openIn(browser, url) {
  const page = await browser.newPage();
  await page.setViewportSize(WIDE);
  page.setDefaultTimeout(FINALIZED_MS);
  page.on('console', (message) => message.type() === 'error' && errors.push(message.text()));
  page.on('pageerror', (error) => errors.push(error.stack));
  await page.goto(url);
  await button(page, 'Forks').waitFor();
  return page;
}

export async function searchOn(page, text) {
  await page.getByRole('search').getByRole('textbox').fill(String(text));
  await page.keyboard.press('Enter');
  await nextFrame(page);
}

/** Resizes the window, and checks that neither the page nor any table in it is cut off at the side. */
export async function fitsOn(page, width) {
  await page.setViewportSize({ ...WIDE, width });
  // A resize is observed at the end of one frame, and drawn in the next.
  for (let frame = 0; frame < 2; frame += 1) await nextFrame(page);
  const clipped = await page.locator('html, .scrolls, .card').evaluateAll((all) =>
    all.filter((element) => element.scrollWidth > element.clientWidth).map((element) => element.ariaLabel ?? element.localName));
  assert.deepEqual(clipped, [], `clipped at ${width} pixels`);
}

/** Checks that everybody can use the page, on a phone in the dark and on a desk in the light, and takes pictures of both. */
export async function inspect(page, pathOf) {
  await page.evaluate(axe.source);
  for (const [width, colorScheme] of [[390, 'dark'], [1440, 'light']]) {
    await page.emulateMedia({ colorScheme });
    await fitsOn(page, width);
    const path = pathOf(width);
    await page.evaluate(() => scrollTo(0, 0));
    await page.mouse.move(0, 0);
    await page.screenshot({ path, caret: 'initial' });
    const { violations } = await page.evaluate(() => globalThis.axe.run({ resultTypes: ['violations'] }));
    assert.deepEqual(violations.map(({ id, nodes }) => `${path}: ${id}: ${nodes[0].html}`), []);
    const wrapped = await page.locator('.badge:not(.fault)').evaluateAll((all) =>
      all.filter((badge) => badge.offsetHeight > 1.8 * parseFloat(getComputedStyle(badge).lineHeight)).map((badge) => badge.textContent));
    assert.deepEqual(wrapped, [], `badges wrap at ${width} pixels`);
    const small = await page.locator('button, select, input[type=text]').evaluateAll((all) =>
      all.filter((control) => control.offsetHeight < 44).map((control) => control.outerHTML));
    if (width === 390) assert.deepEqual(small, [], 'too small for a finger');
  }
}
