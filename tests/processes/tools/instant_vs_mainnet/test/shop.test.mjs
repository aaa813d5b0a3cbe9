// It builds its transactions by hand, so that nothing needs to be installed.
import assert from 'node:assert';
import { generateKeyPairSync, sign } from 'node:crypto';
import { test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { pay, payAndListen, payAndRead, payInBundle, readHistory } from '../src/shop.mjs';

const DIGITS = '123456789ABCDEFGHJKLMNPQRSTUVWXYZabcdefghijkmnopqrstuvwxyz';
const CONFIRMED = { commitment: 'confirmed' };
const SOL = 1_000_000_000;

function decode(text) {
    const number = [...text].reduce((sum, digit) => sum * 58n + BigInt(DIGITS.indexOf(digit)), 0n);
    return Buffer.from(number.toString(16).padStart(64, '0'), 'hex');
}

function wallet() {
    const { publicKey, privateKey } = generateKeyPairSync('ed25519');
    const key = Buffer.from(publicKey.export({ format: 'jwk' }).x, 'base64url');
    let address = '';
    for (let rest = BigInt(`0x${key.toString('hex')}`); rest > 0n; rest /= 58n) address = DIGITS[rest % 58n] + address;
    return { key, privateKey, address: '1'.repeat(key.findIndex((byte) => byte > 0)) + address };
}

async function ask(method, ...params) {
    const body = JSON.stringify({ jsonrpc: '2.0', id: 1, method, params });
    const headers = { 'content-type': 'application/json' };
    return (await (await fetch(process.env.SOLANA_RPC_URL, { method: 'POST', headers, body })).json()).result;
}

const balance = async ({ address }) => (await ask('getBalance', address, CONFIRMED)).value;

function signed(parts, signers) {
    const message = Buffer.concat(parts.map((part) => Buffer.from(part)));
    const signatures = signers.map(({ privateKey }) => sign(null, message, privateKey));
    return Buffer.concat([Buffer.from([signers.length]), ...signatures, message]).toString('base64');
}

/** A signed transfer. Its compute unit limit makes it differ from its copies. */
function transfer(buyer, recipient, blockhash, copy) {
    const [limit, amount] = [Buffer.from([2, copy, 0, 1, 0]), Buffer.alloc(12)];
    amount.writeUInt32LE(2);
    amount.writeUInt32LE(SOL, 4);
    const keys = [buyer.key, recipient, Buffer.alloc(32), decode('ComputeBudget111111111111111111111111111111')];
    const parts = [[1, 0, 2, 4], ...keys, decode(blockhash), [2], [3, 0, 5], limit, [2, 2, 0, 1, 12], amount];
    return signed(parts, [buyer]);
}

/** A signed transaction that creates a funded account. */
function creation(buyer, account, blockhash) {
    const data = Buffer.alloc(52);
    data.writeUInt32LE(SOL, 4);
    const parts = [[2, 0, 1, 3], buyer.key, account.key, Buffer.alloc(32), decode(blockhash), [1], [2, 2, 0, 1, 52], data];
    return signed(parts, [buyer, account]);
}

async function sale() {
    const [buyer, seller] = [wallet(), wallet()];
    await ask('requestAirdrop', buyer.address, 10 * SOL);
    while ((await balance(buyer)) === 0) await sleep(50);
    const { blockhash } = (await ask('getLatestBlockhash', CONFIRMED)).value;
    const copies = [1, 2].map((copy) => transfer(buyer, seller.key, blockhash, copy));
    const tip = transfer(buyer, decode((await ask('getTipAccounts'))[0]), blockhash, 0);
    return { buyer, seller, copies, tip, blockhash };
}

test('polls', async () => {
    const { seller, copies } = await sale();
    await pay(copies);
    assert.ok((await balance(seller)) >= SOL);
});

test('listens', async () => {
    await payAndListen((await sale()).copies);
});

test('reads', async () => {
    const { seller, copies } = await sale();
    await payAndRead(copies, seller.address);
});

test('opens', async () => {
    const { buyer, seller, blockhash } = await sale();
    await pay([creation(buyer, seller, blockhash)]);
    assert.equal(await balance(seller), SOL);
});

test('bundles', async () => {
    const { copies, tip } = await sale();
    await payInBundle(copies, tip);
});

test('lists', async () => {
    await readHistory((await sale()).buyer.address);
});
