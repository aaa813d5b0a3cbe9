// The page in a real browser. With SUNDOG_PICTURES=$PWD/docs/images it also makes the pictures of the manual.

import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, statSync } from 'node:fs';
import { createServer, request } from 'node:http';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { after, afterEach, before, describe, test } from 'node:test';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { promisify } from 'node:util';
import { gunzipSync } from 'node:zlib';
import { Connection, Keypair } from '@solana/web3.js';
import Ajv from 'ajv';
import { Localnet } from '../../../clients/npm/index.js';
import { FINALIZED_MS, until } from '../cluster.mjs';
import { VIEWS, WIDE, button, eventsOn, fitsOn, holds, inspect, launch, noErrors, openIn, rowsOn, searchOn, showsOn } from './browser.mjs';
import { MARKUP, MARKUP_MEMO, betweenTurns, fundedOn, signedFor, tokenSetup, transfer } from './wallet.mjs';
import { IDL, WITHDRAW, writeWorkspace } from './workspace.mjs';

/** Pictures are named after the views in links, which some tabs are not. */
const PICTURE_NAMES = { Forks: 'time', Faults: 'network', Metrics: 'numbers' };
const scratch = mkdtempSync(join(tmpdir(), 'sundog-page-'));
const pictures = resolve(process.env.SUNDOG_PICTURES ?? scratch);
const sundog = (...words) => promisify(execFile)(process.env.SUNDOG_PROGRAM, words);
const payer = Keypair.generate();
let localnet, browser, page, link;

const cluster = () => JSON.parse(readFileSync(join(localnet.directory, 'cluster.json')));
const click = (name, on = page) => button(on, name).click().then(() => on.evaluate(() => new Promise(requestAnimationFrame)));
const shows = (text, on = page) => showsOn(on, text);
const slot = async (on = page) => Number(await on.locator('#slot').textContent());
const rows = (name, on = page) => rowsOn(on, name);
const items = (name, on = page) => on.getByRole('list', { name }).getByRole('listitem').allTextContents();
const outcome = (title, on = page) => on.locator('#outcome').getByRole('heading', { name: title }).waitFor();
const colour = (locator) => locator.evaluate((element) => getComputedStyle(element).color);
const open = (url) => openIn(browser, url);
const fits = (width, on = page) => fitsOn(on, width);
const paste = (text, on = page) => searchOn(on, text);

async function view(name, on = page) {
  await click(name, on);
  await on.getByRole('heading', { name, exact: true, level: 2 }).waitFor();
}

const photograph = (name) => inspect(page, (width) => join(pictures, `${name}-${width}.png`));

async function look(name) {
  await view(name);
  await photograph(PICTURE_NAMES[name] ?? name.toLowerCase());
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

const signed = (instructions, ...signers) => signedFor(localnet.nodes[1], instructions, ...signers);
const send = async (instructions, ...signers) => (await signed(instructions, ...signers))();
const sendMemo = (from) => send([MARKUP_MEMO], from);
const funded = (lamports) => fundedOn(localnet, localnet.nodes[1], lamports);

/** The row of the newest failure that has this text. */
const failure = (text, on = page) => on.getByRole('table', { name: 'Recent failures' }).getByRole('row').filter({ hasText: text }).first();

before(async () => {
  const flags = writeWorkspace(scratch);
  // A localnet reads the IDLs of the directory in which it starts.
  process.chdir(scratch);
  [localnet, browser] = await Promise.all([Localnet.start({ faults: true, flags }), launch()]);
  link = (await sundog('localnet', 'dashboard', '--dir', localnet.directory)).stdout.trim();
  page = await open(link);
});

after(async () => {
  await Promise.all([browser?.close(), localnet?.stop()]);
  rmSync(scratch, { recursive: true });
});

describe('the page', () => {
  afterEach(noErrors);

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
    const steps = [/node-1 received it over RPC/, /executed it in slot/, /broadcast in data shred/, /had votes from \d+% of the stake/];
    for (const step of [...steps, /slot \d+ is confirmed/, /slot \d+ is finalized/, /which is finalized/, MARKUP]) await shows(step);
    await outcome('Succeeded');
    assert.equal(await page.locator('#markup').count(), 0);
    await page.getByRole('button', { name: /^Follow shred/ }).first().click();
    await holds('the shred at every node', async () => (await rows('This shred')).length === 3);
    await click('Pause');
    await photograph('turbine');
    await click('Live');
  });

  test('says why a transaction did not land', async () => {
    const signature = await sendMemo(Keypair.generate());
    await paste(signature);
    await shows(/It has not landed: node-\d could not include it in its block: .*no record of a prior credit/);
    await shows(/node-1 forwarded it to the leader node-/);
    await outcome('Dropped');
    await view('Transactions');
    await failure(signature.slice(0, 12)).getByText('dropped', { exact: true }).waitFor();
    await paste(signature.slice(0, 60));
    await shows('That is not a signature');
    await paste('1'.repeat(64));
    await shows('No node has a record of it');
  });
});

