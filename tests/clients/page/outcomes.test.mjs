// What the explorer says became of a transaction, compared with RPC: across a partition, a dead node and a resume.

import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { after, afterEach, before, describe, test } from 'node:test';
import { Connection, Keypair, PublicKey, SystemProgram, TransactionMessage, VersionedTransaction } from '@solana/web3.js';
import { Localnet } from '../../../clients/npm/index.js';
import {
  becomes, button, fitsOn, holds, inspect, launch, nextFrame, noErrors, onlyNetworkErrors, openIn, rowsOn, searchOn, sendTransferOn, showsOn, sundogIn,
} from './browser.mjs';
import { betweenTurns, fundedOn, signedFor, transfer } from './wallet.mjs';

const SOL = 1e9;
const HISTORY = 'The account’s transactions';
const TOKEN_2022 = new PublicKey('TokenzQdBNbLqP5VEhdkAS6EPFLC1PHnBqCXEpPxuEb');
const scratch = mkdtempSync(join(tmpdir(), 'sundog-outcomes-'));
const gallery = resolve(process.env.SUNDOG_GALLERY ?? scratch);
let browser, context, localnet, page;

const shows = (text) => showsOn(page, text);
const search = (text) => searchOn(page, text);
const link = (name) => page.getByRole('link', { name, exact: true });
const outcome = (name) => page.locator('#outcome').getByRole('heading', { name }).waitFor();
const look = (name) => inspect(page, (width) => join(gallery, `${name}-${width}.png`));
const rpc = (node, commitment = 'confirmed') => new Connection(localnet.nodes[node].rpc, commitment);
const send = async (instructions, ...signers) => (await signedFor(localnet.nodes[0], instructions, ...signers))();
const funded = (node, lamports) => fundedOn(localnet, localnet.nodes[node], lamports);
const signaturesOf = (rows) => rows.map(({ signature }) => signature);

async function start(options) {
  localnet = await Localnet.start(options);
  context = await browser.newContext({ permissions: ['clipboard-read', 'clipboard-write'] });
  page = await openIn(context, await sundogIn(localnet, 'localnet', 'dashboard'));
}

async function stop() {
  await context?.close();
  await localnet?.stop();
}

const listed = (name) => page.getByRole('table', { name }).locator('tbody tr').evaluateAll((all) => all.map((row) => ({
  signature: row.querySelector('a').title,
  outcome: row.cells[1].textContent,
  nodes: [...row.querySelectorAll('.chip:not(.absent)')].map((chip) => chip.textContent).join(''),
})));

/** Every row of a list, from its first page to its last. */
async function pageThrough(name) {
  await nextFrame(page);
  await page.getByRole('table', { name }).waitFor();
  if (await link('Newest').count()) await link('Newest').click();
  const rows = [];
  for (let pages = 0; pages < 5; pages += 1) {
    await nextFrame(page);
    await page.getByRole('table', { name }).waitFor();
    rows.push(...await listed(name));
    if (!await link('Older').count()) return rows;
    await link('Older').click();
  }
  throw new Error(`${name} has no last page`);
}

before(async () => {
  browser = await launch();
});

after(async () => {
  await browser?.close();
  rmSync(scratch, { recursive: true });
});

