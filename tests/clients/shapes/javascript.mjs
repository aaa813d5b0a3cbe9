// Writes a shape as a product and a test, for web3.js or kit.

import { layered, lines } from './shape.mjs';

/** What each library needs to sign, send, look up and subscribe. Every product has its own copy, and so its own lines. */
const PRIMITIVES = {
  web3js: `import { SystemProgram, Transaction } from '@solana/web3.js';
import bs58 from 'bs58';

async function sign({ client, payer, to }, lamports) {
  const lifetime = await patiently(() => client.getLatestBlockhash());
  const transaction = new Transaction({ feePayer: payer.publicKey, ...lifetime });
  transaction.add(SystemProgram.transfer({ fromPubkey: payer.publicKey, toPubkey: to, lamports })).sign(payer);
  return { signature: bs58.encode(transaction.signature), bytes: transaction.serialize(), ...lifetime };
}
async function broadcast({ client }, { bytes }) {
  await client.sendRawTransaction(bytes, { skipPreflight: true });
}
async function status({ client }, { signature }) {
  return await client.getSignatureStatus(signature, { searchTransactionHistory: true });
}
async function epoch({ client }) {
  return await client.getEpochInfo();
}
async function notification({ client }, { signature, blockhash, lastValidBlockHeight }, abortSignal) {
  return (await client.confirmTransaction({ signature, blockhash, lastValidBlockHeight, abortSignal }, 'confirmed')).value;
}
export async function balanceOf({ client, to }) {
  return Number(await patiently(() => client.getBalance(to)));
}`,
  kit: `import { getTransferSolInstruction } from '@solana-program/system';
import * as kit from '@solana/kit';

async function sign({ client, payer, to }, amount) {
  const { value: lifetime } = await patiently(() => client.rpc.getLatestBlockhash().send());
  let message = kit.setTransactionMessageFeePayerSigner(payer, kit.createTransactionMessage({ version: 0 }));
  message = kit.appendTransactionMessageInstruction(getTransferSolInstruction({ source: payer, destination: to, amount }), message);
  const signed = await kit.signTransactionMessageWithSigners(kit.setTransactionMessageLifetimeUsingBlockhash(lifetime, message));
  return { signature: kit.getSignatureFromTransaction(signed), bytes: kit.getBase64EncodedWireTransaction(signed), ...lifetime };
}
async function broadcast({ client }, { bytes }) {
  await client.rpc.sendTransaction(bytes, { encoding: 'base64', skipPreflight: true }).send();
}
async function status({ client }, { signature }) {
  const { context, value } = await client.rpc.getSignatureStatuses([signature], { searchTransactionHistory: true }).send();
  return { context, value: value[0] };
}
async function epoch({ client }) {
  return await client.rpc.getEpochInfo().send();
}
async function notification(order, signed, abortSignal) {
  const news = await order.client.subscriptions.signatureNotifications(signed.signature, { commitment: 'confirmed' }).subscribe({ abortSignal });
  const first = news[Symbol.asyncIterator]().next().catch(() => ({}));
  const { value } = await status(order, signed);
  return isConfirmed(value) ? value : (await first).value?.value;
}
export async function balanceOf({ client, to }) {
  return Number((await patiently(() => client.rpc.getBalance(to).send())).value);
}`,
};

const COMMON = `
const isConfirmed = (found) => Boolean(found) && found.confirmationStatus !== 'processed';
async function patiently(request) {
  for (;;) {
    try {
      return await request();
    } catch {
      await sleep(200);
    }
  }
}
async function listen(order, signed) {
  const stop = new AbortController();
  const timer = setTimeout(() => stop.abort(), 5_000);
  try {
    return await notification(order, signed, stop.signal);
  } catch {
    return undefined;
  } finally {
    clearTimeout(timer);
    stop.abort();
  }
}`;

/** How a call ends in each style, and how a test reads that. */
const REPORTS = {
  throw: { paid: 'return', unpaid: "throw new Error('the payment failed')", check: 'assert.equal(result, undefined)' },
  boolean: { paid: 'return true', unpaid: 'return false', check: 'assert.ok(result)' },
  object: { paid: 'return { ok: true }', unpaid: 'return { ok: false }', check: 'assert.ok(result.ok)' },
};

