// The page in a real browser. With SUNDOG_PICTURES=$PWD/docs/images it also makes the pictures of the manual.

import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, statSync } from 'node:fs';
import { createServer, request } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, afterEach, before, describe, test } from 'node:test';
import { pathToFileURL } from 'node:url';
import { promisify } from 'node:util';
import { Connection, Keypair, PublicKey, Transaction } from '@solana/web3.js';
import Ajv from 'ajv';
import axe from 'axe-core';
import { Localnet } from '../../../clients/npm/index.js';
import { FINALIZED_MS, until } from '../cluster.mjs';
import { VIEWS, WIDE, button, launch } from './browser.mjs';

const MEMO = new PublicKey('MemoSq4gqABAXKb96qnH8TysNcWxMyWCqXgDLGmfcHr');
const MARKUP = '</script><b id=markup>this memo stays text</b>';
const scratch = mkdtempSync(join(tmpdir(), 'sundog-page-'));
const sundog = (...words) => promisify(execFile)(process.env.SUNDOG_PROGRAM, words);
const errors = [];
const payer = Keypair.generate();
let localnet, browser, page, link;

const cluster = () => JSON.parse(readFileSync(join(localnet.directory, 'cluster.json')));
const click = (name, on = page) => button(on, name).click().then(() => on.evaluate(() => new Promise(requestAnimationFrame)));
const shows = (text, on = page) => on.getByText(text).filter({ visible: true }).last().waitFor();
const holds = (what, check) => until(what, FINALIZED_MS, async () => (await check()) || undefined);
const slot = async (on = page) => Number(await on.locator('#slot').textContent());
const rows = (name, on = page) => on.getByRole('table', { name }).locator('tbody tr')
  .evaluateAll((all) => all.map((row) => [...row.cells].map((cell) => cell.textContent)));

async function open(url) {
  const opened = await browser.newPage({ viewport: WIDE });
  opened.setDefaultTimeout(FINALIZED_MS);
  opened.on('console', (message) => message.type() === 'error' && errors.push(message.text()));
  opened.on('pageerror', (error) => errors.push(error.stack));
  await opened.goto(url);
  await button(opened, 'Time').waitFor();
  return opened;
}

async function view(name, on = page) {
  await click(name, on);
  await on.getByRole('heading', { name, exact: true }).waitFor();
}

/** Takes a picture of a view on a phone in the dark and on a desk in the light, and checks that everybody can use it. */
async function look(name) {
  await view(name);
  await page.evaluate(axe.source);
  for (const [width, colorScheme] of [[390, 'dark'], [1440, 'light']]) {
    await page.setViewportSize({ ...WIDE, width });
    await page.emulateMedia({ colorScheme });
    await holds(`${name} fits ${width} pixels`, () => page.evaluate(() => document.documentElement.scrollWidth <= innerWidth));
    const { violations } = await page.evaluate(() => globalThis.axe.run({ resultTypes: ['violations'] }));
    assert.deepEqual(violations.map(({ id, nodes }) => `${name}: ${id}: ${nodes[0].html}`), []);
    await page.evaluate(() => scrollTo(0, 0));
    await page.mouse.move(0, 0);
    const path = join(process.env.SUNDOG_PICTURES ?? scratch, `${name.toLowerCase()}-${width}.png`);
    await page.screenshot({ path, caret: 'initial' });
  }
}

/** The same while the page is paused. */
async function lookPaused(...names) {
  await click('Pause');
  for (const name of names) await look(name);
  await click('Live');
}

/** Waits for an event of node-2 or of the cluster after a time. Lockouts may last for hundreds of slots. */
function timeOf(words, since) {
  let next = 0;
  return until(words, 3 * FINALIZED_MS, async () => {
    const { about, notes, ...batch } = await (await fetch(`${cluster().page}/watch/notes/${next}`)).json();
    next = batch.next;
    return notes.find(({ at, node, what }) => at > since && [0, about.members[2].id].includes(node) && words.test(what.event))?.at;
  });
}

/**
 * Keeps node-2 from leading while it is parted from the others. A leader makes no further turn until its last block has
 * spread, so a partition during its turn may leave no fork to see.
 */