describe('a wallet that is paid on both sides of a partition', () => {
  const wallet = Keypair.generate();
  const inRpc = async () => signaturesOf(await rpc(0).getSignaturesForAddress(wallet.publicKey));
  let older, onMajority, onMinority, doomed, resend;
  before(() => start({ faults: true }));
  after(stop);
  afterEach(noErrors);

  test('has a payment that cannot reach a leader, on which the nodes do not agree', async () => {
    const [payer, spender] = [await funded(2, 100 * SOL), await funded(2, 2 * SOL + 5000)];
    older = await Promise.all([1, 2, 3, 4, 5].map((count) => send([transfer(payer, wallet, SOL + count)], payer)));
    await becomes(async () => (await rpc(2).getSignaturesForAddress(wallet.publicKey)).length, 5);

    await betweenTurns(localnet, async () => {
      const sign = (from, lamports) => signedFor(localnet.nodes[2], [transfer(from, wallet, lamports)], from);
      const payments = await Promise.all([sign(spender, SOL), ...Array.from({ length: 30 }, (_, index) => sign(payer, index + 1))]);
      await localnet.order('partition', 2);
      // This empties the spender, so its payment on the other side can never land again.
      onMajority = await send([transfer(spender, wallet, 2 * SOL)], spender);
      resend = () => Promise.all(payments.map((pay) => pay()));
      [doomed, ...onMinority] = await resend();

      await search(doomed);
      await outcome('cut off from the leaders');
      await shows('It stopped at node-2, which cannot reach a leader');
      await shows('Nodes differ');
      await look('cut-off');
    });
  });

  test('lists both sides before the heal, and credits the older payments to every node', async () => {
    await holds('the minority’s block', async () => {
      const { value } = await rpc(2).getSignatureStatuses(await resend());
      return value.every(Boolean);
    });
    await search(wallet.publicKey);
    const expected = Object.fromEntries([
      ...older.map((signature) => [signature, '012']), [onMajority, '01'], ...[doomed, ...onMinority].map((signature) => [signature, '2']),
    ]);
    await holds('both sides', async () => {
      const rows = await pageThrough(HISTORY);
      assert.deepEqual(Object.fromEntries(rows.map(({ signature, nodes }) => [signature, nodes])), expected);
      return rows.length === 37;
    });
  });

  test('lists each payment once after the heal, in the order of RPC, and only the lost one as rolled back', async () => {
    await localnet.order('heal');
    await holds('the retries', async () => (await resend()) && (await inRpc()).length === 36);
    await holds('their root', async () => (await rpc(2, 'finalized').getSignaturesForAddress(wallet.publicKey)).length === 36);

    await page.reload();
    const rows = await pageThrough(HISTORY);
    const landed = rows.filter((row) => row.outcome === '✓ succeeded');
    assert.deepEqual(signaturesOf(landed), await inRpc());
    assert.deepEqual(rows.filter((row) => !landed.includes(row)).map((row) => [row.signature, row.outcome]), [[doomed, '↶ rolled back']]);
    await look('history-older');

    const secondPage = page.url();
    await button(page, 'Transactions').click();
    const feed = await pageThrough('Transaction feed');
    const ours = feed.filter(({ signature }) => signaturesOf(rows).includes(signature));
    assert.deepEqual(ours, rows);
    await button(page, 'rolled back').click();
    await becomes(async () => signaturesOf(await listed('Transaction feed')), [doomed]);

    await search(secondPage);
    await becomes(() => listed(HISTORY), rows.slice(25));
  });

  test('shows that the rewards of the abandoned block were not paid', async () => {
    await search(doomed);
    await outcome('Rolled back');
    await page.locator('#outcome').getByRole('link').first().click();
    await shows('Rewards that were rolled back, and not paid');
  });

  test('sends a transfer through the chosen node, and opens on its record', async () => {
    await button(page, 'Transactions').click();
    await page.getByRole('combobox', { name: 'Node' }).selectOption('node-1');
    await sendTransferOn(page);
    assert.doesNotMatch(await page.locator('#outcome h3').textContent(), /Unknown/);
    await shows('node-1 received it over RPC');
    await page.getByRole('combobox', { name: 'Node' }).selectOption('');
  });

  test('gives RPC’s reason for a missing lookup table, and does not guess once that node is dead', async () => {
    const table = { key: Keypair.generate().publicKey, state: { addresses: [Keypair.generate().publicKey] } };
    const instructions = [transfer(wallet, { publicKey: table.state.addresses[0] }, SOL)];
    const { blockhash: recentBlockhash } = await rpc(2).getLatestBlockhash();
    const transaction = new VersionedTransaction(new TransactionMessage({ payerKey: wallet.publicKey, recentBlockhash, instructions }).compileToV0Message([table]));
    transaction.sign([wallet]);
    const reason = /invalid transaction: Transaction loads an address table account that doesn't exist/;
    await assert.rejects(rpc(2).sendTransaction(transaction, { preflightCommitment: 'finalized' }), reason);

    await button(page, 'Transactions').click();
    await page.getByRole('table', { name: 'Recent failures' }).getByRole('row').filter({ hasText: reason }).getByRole('link').click();
    await outcome('Rejected');
    await page.locator('#outcome').getByText(reason).waitFor();
    await look('refused');

    await localnet.order('kill', 2);
    await shows('The nodes that answer have no record of it, but node-2 may have one.');
    await shows('2 of 3 nodes answer');
    assert.equal(await page.getByText('Nodes agree').count(), 0);
    await look('unknown');
  });
});