describe('a failed transaction', () => {
  afterEach(noErrors);

  test('names an error from the IDL, whose texts stay text', async () => {
    const signature = await send([MARKUP_MEMO, WITHDRAW], payer);
    const [{ name, msg }] = IDL.errors;
    await view('Transactions');
    await failure(name).getByTitle(signature).click();
    await outcome(`Failed: ${name}`);
    for (const text of [`${msg} (error 6000, 0x1770)`, `${IDL.metadata.name}: ${IDL.instructions[0].name}`, MARKUP]) await shows(text);
    assert.equal(await page.locator('#markup').count(), 0);
    await view('Transactions');
    assert.equal((await rows('Recent failures')).filter(([text]) => signature.startsWith(text.slice(0, 12))).length, 1);
  });

  test('explains a preflight rejection, until the transaction lands after all', async () => {
    const wallet = await funded(1e9);
    const submit = await signed([transfer(wallet, payer, 1.5e9)], wallet);
    await assert.rejects(submit(false), /Simulation failed/);
    await failure('rejected').getByRole('link').first().click();
    await outcome('Rejected by preflight: ResultWithNegativeLamports');
    for (const text of ['fee, not charged', /insufficient lamports \d+, need 1500000000/]) await shows(text);
    await localnet.fund(wallet.publicKey, 1e9);
    await submit();
    await outcome('Succeeded');
    await view('Transactions');
    await holds('no rejection in the list', async () => (await rows('Recent failures')).every(([, kind]) => kind !== 'rejected'));
  });

  test('shows token balances before and after', async () => {
    const [wallet, mint] = [await funded(1e9), Keypair.generate()];
    const { account, instructions, mintTo } = tokenSetup(wallet, mint);
    await paste(await send([...instructions, mintTo], wallet, mint));
    await shows(account.toBase58());
    const [[address, , ...amounts], ...others] = await rows('Token balances');
    assert.deepEqual([address, amounts, others], [account.toBase58(), ['0', '1.25', '+1.25'], []]);
    await page.getByRole('table', { name: 'Token balances' }).getByTitle(mint.publicKey.toBase58()).waitFor();
  });

  test('marks the inner instruction that failed, with the logs, the costs and the balances', async () => {
    // This pays for the mint, but not for the token account.
    const [wallet, mint] = [await funded(3_000_000), Keypair.generate()];
    await paste(await send([...tokenSetup(wallet, mint).instructions, transfer(wallet, payer, 1)], wallet, mint));
    await outcome('Failed: ResultWithNegativeLamports');
    await shows(/slot \d+ is confirmed, and so is the failure/);
    const marks = (await page.locator('.call-title').allTextContents()).map((text) => [text.match(/[\d.]+/)[0], text.match(/caller|failed here|not run|$/)[0]]);
    assert.deepEqual(marks, [['1', ''], ['2', ''], ['3', 'caller'], ['3.1', ''], ['3.2', 'failed here'], ['4', 'not run']]);
    assert.ok((await items('Logs')).includes('Transfer: insufficient lamports 1528400, need 2039280'));
    assert.match(await page.locator('.costs').textContent(), /^compute units[1-9][\d,]+fee10,000 lamports$/);
    assert.deepEqual((await rows('SOL balances'))[0], [wallet.publicKey.toBase58(), '0.003', '0.00299', '−0.00001']);
    assert.equal(await page.locator('#outcome.good, .steps .good').count(), 0);
    await photograph('transaction');
  });
});

