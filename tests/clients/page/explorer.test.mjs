// The explorer in a real browser, under both protocols. With SUNDOG_PICTURES it also makes the manual's explorer-1440.png.

import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { after, afterEach, before, beforeEach, describe, test } from 'node:test';
import { promisify } from 'node:util';
import { Connection, Keypair } from '@solana/web3.js';
import { Localnet } from '../../../clients/npm/index.js';
import { WIDE, becomes, button, holds, inspect, launch, noErrors, openIn, rowsOn, searchOn, showsOn } from './browser.mjs';
import { MARKUP, MARKUP_MEMO, MEMO, betweenTurns, fundedOn, signedFor, tokenSetup, transfer } from './wallet.mjs';
import { AMOUNT, IDL, NOTE, SAFE, WITHDRAW, writeWorkspace } from './workspace.mjs';

const SOL = 1e9;
const scratch = mkdtempSync(join(tmpdir(), 'sundog-explorer-'));
const manual = resolve(process.env.SUNDOG_PICTURES ?? scratch);
/** Where the pictures of all pages go, for a person to look at. */
const gallery = resolve(process.env.SUNDOG_GALLERY ?? scratch);
const workspace = writeWorkspace(scratch);
const sundog = async (...words) => (await promisify(execFile)(process.env.SUNDOG_PROGRAM, words)).stdout;
let browser, localnet, page;

const shows = (text) => showsOn(page, text);
const rows = (name) => rowsOn(page, name);
const search = (text) => searchOn(page, text);
const link = (name) => page.getByRole('link', { name, exact: true });
const title = (name) => page.getByRole('heading', { name, exact: true, level: 2 }).waitFor();
const choose = (name, value) => page.getByRole('combobox', { name }).selectOption(value);
const outcome = (name) => page.locator('#outcome').getByRole('heading', { name }).waitFor();
const send = async (instructions, ...signers) => (await signedFor(localnet.nodes[0], instructions, ...signers))();
const funded = (lamports) => fundedOn(localnet, localnet.nodes[0], lamports);
const hasNoMarkup = async () => assert.equal(await page.locator('#markup').count(), 0);
/** The names and values of the lists of facts inside an element. */
const facts = (within) => within.locator('.facts > div, .stats > div')
  .evaluateAll((all) => Object.fromEntries(all.map((fact) => [...fact.children].map((part) => part.textContent))));
const overview = () => facts(page.getByRole('region', { name: 'Overview' }));

/** For each node, whether its cell at a commitment is marked as different. */
async function marks(commitment) {
  const column = 1 + ['processed', 'confirmed', 'finalized'].indexOf(commitment);
  return (await rows('Each node’s view')).map((cells) => cells[column].startsWith('≠'));
}

async function start(options) {
  localnet = await Localnet.start(options);
  page = await openIn(browser, (await sundog('localnet', 'dashboard', '--dir', localnet.directory)).trim());
}

async function stop() {
  await page?.close();
  await localnet?.stop();
}

async function airdrop(amount) {
  await page.getByLabel('Amount in SOL').fill(amount);
  await button(page, 'Airdrop').click();
}

async function call(method, ...params) {
  const body = JSON.stringify({ jsonrpc: '2.0', id: 1, method, params });
  const response = await fetch(localnet.nodes[0].rpc, { method: 'POST', headers: { 'content-type': 'application/json' }, body });
  const { result, error } = await response.json();
  assert.equal(error, undefined);
  return result;
}

before(async () => {
  // A localnet reads the IDLs of the directory in which it starts.
  process.chdir(scratch);
  browser = await launch();
});

after(async () => {
  await browser?.close();
  rmSync(scratch, { recursive: true });
});

