// Generates seeded sequences of steps. A step is plain data that names accounts by role, so that any subsequence can run
// again on new addresses.

import { createHash } from 'node:crypto';
import { SOL } from '../keys.mjs';

export const WALLETS = ['alice', 'bob', 'carol'];
export const MINTS = ['mint', 'mint2022'];
export const RECORDS = ['record1', 'record2'];
const PROGRAMS = ['program', 'copy'];
const TOKEN_ACCOUNTS = WALLETS.flatMap((wallet) => MINTS.map((mint) => `${wallet}/${mint}`));
const FIXED = ['nativeMint', 'rentSysvar', 'epochScheduleSysvar'];
export const ACCOUNTS = [...WALLETS, ...MINTS, ...RECORDS, ...PROGRAMS, ...TOKEN_ACCOUNTS];

export function generate(seed, length) {
  let draws = 0;
  const below = (bound) => createHash('sha256').update(`${seed}/${draws++}`).digest().readUInt32LE() % bound;
  const pick = (...choices) => choices[below(choices.length)];
  const some = (fields) => Object.fromEntries(Object.entries(fields).filter(() => below(2)));
  const wallet = () => pick(...WALLETS);
  const mint = () => pick(...MINTS);
  const account = () => pick(...ACCOUNTS);
  const amount = () => pick(0, 1, 7, 500, 1e6);
  const lamports = () => pick(1, 1_000_000, SOL, SOL, 50 * SOL);
  const commitment = () => pick(undefined, 'processed', 'confirmed', 'finalized');
  const encoding = () => pick('base64', 'jsonParsed');

  const instructions = [
    () => ({ kind: 'transfer', to: pick(...WALLETS, ...RECORDS), lamports: lamports() }),
    () => ({ kind: 'createAccount', account: pick(...RECORDS), space: pick(0, 8, 200) }),
    // With Token-2022, the account would get an extension, which Surfpool's `setTokenAccount` drops.
    () => ({ kind: 'createTokenAccount', owner: wallet(), mint: 'mint' }),
    () => ({ kind: 'mintTo', owner: wallet(), mint: mint(), amount: amount() }),
    () => ({ kind: 'transferTokens', to: wallet(), mint: mint(), amount: amount() }),
    () => ({ kind: 'burn', mint: mint(), amount: amount() }),
    () => ({ kind: 'closeTokenAccount', mint: mint() }),
    () => ({ kind: 'memo', text: pick('hello', 'grüße') }),
    () => ({ kind: 'call', program: pick(...PROGRAMS) }),
  ];
  const transaction = () => ({
    step: pick('send', 'send', 'sendAndSubscribe', 'sendUnchecked', 'simulate', 'profile'),
    payer: wallet(),
    version: pick('legacy', 0),
    price: pick(undefined, undefined, 1_000_000),
    instructions: Array.from({ length: pick(1, 1, 2, 3) }, () => pick(...instructions)()),
    commitment: commitment(),
    flaw: below(6) ? undefined : pick('unsigned', 'impersonated', 'unknown blockhash', 'sent twice'),
  });
  const flows = [
    () => ({ step: 'useLookupTable', commitment: commitment() }),
    () => ({ step: 'useNonce', payer: wallet() }),
    () => ({ step: 'wrapSol', payer: wallet(), byCheat: pick(false, true) }),
    () => ({ step: 'sendTogether', count: pick(2, 8) }),
  ];
  const cheats = [
    () => ({ step: 'setAccount', account: wallet(), update: { lamports: pick(0, SOL, 9 * SOL) } }),
    () => ({
      step: 'setAccount',
      account: pick(...RECORDS),
      update: { lamports: pick(0, SOL, SOL), ...some({ data: pick('', '0102030405060708ff', 'vault'), owner: 'program' }) },
    }),
    () => ({
      step: 'setTokenAccount',
      owner: wallet(),
      mint: mint(),
      update: some({ amount: amount(), state: pick('initialized', 'frozen'), delegate: wallet(), delegatedAmount: 3 }),
    }),
    () => ({ step: 'resetAccount', account: pick(...WALLETS, ...RECORDS, ...TOKEN_ACCOUNTS) }),
    () => ({ step: 'writeProgram', exitCode: pick(0, 0, 7) }),
    () => ({ step: 'cloneProgram' }),
    () => ({ step: 'registerIdl' }),
    () => ({ step: 'airdrop', to: wallet(), lamports: pick(SOL, 2 * SOL, 1_000 * SOL) }),
    () => ({ step: 'travel', paused: pick(false, false, true), ...pick({ slots: 5_000 }, { epochs: 1 }, { seconds: 3_600 }) }),
  ];
  const read = (method, subject, config) => ({ step: 'read', method, subject, config: { commitment: commitment(), ...config } });
  const reads = [
    () => read('getAccountInfo', account(), { encoding: encoding() }),
    () => read('getAccountInfo', account(), { encoding: 'base64', dataSlice: { offset: 2, length: 40 } }),
    () => read('getMultipleAccounts', [account(), account(), account()], { encoding: encoding() }),
    () => read('getBalance', account()),
    () => ({ ...read('getAccountInfo', pick(...FIXED), { encoding: 'jsonParsed' }), name: 'getAccountInfo of a fixed address' }),
    () => ({ step: 'quote', payer: wallet(), price: pick(undefined, 1_000_000), bytes: pick(0, 165, 10_000) }),
    () => read('getProgramAccounts', 'program', { encoding: encoding(), ...some({ filters: [{ dataSize: 9 }] }) }),
    () => read('getTokenAccountBalance', pick(...TOKEN_ACCOUNTS)),
    () => read(pick('getTokenSupply', 'getTokenLargestAccounts'), mint()),
    () => ({ ...read(pick('getTokenAccountsByOwner', 'getTokenAccountsByDelegate'), wallet(), { encoding: encoding() }), mint: mint() }),
    () => read('getSignaturesForAddress', account(), { commitment: pick(undefined, 'confirmed'), ...some({ limit: 2 }) }),
  ];
  const subscriptions = [
    () => ({ step: 'subscribe', method: 'accountSubscribe', subject: account(), commitment: commitment() }),
    () => ({ step: 'subscribe', method: 'programSubscribe', subject: 'program', commitment: commitment() }),
    () => ({ step: 'subscribe', method: 'logsSubscribe', subject: wallet(), commitment: 'confirmed' }),
  ];
  const kinds = [[transaction], [transaction], [transaction], flows, cheats, cheats, reads, reads, reads, subscriptions];
  return Array.from({ length }, () => pick(...pick(...kinds))());
}