describe('the page of a cluster with faults', () => {
  afterEach(noErrors);

  test('parts the network by a click, shows the fork, heals it by another, and shows the end of the fork', async () => {
    let parted;
    await betweenTurns(localnet, async () => {
      await view('Faults');
      await click('Partition node-2');
      await button(page, 'node-2 to node-0: partitioned').waitFor();
      assert.deepEqual(cluster().network.groups, [[2]]);
      await view('Forks');
      parted = await slot();
    });
    const isForked = ([number, leader, , fork, , voters]) => number >= parted && leader === 'node-2' && fork > 'A' && voters === 'node-2';
    await holds('a fork', async () => (await rows('Slots')).some(isForked));
    await shows(/Cluster (degraded|halted) since slot \d+/);
    await shows(/Fix: sundog localnet heal/);
    await view('Faults');
    await click('Heal the network');
    await button(page, 'node-2 to node-0: ok').waitFor();
    assert.equal(cluster().network, undefined);
    const began = await timeOf(/^the network is partitioned/, 0);
    await page.goto(`${cluster().page}/#at=${await timeOf(/^switched away from the fork/, began)}`);
    await shows(/node-2 switched away from the fork of slot \d+: \d+ % voted for \d+/);
    await click('Previous block');
    for (const name of ['Forks', 'Metrics', 'Towers']) await look(name);
    await page.goto(`${cluster().page}/#at=${began}`);
    await page.getByRole('heading', { name: 'Forks', level: 2 }).waitFor();
    await look('Faults');
    await view('Gossip');
    await inspect(page, (width) => join(scratch, `gossip-partition-${width}.png`));
    assert.equal((await rows('Gossip connectivity'))[2][1], 'nobody');
  });

  test('links to a moment, without the token', async () => {
    await click('Copy link');
    assert.doesNotMatch(page.url(), /token/);
    const other = await open(page.url());
    await holds('the same moment', async () => (await slot(other)) === (await slot()));
    assert.ok(await button(other, 'Send a transfer').isDisabled());
    await view('Faults', other);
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
    for (const name of ['Live', 'Faults', 'node-1 to node-2: ok']) await press(name);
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
});

describe('the page from another source', () => {
  afterEach(noErrors);

  test('is served by every node too', async () => {
    const own = await open(cluster().nodes[1].metrics.replace('metrics', ''));
    assert.deepEqual((await rows('Validators', own)).map((row) => row[2]), ['50 %', '30 %', '20 %']);
    for (const name of VIEWS) await view(name, own);
    await paste(payer.publicKey, own);
    await holds('one row', async () => (await rows('Each node’s view', own)).length === 1);
    assert.ok(await button(own, 'Airdrop').isDisabled());
    await own.close();
  });

  test('opens from disk as a recording', async () => {
    const file = join(scratch, 'a recording.html');
    const signature = await sendMemo(payer);
    await paste(signature);
    await shows(/slot \d+ is confirmed/);
    await sundog('localnet', 'save-dashboard', file, '--dir', localnet.directory);
    const replay = await open(pathToFileURL(file).href);
    await paste(signature, replay);
    await shows(MARKUP, replay);
    await replay.locator('#outcome').getByRole('link').click();
    await shows(/each node’s view need a running cluster/, replay);
    await paste(payer.publicKey, replay);
    await shows('Accounts, tokens and programs need a running cluster', replay);
    await view('Transactions', replay);
    await shows('The live feed needs a running cluster', replay);
    await view('Forks', replay);
    await shows('node-2 has started', replay);
    await replay.close();
  });

  test('shows a simulation with its shreds', async () => {
    const file = join(scratch, 'whole.html');
    await sundog('sim', '--seed', '567', '--slots', '4', '--loss', '20', '--save-dashboard', file);
    const replay = await open(`${pathToFileURL(file)}#view=turbine&slot=10`);
    await shows(/\d+ recovered/, replay);
    // The slot is not rooted, so each node has recorded a different number of coding shreds.
    const counts = (await rows('Arrivals', replay)).map(([, , , , count, sources]) =>
      [Number(count), sources.split('; ').reduce((all, source) => all + parseInt(source), 0)]);
    assert.deepEqual(counts, Array(3).fill([counts[0][0], counts[0][0]]));
    for (const name of VIEWS) await view(name, replay);
    await replay.close();
  });

  test('names the protocol, and has no lockouts in the legend under Alpenglow', async () => {
    for (const [protocol, flags] of [['Tower BFT', []], ['Alpenglow', ['--alpenglow']]]) {
      const file = join(scratch, `${protocol}.html`);
      await sundog('sim', '--slots', '4', ...flags, '--save-dashboard', file);
      const replay = await open(pathToFileURL(file).href);
      await shows(`· ${protocol}`, replay);
      const legend = await replay.getByRole('group', { name: 'Legend' }).textContent();
      assert.deepEqual(['lockout', '⅔', 'certificate'].filter((word) => legend.includes(word)), flags.length ? ['certificate'] : ['lockout', '⅔']);
      await replay.close();
    }
  });

  test('marks the rule that a simulation broke, and steps backwards and forwards', async () => {
    const [file, search] = [join(scratch, 'broken.html'), ['sim', '--chaos', '--without', 'lockout']];
    const [, seed, rule] = (await sundog(...search, '--seeds', '0..20', '--out', join(scratch, 'shrunk.toml')).catch((failed) => failed)).stderr.match(/seed (\d+): (.*)/);
    await assert.rejects(sundog(...search, '--seed', seed, '--save-dashboard', file), { code: 1 });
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

/** The report of story.toml, which is simulated once. */
let storyUrl, storyNotes, story;

async function openStory() {
  if (story) return;
  await sundog('scenario', 'run', fileURLToPath(new URL('story.toml', import.meta.url)), '--report', scratch);
  storyUrl = pathToFileURL(join(scratch, 'story.html'));
  const [, packed] = readFileSync(storyUrl, 'utf8').match(/type="text\/plain">([^<]+)/);
  storyNotes = JSON.parse(gunzipSync(Buffer.from(packed, 'base64'))).batch.notes;
  story = await open(storyUrl.href);
}

const noted = (matches) => storyNotes.find(({ what }) => matches(what));
const eventAt = (words) => noted(({ event }) => event?.startsWith(words)).at;

async function visit(at) {
  await story.goto(`${storyUrl}#at=${at}`);
  await view('Forks', story);
}

describe('the report of a scenario', () => {
  before(openStory);
  afterEach(noErrors);

  test('lists its failed transaction, and explains it', async () => {
    await view('Transactions', story);
    await failure('failed', story).getByRole('link').first().click();
    await outcome(/Failed: \w+/, story);
    await shows('failed here', story);
  });

  test('shows the faults, the diagnosis and no clipped table in every view', async () => {
    await visit(eventAt('the network is partitioned: 0 | 1,2') + 3000);
    for (const name of VIEWS) {
      await view(name, story);
      await fits(390, story);
      const banner = story.getByRole('region', { name: 'Diagnosis' });
      assert.match(await banner.textContent(), /^Cluster halted since slot \d+partition 0 \| 1,2.*at most 50 % of the stake/);
      const { y, height } = await banner.boundingBox();
      assert.ok(y + height < WIDE.height / 2, `${name}: the diagnosis is out of sight`);
    }
    await fits(WIDE.width, story);
  });

  test('keeps the last blocks in the chart of a halt, which starts in the upper third of a phone', async () => {
    await visit(eventAt('the network is partitioned: 0 | 1,2') + 20_000);
    await fits(390, story);
    assert.ok((await story.locator('.opens').count()) > 0);
    assert.ok((await story.getByRole('img').boundingBox()).y < WIDE.height / 3);
    await fits(WIDE.width, story);
  });

  test('weighs the forks, and marks the vote whose lockout blocks a node', async () => {
    const lockout = /the vote for (\d+) is locked out until (\d+)/;
    const lockoutIn = ({ state }) => state?.holds?.find(({ text }) => lockout.test(text));
    const { at, what } = noted(lockoutIn);
    const [, vote, end] = lockoutIn(what).text.match(lockout);
    await visit(at);
    assert.deepEqual(await story.locator('.weight').allTextContents(), ['80 %', '20 %']);
    assert.deepEqual((await rows('Forks', story)).map(([, stake]) => stake), ['80 %', '20 %']);
    assert.equal((await rows('Validators', story))[2][1], `locked out until ${end} by its vote for ${vote}`);
    assert.equal(await story.locator('.lockout circle').count(), 1);
    await view('Towers', story);
    await click('node-2', story);
    const blocking = (await rows('The votes of node-2', story)).filter((row) => row[4] === 'blocks voting');
    assert.deepEqual(blocking.map(([slot, , , until]) => [slot, until]), [[vote, end]]);
  });

  test('marks withheld votes, and counts them for no block', async () => {
    await visit(eventAt('node-2 withholds votes') + 1500);
    assert.match((await rows('Validators', story))[2].join('|'), /^node-2\|withholding votes\|.*\d+, withheld/);
    const marked = await story.getByRole('img').locator('.withheld').count();
    assert.ok(marked >= 10, `${marked} votes are marked`);
    const [, , , , , voters, stake] = (await rows('Slots', story)).find((row) => row[2] === 'confirmed');
    assert.deepEqual([voters, stake], ['node-0, node-1', '80 %']);
    await view('Towers', story);
    await click('node-2', story);
    assert.equal((await rows('The votes of node-2', story)).filter((row) => row[4] === 'withheld').length, marked);
  });
});

describe('the events and colors of a report', () => {
  before(openStory);
  afterEach(noErrors);

  test('collapse repeats, and expand them on request', async () => {
    await visit(eventAt('the network is partitioned: 0 | 1,2') + 5000);
    const events = story.getByRole('region', { name: 'Events' }).getByRole('listitem');
    const repeated = events.filter({ hasText: /node-0 does not vote for \d+: it fails the vote threshold/ });
    const toggle = repeated.first().getByRole('button', { name: /^\d+ times since/ });
    const [times, shown] = [parseInt(await toggle.textContent()), await repeated.count()];
    assert.ok(times > shown, `${shown} rows for ${times} events`);
    await click(await toggle.textContent(), story);
    assert.equal(await repeated.count(), shown + times - 1);
  });

  test('belong to their own tabs, while every tab has the faults', async () => {
    await visit(eventAt('the network is partitioned: 0 | 1,2') + 5000);
    const owners = [
      [/fails the vote threshold/, ['Forks', 'Towers']],
      [/built slot \d+ on \d+, skipping/, ['Forks', 'PoH', 'Metrics']],
      [/recorded \d+ transaction/, ['PoH']],
      [/forwarded \d+ transaction/, ['Gulf Stream']],
      [/had every data shred/, ['Turbine']],
      [/the network is partitioned/, VIEWS],
    ];
    for (const name of VIEWS.filter((each) => each !== 'Transactions')) {
      await view(name, story);
      const events = await eventsOn(story);
      for (const [event, tabs] of owners) assert.equal(event.test(events), tabs.includes(name), `${event} in ${name}:\n${events}`);
    }
    await click('all events', story);
    assert.match(await eventsOn(story), /fails the vote threshold/);

    await view('Faults', story);
    for (let step = 0; step < 2; step += 1) await click('Previous event', story);
    assert.doesNotMatch(await eventsOn(story), /partitioned: 0 \| 1,2/);
  });

  test('give no node the color of a state', async () => {
    await visit(eventAt('node-2 withholds votes'));
    const names = await story.getByRole('table', { name: 'Validators' }).locator('th span').all();
    const states = ['good', 'warn', 'bad', 'grey'].map((kind) => story.locator(`.legend .${kind}`).first());
    for (const colorScheme of ['dark', 'light']) {
      await story.emulateMedia({ colorScheme });
      assert.equal(new Set(await Promise.all([...names, ...states].map(colour))).size, 7);
    }
  });
});

describe('nobody else', () => {
  const KILL = JSON.stringify({ verb: 'kill', node: 0 });
  const TRANSFER = JSON.stringify({ verb: 'transfer' });
  afterEach(() => assert.ok(cluster().nodes[0].pid));

  test('is served: not another host or origin, and no order without the token', async () => {
    const status = async (url, headers, body) => {
      const [answer] = await once(request(url, { method: body ? 'POST' : 'GET', headers }).end(body), 'response');
      return answer.resume().statusCode;
    };
    const [hub, node] = [cluster().page, cluster().nodes[0].metrics.replace('/metrics', '')];
    const token = { 'x-sundog-token': link.split('token=')[1] };
    const reads = [hub, node].flatMap((server) => [`${server}/watch/notes/0`, `${server}/watch/explore/feed`]);
    const airdrop = JSON.stringify({ verb: 'airdrop', address: payer.publicKey, lamports: '1' });
    for (const other of [{ origin: 'http://127.0.0.1:3000' }, { origin: 'null' }, { host: `site.example:${new URL(hub).port}` }]) {
      for (const url of [hub, ...reads]) assert.equal(await status(url, other), 403);
      for (const order of [KILL, TRANSFER, airdrop]) assert.equal(await status(`${hub}/watch/act`, { ...token, ...other }, order), 403);
    }
    for (const order of [KILL, TRANSFER, airdrop]) {
      for (const wrong of [{}, { 'x-sundog-token': 'wrong' }]) assert.equal(await status(`${hub}/watch/act`, wrong, order), 403);
      assert.equal(await status(`${node}/watch/act`, token, order), 403);
    }
    assert.equal(await status(`${hub}/watch/explore/account/nonsense`, {}), 400);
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

test('under Alpenglow, certificates take the place of towers and show the path of each block', async () => {
  const file = join(scratch, 'alpenglow.html');
  await sundog('sim', '--alpenglow', '--seed', '1', '--slots', '12', '--save-dashboard', file);
  const opened = await open(pathToFileURL(file).href);
  await opened.getByRole('slider').press('End');
  for (const name of VIEWS) await view(name === 'Towers' ? 'Certificates' : name, opened);
  await view('Certificates', opened);
  const slots = await rows('The certificates of node-0', opened);
  assert.ok(slots.some(([, path, notarize]) => path === 'finalized, fast path' && notarize === '100 %'), JSON.stringify(slots));
  await fits(390, opened);
  await opened.close();
  noErrors();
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