for (const [protocol, flags] of [['tower', []], ['alpenglow', ['--alpenglow']]]) describe(`the explorer under ${protocol}`, () => {
  const look = (name) => inspect(page, (width) => join(gallery, `${protocol}-${name}-${width}.png`));
  const wallet = Keypair.generate();
  before(() => start({ faults: true, flags: [...workspace, ...flags] }));
  after(stop);
  // Links keep the chosen node and commitment, so each test starts without them.
  beforeEach(() => page.goto(page.url().replace(/#.*/, '#view=time')));
  afterEach(() => localnet.order('heal').then(noErrors));

  test('finds an address, funds it, links on, and goes back', async () => {
    await search('no such thing');
    await shows('That is not a signature, an address or a slot');
    await search(`https://explorer.example/address/${wallet.publicKey}?cluster=custom`);
    await shows('There is no account at this address');
    await airdrop('1,5');
    await shows('Enter a positive amount of SOL');
    await airdrop('2.5');
    await shows('the airdrop is confirmed');
    await becomes(async () => (await overview()).balance, '2.5 SOL');
    await becomes(async () => (await rows('The account’s transactions')).map((cells) => cells.slice(1, 4)), [['✓ succeeded', 'system: transfer', '+2.5']]);
    await look('account');
    const url = page.url();
    await page.getByRole('status').getByRole('link').click();
    await outcome('Succeeded');
    await page.locator('#outcome').getByRole('link').click();
    await title(/^Block \d+$/);
    await page.goBack();
    await outcome('Succeeded');
    await page.goBack();
    await title('Account');
    assert.equal(page.url(), url);
  });

  test('reaches every transaction of a burst in the feed and in its block, and filters them', async () => {
    const sent = await Promise.all(Array.from({ length: 30 }, (_, index) => send([transfer(wallet, wallet, index + 1)], wallet)));
    const [failed, memo] = [await send([WITHDRAW], wallet), await send([MARKUP_MEMO], wallet)];
    const listed = (name) => page.getByRole('table', { name }).locator('th a').evaluateAll((all) => all.map((one) => one.title));
    await button(page, 'Transactions').click();
    // On a busy machine, some of them are also in blocks that were rolled back.
    await choose('Commitment', 'confirmed');
    await shows(/^Showing 25 of 33 transactions in slots 0 to \d+\. Votes are left out\.$/);
    await becomes(async () => (await rows('Transaction feed')).filter((cells) => cells[7] === '012').length, 25);
    await look('feed');
    const newest = await listed('Transaction feed');
    await link('Older').click();
    await shows(/^Showing 8 of 33/);
    const all = [...newest, ...(await listed('Transaction feed'))];
    assert.deepEqual([...sent, failed, memo].filter((signature) => !all.includes(signature)), []);
    await button(page, 'failed').click();
    await becomes(() => listed('Transaction feed'), [failed]);
    assert.equal((await rows('Transaction feed'))[0][2], `${IDL.metadata.name}: ${IDL.instructions[0].name}${IDL.errors[0].name}`);
    await hasNoMarkup();
    await button(page, 'all').click();
    await choose('Program', MEMO.toBase58());
    await page.reload();
    await becomes(() => listed('Transaction feed'), [memo]);

    const connection = new Connection(localnet.nodes[0].rpc, 'confirmed');
    const { slot } = await holds('its block', () => connection.getTransaction(memo));
    const block = await connection.getBlock(slot);
    await search(slot);
    await becomes(async () => (await overview()).blockhash, block.blockhash);
    const others = block.transactions.filter(({ transaction }) => transaction.message.programIds().every((id) => !`${id}`.startsWith('Vote1')));
    assert.deepEqual(await listed('The block’s transactions'), others.slice(0, 25).map(({ transaction }) => transaction.signatures[0]));
    await look('block');
    await search(slot + 100_000);
    await shows('This slot has not begun yet');
  });

  test('decodes inner instructions, a token and its account', async () => {
    const mint = Keypair.generate();
    const { account, instructions, mintTo } = tokenSetup(wallet, mint);
    await search(await send([...instructions, mintTo], wallet, mint));
    await outcome('Succeeded');
    const instruction = (path) => facts(page.locator('.calls > li', { has: page.locator('.path').getByText(path, { exact: true }) }));
    const [owner, source] = [instructions[1].programId.toBase58(), `${wallet.publicKey} signer writable`];
    assert.deepEqual(await instruction('3.2'), { lamports: '2039280', owner, space: '165', source, newAccount: `${account} writable` });
    assert.deepEqual(await instruction('4'), { amount: '125', mint: `${mint.publicKey} signer writable`, account: `${account} writable`, mintAuthority: source });
    await look('transaction');
    await link(mint.publicKey.toBase58()).first().click();
    await title('Token');
    await becomes(() => rows('Largest holders'), [[wallet.publicKey.toBase58(), account.toBase58(), '1.25']]);
    assert.equal(await page.locator('.stats dd').first().textContent(), '1.25');
    await look('token');
    await link(account.toBase58()).click();
    await title('Token account');
    await link(wallet.publicKey.toBase58()).click();
    await becomes(() => rows('Tokens'), [[mint.publicKey.toBase58(), account.toBase58(), '1.25']]);
  });

  test('decodes a program’s instruction and account with its IDL, exactly and as text', async () => {
    const [{ name, accounts: [safe], args: [amount] }] = IDL.instructions;
    const fields = { [amount.name]: String(AMOUNT), note: NOTE };
    const signature = await send([MARKUP_MEMO, WITHDRAW], wallet);
    await search(signature);
    await outcome('Failed');
    assert.deepEqual(await facts(page.getByRole('list', { name: 'Instructions' })), { memo: MARKUP, ...fields, [safe.name]: `${SAFE} writable` });
    assert.match(await page.getByRole('list', { name: 'Logs' }).textContent(), /<b id=markup>/);
    await hasNoMarkup();
    const explained = await sundog('explain', signature, '--dir', localnet.directory);
    for (const line of [`${amount.name} = ${AMOUNT}`, `${safe.name}: ${SAFE} (writable)`]) assert.ok(explained.includes(line), explained);
    await link(IDL.metadata.name).click();
    await title(`Program: ${IDL.metadata.name}`);
    assert.deepEqual(await rows('Instructions in its IDL'), [[name, `${amount.name}, note`, safe.name]]);
    await becomes(() => rows('Accounts that it owns'), [[SAFE.toBase58(), IDL.accounts[0].name, '41', '0.01 SOL']]);
    await hasNoMarkup();
    await look('program');
    await link(SAFE.toBase58()).click();
    await shows(`${IDL.metadata.name}: ${IDL.accounts[0].name}`);
    const shown = await overview();
    assert.deepEqual([shown[amount.name], shown.note], Object.values(fields));
    await hasNoMarkup();
  });

  test('marks a partitioned node on every page, until the banner’s button heals the network', async () => {
    const account = await fundedOn(localnet, localnet.nodes[2], SOL);
    await button(page, 'Faults').click();
    await button(page, 'Partition node-2').click();
    await button(page, 'node-2 to node-0: partitioned').waitFor();
    await search(account.publicKey);
    await airdrop('4');
    await becomes(() => marks('confirmed'), [false, false, true]);
    await shows('Nodes differ');
    await look('partition-account');
    await link('node-2').click();
    await becomes(async () => (await overview()).balance, '1 SOL');
    await choose('Node', '');
    await becomes(async () => (await rows('The account’s transactions')).map((cells) => cells[7]), ['012 ≠', '012']);
    await page.getByRole('table', { name: 'The account’s transactions' }).getByRole('link').first().click();
    await outcome('Succeeded');
    await becomes(() => marks('confirmed'), [false, false, true]);
    await page.locator('#outcome').getByRole('link').click();
    await title(/^Block \d+$/);
    await becomes(() => marks('processed'), [false, false, true]);
    await button(page, 'Transactions').click();
    await becomes(async () => (await rows('Transaction feed'))[0]?.[7], '012 ≠');
    await button(page, 'Forks').click();
    await look('partition-forks');
    await search(account.publicKey);
    await button(page, 'Run the fix').click();
    await becomes(() => marks('confirmed'), [false, false, false]);
    await shows('no active faults');
  });

  // Under Alpenglow, a minority builds no fork.
  if (protocol === 'tower') test('shows the fork of a transaction that was rolled back', async () => {
    const minority = localnet.nodes[2];
    const [spender, payee] = [await fundedOn(localnet, minority, 3 * SOL + 5000), await fundedOn(localnet, minority, 10 * SOL)];
    const pay = await signedFor(minority, [transfer(spender, payee, SOL)], spender);
    await betweenTurns(localnet, async () => {
      await localnet.order('partition', 2);
      // The majority sees the payer emptied, so the payment cannot land again after the partition.
      await send([transfer(spender, payee, 3 * SOL)], spender);
      await pay();
    });
    const signature = await pay();
    const connection = new Connection(minority.rpc, 'processed');
    await becomes(() => pay().then(() => connection.getBalance(payee.publicKey)), 11 * SOL);
    await search(signature);
    await outcome('Processed, not confirmed');
    await becomes(() => marks('processed'), [false, false, true]);
    await look('partition-transaction');
    await search(payee.publicKey);
    await becomes(() => marks('confirmed'), [false, false, true]);
    await becomes(async () => (await rows('The account’s transactions')).length, 3);
    await page.screenshot({ path: join(manual, 'explorer-1440.png'), caret: 'initial', clip: { x: 0, y: 0, width: WIDE.width, height: 710 } });
    await localnet.order('heal');
    await search(signature);
    await outcome('Rolled back');
    await shows(/^node-2 built slot \d+ on a fork that branched off after slot \d+\. The cluster confirmed the fork of slot \d+ instead/);
    await page.getByRole('region', { name: 'Timeline' }).locator('h4.bad', { hasText: /^The fork of slot \d+ was abandoned/ }).first().waitFor();
    await look('rolled-back');
    await button(page, 'Transactions').click();
    await button(page, 'rolled back').click();
    await page.getByRole('table', { name: 'Transaction feed' }).getByTitle(signature).waitFor();
  });
});

describe('the explorer of a fork with cheatcodes and without faults', () => {
  let source, remote;
  before(async () => {
    source = await Localnet.start({ flags: ['--validators', '1', '--instant'] });
    remote = await fundedOn(source, source.nodes[0], 7 * SOL);
    await holds('its root', () => new Connection(source.nodes[0].rpc, 'finalized').getBalance(remote.publicKey));
    await start({ flags: ['--validators', '1', '--instant', '--reads', 'latest', '--fork', source.nodes[0].rpc] });
  });
  after(() => stop().finally(() => source?.stop()));
  afterEach(noErrors);

  test('imports no account by showing it', async () => {
    await search(remote.publicKey);
    for (const text of ['This fork has not imported the account', 'No transaction in the ledger', 'apps that ask for finalized data']) await shows(text);
    // An import would be confirmed before a transaction that is sent after it.
    await funded(SOL);
    await page.reload();
    await shows('This fork has not imported the account');
    assert.equal((await call('getBalance', remote.publicKey)).value, 7 * SOL);
    await becomes(async () => (await overview()).balance, '7 SOL');
  });

  test('decodes an account with an IDL that a cheatcode registered', async () => {
    const [address, owner] = [Keypair.generate().publicKey, Keypair.generate().publicKey];
    await call('surfnet_registerIdl', { ...IDL, address: owner });
    const data = Buffer.from([...IDL.accounts[0].discriminator, ...WITHDRAW.data.subarray(8)]).toString('hex');
    await call('surfnet_setAccount', address, { lamports: SOL, owner, data });
    await search(address);
    await becomes(async () => (await overview()).note, NOTE);
  });

  test('finds a block by the slot that an app sees after time travel', async () => {
    await call('surfnet_timeTravel', { absoluteSlot: 5_000_000 });
    const payer = await funded(SOL);
    const signature = await send([transfer(payer, payer, 1)], payer);
    const { slot } = await holds('its block', () => call('getTransaction', signature, { commitment: 'confirmed' }));
    await search(signature);
    await shows(`It is in slot ${slot},`);
    await search(slot);
    await page.getByRole('table', { name: 'The block’s transactions' }).getByTitle(signature).waitFor();
    await title(`Block ${slot}`);
    assert.match((await overview())['ledger slot'], /^\d{1,5}, as the logs count it$/);
  });

  test('offers to kill a node, but not to partition it', async () => {
    await button(page, 'Faults').click();
    await shows('need a localnet that was started with --faults');
    assert.deepEqual([await button(page, 'Partition node-0').isDisabled(), await button(page, 'Kill node-0').isDisabled()], [true, false]);
  });
});