/** Returns the signed transaction, or null if it has given up. */
function sending({ bug }) {
  const onError = { 'signs-again': 'continue;', 'denies-after-send': 'return null;' }[bug] ?? '// It may have landed. The wait resends it.';
  return `async function send(order, extra = 0) {
  for (; ; extra++) {
    const signed = await sign(order, order.lamports + extra);
    try {
      await broadcast(order, signed);
    } catch {
      ${onError}
    }
    return signed;
  }
}`;
}

/** Returns whether the payment was made. */
function waiting({ bug, wait }) {
  const succeeded = (found) => (bug === 'ignores-err' ? 'true' : `!${found}.err`);
  const lookUp = bug === 'denies-after-poll' ? 'status(order, signed).catch(() => null)' : 'patiently(() => status(order, signed))';
  return lines(
    'async function settle(order, signed) {',
    wait === 'subscribe' && bug !== 'denies-after-poll' && lines('  const told = await listen(order, signed);', `  if (told) return ${succeeded('told')};`),
    wait === 'subscribe' && bug === 'denies-after-poll' && '  await listen(order, signed);',
    bug === 'trusts-socket' && '  signed = await send(order, 1);',
    `  for (let round = 1, expiredAt = Infinity; ; round++, await sleep(200)) {
    const found = await ${lookUp};
    if (!found) return false;
    if (isConfirmed(found.value)) return ${succeeded('found.value')};
    if (!found.value && found.context.slot >= expiredAt) return ${bug === 'ignores-expiry'};
    if (round % 4) continue;
    const { blockHeight, absoluteSlot } = await patiently(() => epoch(order));
    if (blockHeight > signed.lastValidBlockHeight) expiredAt = Math.min(expiredAt, Number(absoluteSlot));`,
    // Code that resends never sees an expiry here.
    bug !== 'ignores-expiry' && '    else await broadcast(order, signed).catch(() => {});',
    '  }\n}',
  );
}

function exported(name, parameters, body, shape) {
  const names = layered(name, shape);
  const bodies = [...names.slice(1).map((inner) => `return await ${inner}(${parameters});`), body];
  return names.map((each, depth) => `${depth ? '' : 'export '}async function ${each}(${parameters}) {\n  ${bodies[depth]}\n}`);
}

/** The source of a shape's product. */
export function product(shape) {
  const { paid, unpaid } = REPORTS[shape.report];
  const send = `const signed = await send(order);\n  if (!signed) ${unpaid};`;
  const confirm = `if (await settle(order, signed)) ${paid};\n  ${unpaid};`;
  const receipt = shape.bug === 'never-confirms' ? '{ ...signed, paid: true }' : 'signed';
  return lines(
    "import { setTimeout as sleep } from 'node:timers/promises';",
    PRIMITIVES[shape.library],
    COMMON,
    sending(shape),
    shape.confirmer !== 'test' && waiting(shape),
    shape.confirmer === 'sender' ? exported('pay', 'order', `${send}\n  ${confirm}`, shape) : exported('submit', 'order', `${send}\n  return ${receipt};`, shape),
    shape.confirmer === 'second call' && exported('confirm', 'order, signed', confirm, shape),
  );
}

/** The import and the test of a shape's product. */
export function test(shape) {
  const { seed, confirmer, asserts } = shape;
  const name = `client${seed}`;
  const submit = `const signed = await ${name}.submit(order);\n  assert.ok(signed.signature);`;
  const steps = {
    sender: `const result = await ${name}.pay(order);`,
    'second call': `${submit}\n  const result = await ${name}.confirm(order, signed);`,
    test: `${submit}\n  await ${shape.library}.confirm(order.client, signed.signature);`,
  };
  return lines(
    `import * as ${name} from '../src/${name}.mjs';`,
    `test('${name}', async () => {`,
    `  const order = await ${shape.library}.order(${shape.isShared});`,
    `  ${steps[confirmer]}`,
    asserts !== 'nothing' && confirmer !== 'test' && `  ${REPORTS[shape.report].check};`,
    asserts === 'balance' && `  assert.equal(await ${shape.library}.balance(order), order.lamports);`,
    asserts === 'balance through the product' && `  assert.equal(await ${name}.balanceOf(order), order.lamports);`,
    '});',
  );
}

/** What the tests of one library begin with. */
export const testHeader = (library) => `import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as ${library} from './${library}.mjs';`;
