// What is done on a cluster before it is asked. Each wallet pays for its own steps, so that they can run side by side.

import { createHash } from 'node:crypto';
import {
  AddressLookupTableAccount,
  AddressLookupTableProgram,
  Authorized,
  ComputeBudgetProgram,
  Keypair,
  LAMPORTS_PER_SOL,
  Lockup,
  PublicKey,
  StakeProgram,
  SystemProgram,
  TransactionInstruction,
} from '@solana/web3.js';
import bs58 from 'bs58';
import { FINALIZED_MS, until } from '../cluster.mjs';
import { signed } from './node.mjs';
import { newTokens, oldTokens } from './tokens.mjs';

const MEMO = new PublicKey('MemoSq4gqABAXKb96qnH8TysNcWxMyWCqXgDLGmfcHr');
/** More than any account of these steps needs for its size. */
const RENT = LAMPORTS_PER_SOL / 100;

/** What the steps share: the node, and the names of what they make. */
export class World {
  constructor(node, names) {
    this.node = node;
    this.names = names;
  }

  /** The keypair of a name. It is the same in every run, because the units that a program needs to find and compare
   * addresses depend on them. */
  key(name) {
    const key = Keypair.fromSeed(createHash('sha256').update(name).digest());
    this.names.add(name, key.publicKey);
    return key;
  }

  /** The keypair of a name, with money. */
  async wallet(name, sol = 100) {
    const key = this.key(name);
    const lamports = sol * LAMPORTS_PER_SOL;
    const signature = await this.node.result('requestAirdrop', key.publicKey.toBase58(), lamports);
    this.names.add(`airdrop to ${name}`, signature);
    await this.node.confirmed(signature);
    return key;
  }

  /** Names a transaction, its signatures, and the texts as which it is sent. */
  transaction(name, transaction) {
    const [signature, ...others] = transaction.signatures.map((bytes) => bs58.encode(bytes));
    this.names.add(name, signature);
    others.forEach((other, index) => this.names.add(`${name}, signature ${index + 2}`, other));
    this.names.add(`${name} in base64`, Buffer.from(transaction.serialize()).toString('base64'));
    this.names.add(`${name} in base58`, bs58.encode(transaction.serialize()));
    return transaction;
  }

  /** Sends instructions, waits until they are confirmed, and gives their slot. */
  async step(name, instructions, signers, tables) {
    const transaction = signed(instructions, signers, await this.node.blockhash('confirmed'), tables);
    return this.node.confirmed(await this.node.send(this.transaction(name, transaction)));
  }

  /** Makes an account of a program, in the same transaction as the instructions that fill it. */
  create(payer, account, space, programId) {
    const [fromPubkey, newAccountPubkey] = [payer.publicKey, account.publicKey];
    return SystemProgram.createAccount({ fromPubkey, newAccountPubkey, lamports: RENT, space, programId });
  }
}

/** Does all steps, and gives the two wallets of the transfers. */
export async function prepare(world) {
  const used = await world.node.result('getBalance', world.key('alice').publicKey, { commitment: 'processed' });
  if (used.value > 0) throw new Error('these steps were done on this cluster before; start a new one, with --reset');
  world.key('nobody');
  await validators(world);
  const [wallets] = await Promise.all([money(world), oldTokens(world), newTokens(world), keeping(world)]);
  return wallets;
}

async function validators({ node, names }) {
  const { identity } = await node.result('getIdentity');
  const voting = await until('validators that vote', FINALIZED_MS, async () => {
    const { current, delinquent } = await node.result('getVoteAccounts', { commitment: 'confirmed' });
    return current.length > 0 && delinquent.length === 0 ? current : undefined;
  });
  // The last one is asked about. Another suite moves money to and from the vote account of the first node.
  voting.sort((one, other) => (other.nodePubkey === identity) - (one.nodePubkey === identity));
  for (const { nodePubkey, votePubkey } of voting) {
    names.add('validator', nodePubkey);
    names.add('vote account', votePubkey);
  }
  names.add('genesis hash', await node.result('getGenesisHash'));
}

/** Transfers, a memo, and a transaction that fails. */
async function money(world) {
  const alice = await world.wallet('alice');
  const bob = world.key('bob');
  const transfer = (from, to, lamports) =>
    SystemProgram.transfer({ fromPubkey: from.publicKey, toPubkey: to.publicKey, lamports });
  const slot = await world.step('transfer', [transfer(alice, bob, 5 * LAMPORTS_PER_SOL)], [alice]);
  world.names.add('slot of the transfer', slot);
  const memo = new TransactionInstruction({ programId: MEMO, keys: [], data: Buffer.from('hello') });
  await world.step('memo', [memo], [alice]);
  await world.step('transfer of too much', [transfer(bob, alice, 500 * LAMPORTS_PER_SOL)], [bob]);
  const price = [
    ComputeBudgetProgram.setComputeUnitLimit({ units: 1_000 }),
    ComputeBudgetProgram.setComputeUnitPrice({ microLamports: 5_000 }),
  ];
  await world.step('transfer with a price', [...price, transfer(alice, bob, 1)], [alice]);
  return { alice, bob };
}

/** A nonce, a stake, and a lookup table with a transaction that uses it. */
async function keeping(world) {
  const carol = await world.wallet('carol');
  const [nonce, stake] = [world.key('nonce'), world.key('stake')];
  const authorizedPubkey = carol.publicKey;
  const initialize = SystemProgram.nonceInitialize({ noncePubkey: nonce.publicKey, authorizedPubkey });
  await world.step('new nonce', [world.create(carol, nonce, 80, SystemProgram.programId), initialize], [carol, nonce]);

  const staked = {
    fromPubkey: carol.publicKey,
    stakePubkey: stake.publicKey,
    authorized: new Authorized(carol.publicKey, carol.publicKey),
    lockup: new Lockup(0, 0, carol.publicKey),
    lamports: 3 * LAMPORTS_PER_SOL,
  };
  const votePubkey = new PublicKey(world.names.get('$vote account'));
  const delegate = { stakePubkey: stake.publicKey, authorizedPubkey, votePubkey };
  const instructions = [StakeProgram.createAccount(staked), StakeProgram.delegate(delegate)];
  await world.step('new stake', instructions.flatMap((transaction) => transaction.instructions), [carol, stake]);
  await lookup(world, carol);
}

async function lookup(world, carol) {
  const [authority, payer] = [carol.publicKey, carol.publicKey];
  const recentSlot = await world.node.result('getSlot', { commitment: 'finalized' });
  const [create, address] = AddressLookupTableProgram.createLookupTable({ authority, payer, recentSlot });
  const addresses = [world.key('dave').publicKey, world.key('erin').publicKey];
  const extend = AddressLookupTableProgram.extendLookupTable({ lookupTable: address, authority, payer, addresses });
  world.names.add('lookup table', address);
  const slot = await world.step('new lookup table', [create, extend], [carol]);
  // New addresses can be used from the next slot on.
  await world.node.reached(slot + 1, 'confirmed');
  const table = new AddressLookupTableAccount({ key: address, state: { addresses } });
  const transfer = { fromPubkey: carol.publicKey, toPubkey: addresses[0], lamports: LAMPORTS_PER_SOL };
  await world.step('transfer through the table', [SystemProgram.transfer(transfer)], [carol], [table]);
}
