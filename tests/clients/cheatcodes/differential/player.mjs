// Runs a sequence on one cluster, as an ordinary suite would: it waits for `confirmed` after a transaction, and for
// nothing after a cheat or an airdrop.

import { AddressLookupTableProgram, SYSVAR_CLOCK_PUBKEY, SystemProgram } from '@solana/web3.js';
import { stringify } from '../../../../clients/npm/json.js';
import { FINALIZED_MS, until } from '../../cluster.mjs';
import { NOOP_PROGRAM } from '../../noop.mjs';
import { IDL, VAULT } from '../inspection.mjs';
import { SOL } from '../keys.mjs';
import { Transcript } from '../transcript.mjs';
import { Cast, tokenProgram } from './cast.mjs';
import { ACCOUNTS, MINTS, RECORDS, WALLETS } from './generate.mjs';
import { Listener } from './listener.mjs';

/** Fields whose values depend on timing or on the blockhash. Only their types are compared. */
const VOLATILE = new Set(['slot', 'blockTime', 'recentBlockhash', 'signatures', 'key', 'apiVersion', 'transactionIndex']);
/** Methods whose lists have no order. */
const UNORDERED = /^get(ProgramAccounts|TokenAccountsBy|TokenLargestAccounts)/;
/** The errors of transactions that never get a status on one of the clusters. */
const UNLANDABLE = /^"(AccountNotFound|InsufficientFundsForFee|InvalidAccountForFee|ProgramAccountNotFound|InvalidProgramForExecution|BlockhashNotFound)"$/;
/** How far a clock may run between two calls, in slots or seconds. Every jump is much longer. */
const DRIFT = 600;
/** Byte 124 of the program is the immediate of `mov r0, 0`. */
const EXIT_CODE = 124;

const base64 = (value) => Buffer.from(value.serialize()).toString('base64');

/** A replacer for `JSON.stringify`. */
function comparable(key, value) {
  if (VOLATILE.has(key) && value !== null) return typeof value;
  if (typeof value === 'bigint') return `${value}n`;
  if (key === 'meta' && value) {
    // Surfpool lists the token accounts that a transaction closed.
    return { ...value, postTokenBalances: value.postTokenBalances.filter(({ accountIndex }) => value.postBalances[accountIndex]) };
  }
  // Surfpool reports empty return data where Agave has none, and appends the logs to a preflight error's message.
  if (key === 'returnData' && !value?.data[0]) return undefined;
  return key === 'message' && typeof value === 'string' ? value.replace(/: \d+ log messages:.*/s, '') : value;
}

/** The states that an account went through. Surfpool also notifies of a cheat that changes nothing. */
function changes(before, notifications) {
  const states = [before, ...notifications].map((account) => (account?.lamports ? account : null));
  const text = (account) => stringify(account && { ...account, rentEpoch: 0 });
  return states.filter((state, index) => index === 0 || text(state) !== text(states[index - 1]));
}

export class Player {
  #cluster;
  #rpc;
  #cast;
  #listener;
  /** Names for the addresses and signatures that differ between runs. */
  #names;
  #subscriptions = [];
  /** The roles that `resetAccount` has removed. Surfpool does not notify subscribers of that. */
  #reset = new Set();
  #steps = 0;
  /** The transactions of the current step. */
  #transactions = 0;

  /** Gives a new cast its wallets, mints, token accounts and program. */
  static async start(cluster, salt) {
    const player = new Player();
    player.#cluster = cluster;
    player.#rpc = new Transcript(cluster.rpc);
    player.#cast = new Cast(salt);
    player.#names = new Map(player.#cast.roles());
    player.#listener = await Listener.open(cluster.websocket);
    const supply = '00ca9a3b00000000';
    const data = `01000000${player.#cast.address('authority').toBuffer().toString('hex')}${supply}0601${'00'.repeat(36)}`;
    const set = (role, update) => player.#must('surfnet_setAccount', player.#cast.address(role), update);
    await Promise.all([
      ...[...WALLETS, 'tableOwner', 'sender', 'sentinel'].map((wallet) => set(wallet, { lamports: 10 * SOL })),
      ...MINTS.map((mint) => set(mint, { lamports: SOL, data, owner: tokenProgram(mint) })),
      player.writeProgram({ exitCode: 0 }),
    ]);
    const holders = WALLETS.slice(0, -1).flatMap((owner) => MINTS.map((mint) => ({ owner, mint, update: { amount: 500 } })));
    await Promise.all(holders.map((holder) => player.setTokenAccount(holder)));
    return player;
  }

