// Calls the vault once for each amount, and prints the last signature: node send.mjs [forward] INSTRUCTION AMOUNT...
// It encodes the transaction itself, so that there is nothing to install.
import { createPrivateKey, sign } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';

const TAGS = ['deposit', 'withdraw', 'charge-fee', 'restore', 'accrue', 'forward', 'audit', 'check-deadline'];
const VAULT = 'Vau1t11111111111111111111111111111111111111';
const BALANCE = 'Ba1ance111111111111111111111111111111111111';
const DIGITS = '123456789ABCDEFGHJKLMNPQRSTUVWXYZabcdefghijkmnopqrstuvwxyz';

const url = JSON.parse(readFileSync('localnet/cluster.json', 'utf8')).nodes[0].rpc;
const payer = Buffer.from(JSON.parse(readFileSync('localnet/faucet.json', 'utf8')));

/** @param {Buffer} bytes */
function toBase58(bytes) {
  let text = '';
  for (let rest = BigInt(`0x${bytes.toString('hex')}`); rest > 0n; rest /= 58n) text = DIGITS[Number(rest % 58n)] + text;
  return '1'.repeat(bytes.findIndex((byte) => byte > 0)) + text;
}

/** @param {string} text An address or a hash. */
function fromBase58(text) {
  const number = [...text].reduce((sum, digit) => sum * 58n + BigInt(DIGITS.indexOf(digit)), 0n);
  return Buffer.from(number.toString(16).padStart(64, '0'), 'hex');
}

/** @type {(method: string, ...params: unknown[]) => Promise<any>} */
async function rpc(method, ...params) {
  const body = JSON.stringify({ jsonrpc: '2.0', id: 1, method, params });
  return (await fetch(url, { method: 'POST', headers: { 'content-type': 'application/json' }, body })).json();
}

/** @param {string} signature */
async function outcome(signature) {
  for (let poll = 0; poll < 600; poll++) {
    const [status] = (await rpc('getSignatureStatuses', [signature])).result.value;
    if (status && status.confirmationStatus !== 'processed') {
      return status.err ? `failed: ${JSON.stringify(status.err)}` : 'succeeded';
    }
    await sleep(100);
  }
  return 'not confirmed within a minute';
}

/** @param {Buffer} data */
async function send(data) {
  const { blockhash } = (await rpc('getLatestBlockhash')).result.value;
  // One signer and one read-only account among three; then one call of account 2, with accounts 1 and 2.
  const keys = [Buffer.from([1, 0, 1, 3]), payer.subarray(32), fromBase58(BALANCE), fromBase58(VAULT)];
  const message = Buffer.concat([...keys, fromBase58(blockhash), Buffer.from([1, 2, 2, 1, 2, data.length]), data]);
  const key = { kty: 'OKP', crv: 'Ed25519', d: payer.toString('base64url', 0, 32), x: payer.toString('base64url', 32) };
  const signature = sign(null, message, createPrivateKey({ key, format: 'jwk' }));

  const transaction = Buffer.concat([Buffer.from([1]), signature, message]);
  const { result, error } = await rpc('sendTransaction', transaction.toString('base64'), { encoding: 'base64' });
  console.error(error?.message ?? (await outcome(result)));
  return toBase58(signature);
}

const words = process.argv.slice(2);
const names = words.filter((word) => TAGS.includes(word));
const amounts = words.slice(names.length);
if (names.length === 0 || amounts.length === 0 || !amounts.every((word) => /^\d+$/.test(word))) {
  console.error(`usage: node send.mjs ${TAGS.join('|')} AMOUNT...`);
  process.exit(2);
}

// Preflight runs on the finalized slot, and no program can be called in slot 0.
while ((await rpc('getSlot')).result === 0) await sleep(200);

let last = '';
for (const amount of amounts) {
  const data = Buffer.concat(names.map((name) => Buffer.from([TAGS.indexOf(name), ...Buffer.alloc(8)])));
  data.writeBigUInt64LE(BigInt(amount), data.length - 8);
  last = await send(data);
}
console.log(last);