async function betweenTurns(part) {
  const connection = new Connection(localnet.nodes[2].rpc);
  await localnet.order('skip', 2);
  const afterItsTurn = (await connection.getSlot('processed')) + 8;
  await holds('a root above its blocks', async () => (await connection.getSlot('finalized')) > afterItsTurn);
  await part();
  // `heal` would end the partition too. A new fault replaces the old one.
  await localnet.order('skip', 2, '--for', '1s');
}

async function sendMemo(from) {
  const connection = new Connection(localnet.nodes[1].rpc, 'confirmed');
  const transaction = new Transaction(await connection.getLatestBlockhash());
  transaction.add({ programId: MEMO, keys: [], data: Buffer.from(MARKUP) }).sign(from);
  return connection.sendRawTransaction(transaction.serialize(), { skipPreflight: true });
}

async function paste(text, on = page) {
  await view('Transaction', on);
  await on.getByLabel('Signature').fill(text);
  await click('Show', on);
}

before(async () => {
  [localnet, browser] = await Promise.all([Localnet.start({ faults: true }), launch()]);
  link = (await sundog('localnet', 'page', '--dir', localnet.directory)).stdout.trim();
  page = await open(link);
});

after(async () => {
  await Promise.all([browser?.close(), localnet?.stop()]);
  rmSync(scratch, { recursive: true });
});