  /** Runs a step, and returns what a client sees of it. */
  async play(step) {
    this.#steps++;
    this.#transactions = 0;
    return this.#stable(await this[step.step](step));
  }

  /** Waits for the notification of one last transaction, and returns the final state of every account. */
  async finish() {
    const logs = await this.#listener.subscribe('logsSubscribe', { mentions: [this.#cast.address('sentinel')] }, { commitment: 'confirmed' });
    await this.send({ payer: 'sentinel', instructions: [{ kind: 'transfer', to: 'sentinel', lamports: 1 }] });
    await until(`the last notification from ${this.#cluster.name}`, FINALIZED_MS, () => logs[0]);
    const { value } = await this.#must('getMultipleAccounts', ACCOUNTS.map((role) => this.#cast.address(role)), { encoding: 'base64' });
    return this.#stable(Object.fromEntries(ACCOUNTS.map((role, index) => [role, value[index]])));
  }

  /** Each subscription's notifications so far. */
  notifications() {
    return this.#subscriptions.map(({ method, seen }) => [method, this.#stable(seen())]);
  }

  close() {
    this.#listener.close();
  }

  #call(method, ...params) {
    return this.#rpc.request(method, params);
  }

  async #must(method, ...params) {
    const { result, error } = await this.#call(method, ...params);
    if (error) throw new Error(`${method} on ${this.#cluster.name}: ${stringify(error)}`);
    return result;
  }

  #stable(response) {
    const text = JSON.stringify(response ?? null, comparable);
    return JSON.parse(text.replace(/[1-9A-HJ-NP-Za-km-z]{32,88}/g, (word) => this.#names.get(word) ?? word));
  }

  setAccount({ account, update }) {
    const data = update.data === 'vault' ? VAULT : update.data;
    return this.#call('surfnet_setAccount', this.#cast.address(account), { ...update, data, owner: this.#cast.address(update.owner) });
  }

  setTokenAccount({ owner, mint, update }) {
    const [wallet, token, delegate] = [owner, mint, update.delegate].map((role) => this.#cast.address(role));
    return this.#call('surfnet_setTokenAccount', wallet, token, { ...update, delegate }, tokenProgram(mint));
  }

  resetAccount({ account }) {
    this.#reset.add(account);
    return this.#call('surfnet_resetAccount', this.#cast.address(account));
  }

  writeProgram({ exitCode }) {
    const code = Buffer.from(NOOP_PROGRAM).fill(exitCode, EXIT_CODE, EXIT_CODE + 1);
    return this.#call('surfnet_writeProgram', this.#cast.address('program'), code.toString('hex'), 0);
  }

  cloneProgram() {
    return this.#call('surfnet_cloneProgramAccount', this.#cast.address('program'), this.#cast.address('copy'));
  }

  registerIdl() {
    return this.#call('surfnet_registerIdl', { ...IDL, address: this.#cast.address('program') });
  }

  async airdrop({ to, lamports }) {
    const { result: signature, error } = await this.#call('requestAirdrop', this.#cast.address(to), lamports);
    if (error) return { error };
    this.#names.set(signature, 'an airdrop');
    const balance = await this.#call('getBalance', this.#cast.address(to));
    await this.#confirm(signature);
    return balance;
  }

  /** The clocks of two clusters differ, so this reports how each source of time compares with the destination. */
  async travel({ paused, slots, epochs, seconds }) {
    const clock = async () => {
      const { value } = await this.#must('getAccountInfo', SYSVAR_CLOCK_PUBKEY, { encoding: 'base64' });
      const [slot, epoch, time] = [0, 16, 32].map((offset) => Number(Buffer.from(value.data[0], 'base64').readBigInt64LE(offset)));
      return { slot, epoch, time };
    };
    if (paused) await this.#must('surfnet_pauseClock');
    const [start, { time }] = [await this.#must('getEpochInfo', { commitment: 'processed' }), await clock()];
    const absoluteSlot = slots && start.absoluteSlot + slots;
    const absoluteEpoch = epochs && start.epoch + epochs;
    const { result, error } = await this.#call('surfnet_timeTravel', { absoluteSlot, absoluteEpoch, absoluteTimestamp: seconds && (time + seconds) * 1000 });
    const [info, slot, after] = [await this.#must('getEpochInfo'), await this.#must('getSlot'), await clock()];
    if (paused) await this.#must('surfnet_resumeClock');
    if (error) return { error };
    const isNear = (a, b) => Math.abs(a - b) < DRIFT;
    return {
      arrived: slots ? isNear(result.absoluteSlot, absoluteSlot) : epochs ? result.epoch === absoluteEpoch : isNear(after.time, time + seconds),
      isExactWhilePaused: paused && slots ? result.absoluteSlot === absoluteSlot : undefined,
      getSlotFollows: isNear(slot, result.absoluteSlot),
      getEpochInfoFollows: isNear(info.absoluteSlot, result.absoluteSlot) && info.epoch === result.epoch,
      clockSlotFollows: isNear(after.slot, result.absoluteSlot),
      clockEpochFollows: after.epoch === result.epoch,
      timeAdvances: after.time > time,
    };
  }

  async read({ method, subject, mint, config }) {
    const address = Array.isArray(subject) ? subject.map((role) => this.#cast.address(role)) : this.#cast.address(subject);
    const response = await this.#call(method, address, ...(mint ? [{ mint: this.#cast.address(mint) }] : []), config);
    const list = response.result?.value ?? response.result;
    if (UNORDERED.test(method)) list?.sort((a, b) => (a.pubkey ?? a.address).localeCompare(b.pubkey ?? b.address));
    return response;
  }

  async subscribe({ method, subject, commitment }) {
    const address = this.#cast.address(subject);
    const config = { commitment, encoding: 'base64' };
    if (method === 'logsSubscribe') {
      const logs = await this.#listener.subscribe(method, { mentions: [address] }, { commitment });
      this.#subscriptions.push({ method, seen: () => logs });
    } else if (method === 'accountSubscribe') {
      const { value } = await this.#must('getAccountInfo', address, config);
      const accounts = await this.#listener.subscribe(method, address, config);
      const isKept = (account) => account.lamports || !this.#reset.has(subject);
      this.#subscriptions.push({ method, seen: () => changes(value, accounts.filter(isKept)) });
    } else {
      const addresses = RECORDS.map((role) => `${this.#cast.address(role)}`);
      const { value } = await this.#must('getMultipleAccounts', addresses, config);
      const entries = await this.#listener.subscribe(method, address, config);
      // A closed account has no owner, so Agave does not notify its program's subscribers.
      const of = (record) => entries.filter(({ pubkey, account }) => pubkey === record && account.lamports).map(({ account }) => account);
      this.#subscriptions.push({ method, seen: () => addresses.map((record, index) => changes(value[index], of(record))) });
    }
  }

  /** When blocks follow the clock, only timing decides whether two equal transactions share a blockhash. */
  async #sign(step) {
    const { value } = await this.#must('getLatestBlockhash', { commitment: step.commitment });
    const blockhash = step.flaw === 'unknown blockhash' ? `${this.#cast.address('sentinel')}` : (step.nonce ?? value.blockhash);
    const units = 400_000 + 10 * this.#steps + this.#transactions++;
    return this.#cast.sign(step, blockhash, this.#cluster.mode === 'clock' ? units : undefined);
  }

  #confirm(signature) {
    return until(`a confirmation from ${this.#cluster.name}`, FINALIZED_MS, async () => {
      const [status] = (await this.#must('getSignatureStatuses', [signature])).value;
      return ['confirmed', 'finalized'].includes(status?.confirmationStatus) ? status : undefined;
    });
  }

  /** It subscribes to a confirmed transaction, because Surfpool can miss one that lands while the subscription starts. */
  async #notification(signature) {
    const notifications = await this.#listener.subscribe('signatureSubscribe', signature, { commitment: 'confirmed' });
    return until(`a notification from ${this.#cluster.name}`, FINALIZED_MS, () => notifications[0]);
  }

  async send(step, { skipPreflight, subscribes } = {}) {
    const options = { encoding: 'base64', skipPreflight, skipSigVerify: step.flaw === 'impersonated' || undefined };
    const transaction = base64(await this.#sign(step));
    const { result: signature, error } = await this.#call('sendTransaction', transaction, options);
    if (error) return { error };
    this.#names.set(signature, `a transaction of step ${this.#steps}`);
    const { err } = await this.#confirm(signature);
    const notification = subscribes && (await this.#notification(signature));
    const config = { commitment: 'confirmed', maxSupportedTransactionVersion: 0, encoding: step.version === 0 ? 'jsonParsed' : 'json' };
    const { result } = await this.#call('getTransaction', signature, config);
    const again = step.flaw === 'sent twice' ? await this.#call('sendTransaction', transaction, { encoding: 'base64' }) : undefined;
    return { err, notification, result, error: again?.error };
  }

  /** Sends transfers at the same time. Their order is arbitrary, so their payer is one that no subscription watches. */
  async sendTogether({ count }) {
    const payer = 'sender';
    const send = (_, index) => {
      const instructions = [{ kind: 'transfer', to: 'sentinel', lamports: index + 1 }];
      return this.send({ payer, instructions });
    };
    const outcomes = await Promise.all(Array.from({ length: count }, send));
    const { result } = await this.#call('getBalance', this.#cast.address(payer));
    return { landed: outcomes.filter(({ err }) => err === null).length, result };
  }

  /** Sends transactions in turn. Their contents differ between clusters, so this returns only the first error. */
  async #sendAll(...steps) {
    for (const step of steps) {
      const { error, err } = await this.send(typeof step === 'function' ? await step() : step);
      if (error || err) return { err: err ?? error.data?.err ?? error.message };
    }
    return { err: null };
  }

  /** This can fail on Surfpool alone, so it has a payer whose balance no other step reads. */
  async useLookupTable({ commitment }) {
    const payer = 'tableOwner';
    const [authority, addresses] = [this.#cast.address(payer), [this.#cast.address('sentinel')]];
    const recentSlot = await this.#must('getSlot', { commitment });
    const [create, key] = AddressLookupTableProgram.createLookupTable({ authority, payer: authority, recentSlot });
    const extend = AddressLookupTableProgram.extendLookupTable({ authority, payer: authority, lookupTable: key, addresses });
    const use = { payer, version: 0, tables: [{ key, state: { addresses } }], instructions: [{ kind: 'transfer', to: 'sentinel', lamports: 1 }] };
    return this.#sendAll({ payer, instructions: [create, extend] }, { payer, instructions: [{ kind: 'memo', text: 'a block later' }] }, use);
  }

  useNonce({ payer }) {
    const [fromPubkey, noncePubkey] = [this.#cast.address(payer), this.#cast.address('nonce')];
    const accounts = { fromPubkey, noncePubkey, authorizedPubkey: fromPubkey };
    const { instructions } = SystemProgram.createNonceAccount({ ...accounts, lamports: SOL / 100 });
    return this.#sendAll({ payer, instructions }, async () => {
      const { value } = await this.#must('getAccountInfo', noncePubkey, { encoding: 'jsonParsed' });
      return { payer, nonce: value.data.parsed.info.blockhash, instructions: [SystemProgram.nonceAdvance(accounts)] };
    });
  }

  async wrapSol({ payer, byCheat }) {
    const [mint, account] = ['nativeMint', `${payer}/nativeMint`];
    const wrap = [{ kind: 'createTokenAccount', owner: payer, mint }, { kind: 'transfer', to: account, lamports: 7 }, { kind: 'syncNative' }];
    if (byCheat) await this.setTokenAccount({ owner: payer, mint, update: { amount: SOL } });
    const wrapped = await this.#sendAll({ payer, instructions: wrap });
    const { result } = await this.read({ method: 'getAccountInfo', subject: account, config: { encoding: 'jsonParsed' } });
    return { wrapped, result, unwrapped: await this.#sendAll({ payer, instructions: [{ kind: 'closeTokenAccount', mint }] }) };
  }

  /** What a wallet asks before it signs. */
  async quote({ payer, price, bytes }) {
    const { message } = await this.#sign({ payer, price, instructions: [{ kind: 'transfer', to: payer, lamports: 1 }] });
    return {
      fee: await this.#call('getFeeForMessage', base64(message)),
      isValid: await this.#call('isBlockhashValid', message.recentBlockhash),
      rent: await this.#call('getMinimumBalanceForRentExemption', bytes),
    };
  }

  sendAndSubscribe(step) {
    return this.send(step, { subscribes: true });
  }

  async sendUnchecked(step) {
    const { err } = (await this.simulate(step)).result?.value ?? {};
    return UNLANDABLE.test(stringify(err)) || step.flaw === 'unsigned' ? { err } : this.send(step, { skipPreflight: true });
  }

  async simulate(step) {
    const accounts = { addresses: [this.#cast.address(step.payer)], encoding: 'base64' };
    return this.#call('simulateTransaction', base64(await this.#sign(step)), { encoding: 'base64', innerInstructions: true, accounts });
  }

  async profile(step) {
    return this.#call('surfnet_profileTransaction', base64(await this.#sign(step)), null, { encoding: 'base64' });
  }
}