describe('the explorer of an instant chain', () => {
  const options = { instant: true, directory: join(scratch, 'instant') };
  before(() => start(options));
  after(stop);
  afterEach(noErrors);

  test('shows the amounts of RPC for a mint with a multiplier', async () => {
    const [owner, mint, account] = [await funded(0, SOL), Keypair.generate(), Keypair.generate()];
    const create = ({ publicKey: newAccountPubkey }, space) =>
      SystemProgram.createAccount({ fromPubkey: owner.publicKey, newAccountPubkey, lamports: 5_000_000, space, programId: TOKEN_2022 });
    const call = (keys, ...data) => ({
      programId: TOKEN_2022, keys: keys.map(({ publicKey: pubkey }) => ({ pubkey, isSigner: false, isWritable: true })), data: Buffer.from(data),
    });
    const bytesOf = (array) => new Uint8Array(array.buffer);
    const [authority, multiplier, amount] = [owner.publicKey.toBytes(), bytesOf(Float64Array.of(2)), bytesOf(BigUint64Array.of(123_456_789_012_345n))];
    await send([
      create(mint, 226), call([mint], 43, 0, ...authority, ...multiplier), call([mint], 20, 6, ...authority, 0),
      create(account, 165), call([account, mint], 18, ...authority), call([mint, account, owner], 7, ...amount),
    ], owner, mint, account);

    const { value: { uiAmountString: scaled } } = await holds('the mint', () => rpc(0).getTokenSupply(mint.publicKey));
    assert.equal(scaled, '246913578.02469');
    await search(mint.publicKey);
    await becomes(async () => (await rowsOn(page, 'Largest holders'))[0]?.[2], scaled);
    assert.equal(await page.locator('.stats dd').first().textContent(), scaled);
    await search(owner.publicKey);
    await becomes(async () => (await rowsOn(page, 'Tokens'))[0]?.[2], scaled);
    await look('scaled');
  });

  test('airdrops once on a double click, refuses less than the rent, and starts afresh on the next address', async () => {
    const address = Keypair.generate().publicKey;
    await search(address);
    await page.getByLabel('Amount in SOL').fill('0.0001');
    await button(page, 'Airdrop').click();
    await shows('a new account needs 890,880 lamports to be rent-exempt');

    await page.getByLabel('Amount in SOL').fill('3');
    await button(page, 'Airdrop').click();
    await shows('the airdrop is confirmed');
    let orders = 0;
    page.on('request', (request) => { orders += request.method() === 'POST'; });
    // The second click of a double click, after the first has been answered.
    await button(page, 'Airdrop').dispatchEvent('click', { detail: 2 });

    await button(page, 'Copy').click();
    await shows('Copied.');
    assert.equal(await page.evaluate(() => navigator.clipboard.readText()), String(address));
    assert.deepEqual([orders, await rpc(0).getBalance(address)], [0, 3 * SOL]);

    await search(Keypair.generate().publicKey);
    assert.equal(await page.getByLabel('Amount in SOL').inputValue(), '1');
    const tab = await openIn(context, page.url());
    assert.ok(await button(tab, 'Airdrop').isEnabled());
    await tab.close();
  });

  test('keeps the focus on its row, and a paused feed after the back button', async () => {
    await button(page, 'Transactions').click();
    const newest = page.getByRole('table', { name: 'Transaction feed' }).getByRole('link').first();
    const signature = await newest.getAttribute('title');
    await newest.focus();
    await funded(0, SOL);
    await holds('a new row', async () => (await newest.getAttribute('title')) !== signature);
    assert.equal(await page.locator(':focus').getAttribute('title'), signature);

    await button(page, 'Pause feed').click();
    const held = signaturesOf(await listed('Transaction feed'));
    await newest.click();
    await outcome('Succeeded');
    await funded(0, SOL);
    await page.goBack();
    await button(page, 'Resume feed').waitFor();
    assert.deepEqual(signaturesOf(await listed('Transaction feed')), held);
    await button(page, 'Resume feed').click();
  });

  test('keeps its port and the failures in blocks when the localnet resumes, and has no buttons in between', async () => {
    const payer = await funded(0, SOL);
    const failed = await send([transfer(payer, Keypair.generate(), 2 * SOL)], payer);
    await holds('its root', () => rpc(0, 'finalized').getTransaction(failed));

    const url = localnet.dashboardUrl;
    await localnet.stop();
    await shows('The cluster is not responding');
    assert.ok(await button(page, 'Send a transfer').isDisabled());
    localnet = await Localnet.start(options);
    assert.equal(new URL(localnet.dashboardUrl).port, new URL(url).port);

    await page.getByText('The cluster is not responding').waitFor({ state: 'detached' });
    await becomes(async () => signaturesOf(await listed('Recent failures')), [failed]);
    await becomes(async () => signaturesOf(await listed('Transaction feed'))[0], failed);
    await fitsOn(page, 1280);
    assert.equal((await rowsOn(page, 'Recent failures'))[0][2], (await rowsOn(page, 'Transaction feed'))[0][5]);
    onlyNetworkErrors();
  });
});
