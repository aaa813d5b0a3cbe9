// What subscriptions tell of two transactions, of which one fails, and of slots.

import { LAMPORTS_PER_SOL, SystemProgram } from '@solana/web3.js';
import { Subscriptions, signed } from './node.mjs';

const PARSED = { encoding: 'jsonParsed', commitment: 'confirmed' };
const OF_JUDY = [{ dataSize: 80 }, { memcmp: { offset: 8, bytes: '$judy' } }];
const ZEROS = [{ memcmp: { offset: 4, bytes: '1111' } }];
const SLICE = { dataSlice: { offset: 0, length: 8 } };
const WITH_JUDY = { mentionsAccountOrProgram: "$judy's nonce" };
const SYSTEM = SystemProgram.programId;

/** Each subscription, after the number of notifications that are compared. */
const SUBSCRIPTIONS = [
  [1, 'accountSubscribe', '$judy', { commitment: 'confirmed' }],
  [1, 'accountSubscribe', "$judy's nonce", PARSED],
  [1, 'accountSubscribe', "$judy's account", { encoding: 'base64', commitment: 'processed', ...SLICE }],
  [1, 'programSubscribe', SYSTEM, { ...PARSED, filters: OF_JUDY }],
  [1, 'programSubscribe', "$judy's program", { encoding: 'base64+zstd', ...SLICE, filters: ZEROS }],
  [2, 'logsSubscribe', { mentions: ['$judy'] }, { commitment: 'confirmed' }],
  [0, 'logsSubscribe', 'all'],
  [0, 'logsSubscribe', 'allWithVotes', { commitment: 'processed' }],
  [1, 'signatureSubscribe', '$watched', { commitment: 'confirmed', enableReceivedNotification: true }],
  [1, 'signatureSubscribe', '$watched', { commitment: 'processed' }],
  [1, 'signatureSubscribe', '$watched failure'],
  [1, 'slotSubscribe'],
  [1, 'rootSubscribe'],
  [1, 'voteSubscribe'],
  [2, 'blockSubscribe', WITH_JUDY, { ...PARSED, maxSupportedTransactionVersion: 0 }],
  [2, 'blockSubscribe', WITH_JUDY, { commitment: 'confirmed', transactionDetails: 'signatures' }],
  [1, 'blockSubscribe', { mentionsAccountOrProgram: "$judy's account" }, { transactionDetails: 'accounts' }],
  [1, 'blockSubscribe', 'all', { commitment: 'confirmed', transactionDetails: 'none' }],
];

/** What every block goes through. */
const UPDATES = ['createdBank', 'frozen', 'optimisticConfirmation', 'root'];

/** Calls that subscribe to nothing, most of them by mistake. */
const OTHERS = [
  ['accountSubscribe'],
  ['accountSubscribe', 'short'],
  ['accountSubscribe', '$judy', { encoding: 'none' }],
  ['accountUnsubscribe', 99_999_999],
  ['blockSubscribe', 'all', { commitment: 'processed' }],
  ['blockSubscribe', { mentionsAccountOrProgram: 'short' }],
  ['getHealth'],
  ['getVersion'],
  ['logsSubscribe', 'some'],
  ['logsSubscribe', { mentions: ['$judy', '$judy'] }],
  ['noSuchMethod'],
  ['programSubscribe', SYSTEM, { filters: Array(5).fill({ dataSize: 1 }) }],
  ['signatureSubscribe', 'short'],
];

/** Subscribes, does what the subscriptions hear of, and gives each call with its answer and its notifications. */
export async function subscribe(world) {
  const { node, names } = world;
  const judy = await world.wallet('judy');
  const transactions = await watched(world, judy);
  const socket = await Subscriptions.open(node);
  try {
    const open = async ([count, ...call]) => {
      const { result: subscription } = await socket.ask(...names.fill(call));
      return { count, call, subscription };
    };
    const opened = await Promise.all(SUBSCRIPTIONS.map(open));
    for (const transaction of transactions) await node.confirmed(await node.send(transaction));
    const heard = opened.map(async ({ count, call, subscription }) => {
      const told = await socket.heard(subscription, (told) => told.length >= count);
      const notifications = names.hide(call, told.slice(0, count));
      const unsubscribed = await socket.ask(call[0].replace('Sub', 'Unsub'), subscription);
      return [call, { notifications, unsubscribed }];
    });
    const others = OTHERS.map(async (call) => [call, names.hide(call, await socket.ask(...names.fill(call)))]);
    return await Promise.all([...heard, updates(socket, names), ...others]);
  } finally {
    socket.close();
  }
}

/** The first update of each kind. */
async function updates(socket, names) {
  const { result } = await socket.ask('slotsUpdatesSubscribe');
  const found = (told) => UPDATES.map((type) => told.find((update) => update.result.type === type));
  const told = await socket.heard(result, (told) => !found(told).includes(undefined));
  return [['slotsUpdatesSubscribe'], names.hide(['slotsUpdatesSubscribe'], found(told))];
}

/** A transaction that makes accounts, and one that fails, signed before anybody subscribes to them. */
async function watched(world, judy) {
  const [nonce, account] = [world.key("judy's nonce"), world.key("judy's account")];
  const blockhash = await world.node.blockhash('confirmed');
  const instructions = [
    world.create(judy, nonce, 80, SYSTEM),
    SystemProgram.nonceInitialize({ noncePubkey: nonce.publicKey, authorizedPubkey: judy.publicKey }),
    world.create(judy, account, 12, world.key("judy's program").publicKey),
  ];
  const much = { fromPubkey: judy.publicKey, toPubkey: nonce.publicKey, lamports: 500 * LAMPORTS_PER_SOL };
  return [
    world.transaction('watched', signed(instructions, [judy, nonce, account], blockhash)),
    world.transaction('watched failure', signed([SystemProgram.transfer(much)], [judy], blockhash)),
  ];
}