describe('the page', () => {
  afterEach(() => assert.deepEqual(errors.splice(0), []));

  test('shows the leader change, as the schedule says', async () => {
    const seen = new Set();
    await holds('two leaders', async () => seen.add(await page.locator('#leader', { hasText: 'node' }).textContent()).size > 1);
    const [[number, leader]] = await rows('Slots');
    const [identity] = await new Connection(localnet.nodes[0].rpc).getSlotLeaders(Number(number), 1);
    assert.equal(leader, localnet.nodes.find((node) => node.identity === identity.toBase58()).name);
  });

  test('follows a transaction from the wallet to finality, and its memo stays text', async () => {
    await localnet.fund(payer.publicKey);
    const signature = await sendMemo(payer);
    await paste(` https://explorer.example/tx/${signature}?cluster=custom `);
    const steps = [/node-1 received it over RPC/, /executed it in slot/, /broadcast in data shred/, /% of the stake so far/];
    for (const step of [...steps, /slot \d+ is confirmed/, /slot \d+ is finalized/, /finalized. It succeeded/, MARKUP]) await shows(step);
    assert.equal(await page.locator('#markup').count(), 0);
    await lookPaused('Transaction');
    await page.getByRole('button', { name: /^Follow shred/ }).first().click();
    await holds('the shred at every node', async () => (await rows('This shred')).length === 3);
    await lookPaused('Turbine');
  });

  test('says why a transaction did not land', async () => {
    await paste(await sendMemo(Keypair.generate()));
    await shows(/It has not landed: node-\d could not include it in its block: .*no record of a prior credit/);
    await shows(/node-1 forwarded it to the leader node-/);
    await paste(localnet.nodes[0].identity);
    await shows('That is not a signature');
    await paste('1'.repeat(64));
    await shows('No node has a record of it');
  });

  test('parts the network by a click, shows the fork, heals it by another, and shows the end of the fork', async () => {
    let parted;
    await betweenTurns(async () => {
      await view('Network');
      await click('Partition node-2');
      await button(page, 'node-2 to node-0: partitioned').waitFor();
      assert.deepEqual(cluster().network.groups, [[2]]);
      await view('Time');
      parted = await slot();
    });
    const isForked = ([number, leader, , fork, , voters]) => number >= parted && leader === 'node-2' && fork > 'A' && voters === '2';
    await holds('a fork', async () => (await rows('Slots')).some(isForked));
    await shows(/The cluster has been (degraded|halted) since slot \d+/);
    await shows(/Fix: sundog localnet heal/);
    await view('Network');
    await click('Heal the network');
    await button(page, 'node-2 to node-0: ok').waitFor();
    assert.equal(cluster().network, undefined);
    const began = await timeOf(/^the network is partitioned/, 0);
    await page.goto(`${cluster().page}/#at=${await timeOf(/^switched away from the fork/, began)}`);
    await shows(/node-2 switched away from the fork of slot \d+: \d+ % voted for \d+/);
    for (const name of ['Time', 'Numbers']) await look(name);
    await click('Previous block');
    await look('Towers');
    await page.goto(`${cluster().page}/#at=${began}`);
    await page.getByRole('heading', { name: 'Time' }).waitFor();
    for (const name of ['Network', 'Gossip']) await look(name);
    assert.equal((await rows('Gossip connectivity'))[2][1], 'nobody');
  });

  test('links to a moment, without the token', async () => {
    await click('Copy link');
    assert.doesNotMatch(page.url(), /token/);
    const other = await open(page.url());
    await holds('the same moment', async () => (await slot(other)) === (await slot()));
    await view('Network', other);
    assert.ok(await button(other, 'Kill node-0').isDisabled());
    await other.close();
  });

  test('slows a link, pauses, kills and restarts by keyboard alone', async () => {
    const press = async (name) => {
      const target = await button(page, name).elementHandle();
      const side = (element) => (element === document.activeElement ? 0 : element.compareDocumentPosition(document.activeElement));
      for (let tabs = 0, place; (place = await target.evaluate(side)); tabs += 1) {
        assert.ok(tabs < 100, `${name} cannot be reached`);
        await page.keyboard.press(place & 4 ? 'Shift+Tab' : 'Tab');
      }
      await page.keyboard.press('Enter');
    };
    for (const name of ['Live', 'Network', 'node-1 to node-2: ok']) await press(name);
    const orders = {
      'Slow down by 300 ms': 'from node-1 to node-2: 300 ms late',
      'Heal this link': 'from node-1 to node-2: healed',
      'Pause node-2': /\dnode-2 is paused/,
      'Resume node-2': /\dnode-2 has resumed/,
      'Kill node-2': /\dnode-2 is down/,
      'Restart node-2': /\dnode-2 has started/,
    };
    for (const [order, event] of Object.entries(orders)) {
      await press(order);
      await shows(event);
    }
  });

  test('is served by every node too', async () => {
    const own = await open(cluster().nodes[1].metrics.replace('metrics', ''));
    assert.deepEqual((await rows('Validators', own)).map((row) => row[2]), ['50 %', '30 %', '20 %']);
    for (const name of VIEWS) await view(name, own);
    await own.close();
  });

  test('opens from disk as a recording', async () => {
    const file = join(scratch, 'a recording.html');
    const signature = await sendMemo(payer);
    await paste(signature);
    await shows(/slot \d+ is confirmed/);
    await sundog('localnet', 'record', file, '--dir', localnet.directory);
    const replay = await open(pathToFileURL(file).href);
    await paste(signature, replay);
    for (const text of [MARKUP, 'node-2 has started']) await shows(text, replay);
    await replay.close();
  });

  test('shows a simulation with its shreds', async () => {
    const file = join(scratch, 'whole.html');
    await sundog('sim', '--seed', '567', '--slots', '4', '--loss', '20', '--page', file);
    const replay = await open(`${pathToFileURL(file)}#view=turbine&slot=10`);
    await shows(/\d+ recovered/, replay);
    for (const name of VIEWS) await view(name, replay);
    await replay.close();
  });

  test('marks the rule that a simulation broke, and steps backwards and forwards', async () => {
    const [file, search] = [join(scratch, 'broken.html'), ['sim', '--scenario', 'chaos', '--without', 'lockout']];
    const [, seed, rule] = (await sundog(...search, '--seeds', '0..20', '--out', join(scratch, 'shrunk.toml')).catch((failed) => failed)).stderr.match(/seed (\d+): (.*)/);
    await assert.rejects(sundog(...search, '--seed', seed, '--page', file), { code: 1 });
    const replay = await open(pathToFileURL(file).href);
    for (const text of [rule, /^invariant violated$/]) await shows(text, replay);
    const end = await slot(replay);
    await holds('an earlier slot', () => click('Previous block', replay).then(async () => (await slot(replay)) < end));
    await replay.getByText(/^invariant violated$/).waitFor({ state: 'detached' });
    await holds('the last slot', () => click('Next block', replay).then(async () => (await slot(replay)) === end));
    for (const name of VIEWS) await view(name, replay);
    await replay.close();
  });
});

