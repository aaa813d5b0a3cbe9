// How the first node of a localnet bears many callers: times and memory for tools/bench/README.md.
//
//     node tests/clients/answers/callers.mjs localnet/cluster.json

import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import http from 'node:http';
import { Keypair, LAMPORTS_PER_SOL, SystemProgram } from '@solana/web3.js';
import WebSocket from 'ws';
import { FINALIZED_MS, cluster, until } from '../cluster.mjs';
import { Node, signed } from './node.mjs';

const CALLS = 1_000;
const SOCKETS = 10;
const SUBSCRIPTIONS = 1_000;
const ACCOUNTS = 2_000;
/** Transfers that fit a transaction. */
const TRANSFERS = 20;

const [first] = cluster().nodes;
const node = new Node(first);

const memory = () => Math.round(readFileSync(`/proc/${first.pid}/status`, 'utf8').match(/VmRSS:\s+(\d+)/)[1] / 1024);
const say = (what, times) => {
  const [middle, late, last] = [0.5, 0.99, 1].map((part) => times[Math.ceil(times.length * part) - 1].toFixed(0));
  console.log(`${what}: ${times.length} of them, p50 ${middle} ms, p99 ${late} ms, last ${last} ms; ${memory()} MB`);
};
const sorted = (times) => times.sort((one, other) => one - other);

/** How long a call takes on a connection of its own. */
function call() {
  const started = performance.now();
  const body = JSON.stringify({ jsonrpc: '2.0', id: 1, method: 'getSlot' });
  return new Promise((done, failed) => {
    const request = http.request(first.rpc, { method: 'POST', agent: false }, (response) => {
      response.resume().on('end', () => done(performance.now() - started)).on('error', failed);
    });
    request.setHeader('content-type', 'application/json');
    request.on('error', failed).end(body);
  });
}

/** A socket that is told of many accounts, and the times at which it is. */
async function subscriber(accounts) {
  const socket = new WebSocket(first.websocket);
  const told = { socket, accepted: 0, at: [] };
  socket.on('message', (data) => {
    if (String(data).includes('"accountNotification"')) told.at.push(performance.now());
    else told.accepted += 1;
  });
  await once(socket, 'open');
  accounts.forEach((account, id) => {
    const params = [account, { commitment: 'confirmed', encoding: 'base64' }];
    socket.send(JSON.stringify({ jsonrpc: '2.0', id, method: 'accountSubscribe', params }));
  });
  await until('the subscriptions', FINALIZED_MS, () => (told.accepted === accounts.length ? true : undefined));
  return told;
}

console.log(`before: ${memory()} MB`);
say('calls at once', sorted(await Promise.all(Array.from({ length: CALLS }, call))));

const payer = Keypair.generate();
await node.confirmed(await node.result('requestAirdrop', payer.publicKey.toBase58(), 100 * LAMPORTS_PER_SOL));
const accounts = Array.from({ length: ACCOUNTS }, () => Keypair.generate().publicKey);
const half = (socket) => accounts.slice((socket % 2) * SUBSCRIPTIONS, (socket % 2) * SUBSCRIPTIONS + SUBSCRIPTIONS);
const sockets = Array.from({ length: SOCKETS }, (_, socket) => subscriber(half(socket).map(String)));
const subscribers = await Promise.all(sockets);
console.log(`${SOCKETS * SUBSCRIPTIONS} subscriptions: ${memory()} MB`);

const blockhash = await node.blockhash('confirmed');
const transactions = Array.from({ length: ACCOUNTS / TRANSFERS }, (_, index) => {
  const some = accounts.slice(index * TRANSFERS, (index + 1) * TRANSFERS);
  const pay = (toPubkey) => SystemProgram.transfer({ fromPubkey: payer.publicKey, toPubkey, lamports: 1_000_000 });
  return signed(some.map(pay), [payer], blockhash);
});
const sent = performance.now();
const signatures = await Promise.all(transactions.map((transaction) => node.send(transaction)));
const slots = new Set(await Promise.all(signatures.map((signature) => node.confirmed(signature))));
const count = () => subscribers.reduce((sum, told) => sum + told.at.length, 0);
await until('all notifications', FINALIZED_MS, () => (count() >= SOCKETS * SUBSCRIPTIONS ? true : undefined));
say(`notifications of ${slots.size} blocks`, sorted(subscribers.flatMap((told) => told.at.map((at) => at - sent))));
for (const { socket } of subscribers) socket.close();