describe('nobody else', () => {
  const KILL = JSON.stringify({ verb: 'kill', node: 0 });
  afterEach(() => assert.ok(cluster().nodes[0].pid));

  test('is served: not another host or origin, and no order without the token', async () => {
    const status = async (url, headers, body) => {
      const [answer] = await once(request(url, { method: body ? 'POST' : 'GET', headers }).end(body), 'response');
      return answer.resume().statusCode;
    };
    const [hub, node] = [cluster().page, cluster().nodes[0].metrics.replace('/metrics', '')];
    const token = { 'x-sundog-token': link.split('token=')[1] };
    for (const other of [{ origin: 'http://127.0.0.1:3000' }, { origin: 'null' }, { host: `site.example:${new URL(hub).port}` }]) {
      for (const url of [hub, `${hub}/watch/notes/0`, `${node}/watch/notes/0`]) assert.equal(await status(url, other), 403);
      assert.equal(await status(`${hub}/watch/act`, { ...token, ...other }, KILL), 403);
    }
    for (const wrong of [{}, { 'x-sundog-token': 'wrong' }]) assert.equal(await status(`${hub}/watch/act`, wrong, KILL), 403);
    assert.equal(await status(`${node}/watch/act`, token, KILL), 403);
    assert.equal(await status(`${hub}/watch/act`, token, KILL.padEnd(3000)), 413);
    assert.equal(await status(`${hub}/watch/act`, token, '{"verb":"heal"}'), 200);
    assert.equal(statSync(join(localnet.directory, 'control.json')).mode & 0o077, 0);
  });

  test('reads, presses or frames the page from another site', async () => {
    const frame = `<iframe src="${link}"></iframe>`;
    const site = createServer((_, answer) => answer.setHeader('content-type', 'text/html').end(frame)).listen(0, '127.0.0.1');
    await once(site, 'listening');
    const other = await browser.newPage();
    await other.goto(`http://127.0.0.1:${site.address().port}`, { timeout: FINALIZED_MS });
    const tried = await other.evaluate(async ([hub, token, body]) => (await Promise.allSettled([
      fetch(`${hub}/watch/notes/0`),
      fetch(`${hub}/watch/act`, { method: 'POST', body, mode: 'no-cors' }),
      fetch(`${hub}/watch/act`, { method: 'POST', body, headers: { 'x-sundog-token': token } }),
    ])).map(({ status }) => status), [cluster().page, link.split('token=')[1], KILL]);
    assert.deepEqual(tried, Array(3).fill('rejected'));
    assert.equal(await other.frames()[1].locator('#page').count(), 0);
    await other.close();
    site.close();
  });
});

test('REST answers as its OpenAPI description says', async () => {
  const [node, ...others] = localnet.nodes;
  const api = await (await fetch(`${node.rpc}/api/v1/openapi.json`)).json();
  const [ajv, answers] = [new Ajv({ strict: false }), {}];
  for (const [path, { get }] of Object.entries(api.paths)) {
    const answer = await fetch(node.rpc + path);
    const [type] = answer.headers.get('content-type').split(';');
    answers[get.operationId] = await (type === 'text/plain' ? answer.text() : answer.json());
    const schema = { ...get.responses[answer.status].content[type].schema, components: api.components };
    assert.ok(ajv.validate(schema, answers[get.operationId]), `${path}: ${ajv.errorsText()}`);
  }
  const identities = (nodes) => nodes.map(({ identity }) => identity).sort();
  assert.equal(answers.getNodeInfo.identity, node.identity);
  assert.deepEqual(identities(answers.getPeers.peers), identities(others));
  const block = await new Connection(node.rpc, 'confirmed').getBlockSignatures(answers.getLatestBlock.slot);
  assert.deepEqual([answers.getLatestBlock.blockhash, answers.getLatestBlock.transactions], [block.blockhash, block.signatures.length]);
  assert.equal((await fetch(`${node.rpc}/api/v1/none`)).status, 404);
});
