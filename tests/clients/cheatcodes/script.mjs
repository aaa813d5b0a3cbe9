// The cheatcode calls that Surfpool and Sundog must agree on. After changing them, run record.mjs.

import { PublicKey, SYSVAR_CLOCK_PUBKEY, SystemProgram, TransactionInstruction } from '@solana/web3.js';
import { NOOP_PROGRAM } from '../noop.mjs';
import { clones, idls, localSignatures, profiles } from './inspection.mjs';
import { LOADER, MINT_DATA, SOL, TOKEN, TOKEN_2022, addresses, associated, derive, keypair } from './keys.mjs';
import { Transcript } from './transcript.mjs';

/** Time travel converts between slots and time, so both clusters need the same pace. The epoch is Surfpool's. */
export const [SLOT_MS, SLOTS_PER_EPOCH] = [100, 432_000];

const U64_MAX = 2n ** 64n - 1n;
const HOUR_S = 3600;
const WRAPPED_SOL = new PublicKey('So11111111111111111111111111111111111111112');

/** @param {Transcript} t */
async function accounts(t) {
  const [account, owner, unfunded, small] = addresses('account', 'account owner', 'unfunded', 'small');
  await t.cheat('create', 'setAccount', [account, { lamports: SOL }], account);
  await t.cheat('set data and owner', 'setAccount', [account, { data: '00ff10AB', owner }], account);
  await t.cheat('shrink data', 'setAccount', [account, { data: '01' }], account);
  await t.cheat('set lamports above 2^53', 'setAccount', [account, { lamports: 2n ** 53n + 1n }], account);
  await t.cheat('set rentEpoch', 'setAccount', [account, { rentEpoch: U64_MAX }], account);
  await t.cheat('unknown and null fields', 'setAccount', [account, { color: 'red', lamports: null }], account);
  await t.cheat('clear data', 'setAccount', [account, { data: '' }], account);
  await t.cheat('remove', 'setAccount', [account, { lamports: 0 }], account);
  await t.cheat('create again', 'setAccount', [account, { lamports: SOL }], account);
  await t.cheat('data without lamports', 'setAccount', [unfunded, { data: '01' }], unfunded);
  await t.cheat('below rent exemption', 'setAccount', [small, { lamports: 1, data: '0102' }], small);
}

/** @param {Transcript} t */
async function badAccounts(t) {
  const [account] = addresses('bad account');
  await t.cheat('create', 'setAccount', [account, { lamports: SOL, data: '01' }], account);
  await t.cheat('no fields', 'setAccount', [account, {}], account);
  const updates = {
    'base64 data': { data: 'AQID/w==' },
    'data with 0x': { data: '0x01' },
    'data of odd length': { data: '012' },
    'data as a list': { data: [1, 2, 3] },
    'bad owner': { owner: 'x' },
    'negative lamports': { lamports: -1 },
    'fractional lamports': { lamports: 1.5 },
    'lamports as a string': { lamports: '5' },
    'lamports above u64': { lamports: U64_MAX + 1n },
    'executable as a number': { executable: 1 },
  };
  for (const [step, update] of Object.entries(updates)) {
    await t.cheat(step, 'setAccount', [account, { lamports: 2 * SOL, ...update }]);
  }
  await t.cheat('bad address', 'setAccount', ['x', { lamports: SOL }]);
  await t.cheat('no update', 'setAccount', [account]);
  await t.cheat('no parameters', 'setAccount', []);
  await t.accounts('nothing changed', account);
}

/** @param {Transcript} t */
async function tokens(t) {
  const [owner, mint, delegate] = addresses('holder', 'missing mint', 'delegate');
  /** @type {(step: string, update: object) => Promise<void>} */
  const set = (step, update) => t.cheat(step, 'setTokenAccount', [owner, mint, update], associated(owner, mint), mint);
  await set('create without a mint', { amount: 5 });
  await set('set the largest amount', { amount: U64_MAX });
  await set('delegate', { delegate, delegatedAmount: 3, closeAuthority: delegate });
  await set('freeze', { state: 'frozen' });
  await set('JSON null keeps the delegate', { delegate: null, amount: 7 });
  await set('clear the delegate and close authority', { delegate: 'null', closeAuthority: 'null' });
  await set('thaw', { state: 'initialized' });
  await t.cheat('amount as a string', 'setTokenAccount', [owner, mint, { amount: '5' }]);
  await t.cheat('negative amount', 'setTokenAccount', [owner, mint, { amount: -1 }]);
  await t.cheat('bad state', 'setTokenAccount', [owner, mint, { amount: 1, state: 'x' }]);
  await t.cheat('bad delegate', 'setTokenAccount', [owner, mint, { amount: 1, delegate: 'x' }]);
  await t.cheat('bad owner', 'setTokenAccount', ['x', mint, { amount: 1 }]);
  await t.cheat('bad mint', 'setTokenAccount', [owner, 'x', { amount: 1 }]);
  await t.cheat('bad token program', 'setTokenAccount', [owner, mint, { amount: 1 }, 'x']);
  await t.accounts('nothing changed', associated(owner, mint));
}

/** @param {Transcript} t */
async function tokenKinds(t) {
  const [owner, mint, empty] = addresses('second holder', 'Token-2022 mint', 'second missing mint');
  const [account, wrapped] = [associated(owner, mint, TOKEN_2022), associated(owner, WRAPPED_SOL)];
  await t.cheat('create a mint', 'setAccount', [mint, { lamports: SOL, data: MINT_DATA, owner: TOKEN_2022 }]);
  await t.cheat('Token-2022', 'setTokenAccount', [owner, mint, { amount: 9 }, TOKEN_2022], account, mint);
  await t.cheat('wrapped SOL', 'setTokenAccount', [owner, WRAPPED_SOL, { amount: SOL }], wrapped);
  await t.cheat('less wrapped SOL', 'setTokenAccount', [owner, WRAPPED_SOL, { amount: 5 }], wrapped);
  await t.cheat('no fields', 'setTokenAccount', [owner, empty, {}], associated(owner, empty));
}

/** @param {Transcript} t */
async function spending(t) {
  const payer = keypair('spender');
  const [from, to, mint] = addresses('spender', 'recipient', 'spent mint');
  const [source, destination] = [associated(from, mint), associated(to, mint)];
  await t.cheat('fund', 'setAccount', [from, { lamports: 3 * SOL }]);
  await t.send('transfer SOL', payer, SystemProgram.transfer({ fromPubkey: from, toPubkey: to, lamports: SOL }));
  await t.cheat('create the mint', 'setAccount', [mint, { lamports: SOL, data: MINT_DATA, owner: TOKEN }]);
  await t.cheat('create the source', 'setTokenAccount', [from, mint, { amount: 10 }]);
  await t.cheat('create the destination', 'setTokenAccount', [to, mint, { amount: 0 }]);
  const keys = [source, destination, from].map((pubkey) => ({ pubkey, isWritable: true, isSigner: pubkey === from }));
  const data = Buffer.from('030400000000000000', 'hex');
  await t.send('transfer 4 tokens', payer, new TransactionInstruction({ programId: TOKEN, keys, data }));
  await t.accounts('balances', from, to, source, destination);
}

/** @param {Transcript} t */
async function programs(t) {
  const payer = keypair('caller');
  const [program, authority, successor] = addresses('program', 'authority', 'successor');
  const both = [program, derive(LOADER, program)];
  const call = new TransactionInstruction({ programId: program, keys: [] });
  await t.cheat('fund', 'setAccount', [payer.publicKey, { lamports: SOL }]);
  await t.cheat('write', 'writeProgram', [program, NOOP_PROGRAM.toString('hex'), 0, authority], ...both);
  await t.send('call', payer, call);
  // Byte 124 is the immediate of `mov r0, 0`.
  await t.cheat('patch the return value', 'writeProgram', [program, '07', 124, authority], ...both);
  await t.send('call the patched program', payer, call);
  await t.cheat('change the authority', 'setProgramAuthority', [program, successor], ...both);
  await t.cheat('remove the authority', 'setProgramAuthority', [program], ...both);
  await t.cheat('bad data', 'writeProgram', [program, 'xy', 0]);
  await t.cheat('bad offset', 'writeProgram', [program, '00', -1]);
  await t.cheat('bad program', 'writeProgram', ['x', '00', 0]);
  await t.cheat('bad authority', 'setProgramAuthority', [program, 'x']);
  await t.cheat('authority of a wallet', 'setProgramAuthority', [payer.publicKey, successor]);
  await t.cheat('authority of a missing program', 'setProgramAuthority', [authority, successor]);
  await t.accounts('nothing changed', ...both);
}

/** @param {Transcript} t */
async function chunks(t) {
  const payer = keypair('second caller');
  const [program] = addresses('chunked program');
  const both = [program, derive(LOADER, program)];
  await t.cheat('fund', 'setAccount', [payer.publicKey, { lamports: SOL }]);
  await t.cheat('first chunk', 'writeProgram', [program, NOOP_PROGRAM.toString('hex', 0, 64), 0], ...both);
  await t.cheat('second chunk', 'writeProgram', [program, NOOP_PROGRAM.toString('hex', 64), 64], ...both);
  await t.send('call', payer, new TransactionInstruction({ programId: program, keys: [] }));
}

/** @param {Transcript} t */
async function resets(t) {
  const [parent, child, missing] = addresses('parent', 'child', 'missing');
  await t.cheat('create the parent', 'setAccount', [parent, { lamports: SOL }]);
  await t.cheat('create the child', 'setAccount', [child, { lamports: SOL, owner: parent }]);
  await t.cheat('reset', 'resetAccount', [parent], parent, child);
  await t.cheat('create the parent again', 'setAccount', [parent, { lamports: SOL }]);
  await t.cheat('reset with owned accounts', 'resetAccount', [parent, { includeOwnedAccounts: true }], parent, child);
  await t.cheat('reset a missing account', 'resetAccount', [missing], missing);
  await t.cheat('bad address', 'resetAccount', ['x']);
}

/** @param {Transcript} t */
async function snapshots(t) {
  const [first, second, owner, program] = addresses('exported', 'also exported', 'export owner', 'exported program');
  const watched = { first, second, program, programData: derive(LOADER, program), clock: SYSVAR_CLOCK_PUBKEY };
  await t.cheat('create one', 'setAccount', [first, { lamports: SOL, data: '0102ff', owner }]);
  await t.cheat('create another', 'setAccount', [second, { lamports: 2n ** 53n + 1n }]);
  await t.cheat('create a program', 'writeProgram', [program, NOOP_PROGRAM.toString('hex'), 0, owner]);
  const exports = {
    'no parameters': [],
    'the network': [{ scope: 'network' }],
    'exclude an account': [{ scope: 'network', filter: { excludeAccounts: [second] } }],
    'exclude sysvars': [{ scope: 'network', filter: { excludeSysvars: true } }],
    'include programs': [{ scope: 'network', filter: { includeProgramAccounts: true } }],
    'include one program': [{ scope: 'network', filter: { includeAccounts: [program] } }],
    'a filter without a scope': [{ filter: { excludeAccounts: [second] } }],
    'bad scope': [{ scope: 'x' }],
  };
  for (const [step, params] of Object.entries(exports)) {
    const { result, error } = await t.request('surfnet_exportSnapshot', params);
    // The rest of a snapshot is each cluster's own genesis.
    const has = Object.fromEntries(Object.entries(watched).map(([name, key]) => [name, `${key}` in (result?.value ?? {})]));
    t.record(step, error ? { error } : { has, first: result.value[`${first}`], second: result.value[`${second}`] });
  }
  await t.cheat('info', 'getSurfnetInfo', []);
  await t.cheat('info with null parameters', 'getSurfnetInfo', null);
  await t.cheat('unknown cheat', 'noSuchCheat', []);
}

/**
 * Slots and time keep passing during a call, so they are recorded to the hour and to 10,000 slots.
 * @param {Transcript} t
 */
async function clock(t) {
  const startS = Math.floor(Date.now() / 1000);
  /** @type {(slot: number | bigint) => number} */
  const coarse = (slot) => Math.floor(Number(slot) / 10_000) * 10_000;
  /** @type {(step: string, name: string, params: unknown) => Promise<void>} */
  const move = async (step, name, params) => {
    const { result, error } = await t.request(`surfnet_${name}`, params);
    if (error) return t.record(step, JSON.parse(JSON.stringify({ error }).replace(/current=\d+/, 'current=N')));
    const { absoluteSlot, slotIndex, epoch, slotsInEpoch } = result;
    const fields = Object.keys(result).sort().join();
    t.record(step, { fields, slot: coarse(absoluteSlot), slotIndex: coarse(slotIndex), epoch, slotsInEpoch });
    const config = { encoding: 'base64', commitment: 'finalized' };
    const data = Buffer.from((await t.request('getAccountInfo', [SYSVAR_CLOCK_PUBKEY, config])).result.value.data[0], 'base64');
    const hours = Math.round((Number(data.readBigInt64LE(32)) - startS) / HOUR_S) || 0;
    t.record(`${step}: Clock`, { slot: coarse(data.readBigUInt64LE(0)), epoch: Number(data.readBigUInt64LE(16)), hours });
    const info = (await t.request('getEpochInfo', [{ commitment: 'processed' }])).result;
    t.record(`${step}: getEpochInfo`, { slot: coarse(info.absoluteSlot), epoch: info.epoch });
  };
  await move('pause', 'pauseClock', []);
  await move('pause again', 'pauseClock', []);
  await move('resume', 'resumeClock', []);
  await move('resume again', 'resumeClock', []);
  await move('to a timestamp', 'timeTravel', [{ absoluteTimestamp: (startS + 26 * HOUR_S) * 1000 }]);
  await move('to a slot', 'timeTravel', [{ absoluteSlot: 1_080_000 }]);
  await move('to an epoch', 'timeTravel', [{ absoluteEpoch: 10 }]);
  await move('to a past slot', 'timeTravel', [{ absoluteSlot: 5 }]);
  await move('to a past epoch', 'timeTravel', [{ absoluteEpoch: 1 }]);
  await move('to a past timestamp', 'timeTravel', [{ absoluteTimestamp: 1000 }]);
  await move('unknown target', 'timeTravel', [{ relativeSlot: 5 }]);
  await move('two targets', 'timeTravel', [{ absoluteSlot: 9_000_000, absoluteEpoch: 30 }]);
  await move('slot as a string', 'timeTravel', [{ absoluteSlot: '9000000' }]);
}

/**
 * It ends in a lockout, so it runs last.
 * @param {Transcript} t
 */
async function switches(t) {
  const one = ['surfnet_getStreamedAccounts'];
  const steps = {
    disable: ['disableCheatcode', one],
    'call it': ['getStreamedAccounts'],
    'disable again': ['disableCheatcode', one],
    enable: ['enableCheatcode', one],
    'call it again': ['getStreamedAccounts'],
    'enable again': ['enableCheatcode', one],
    'disable another method': ['disableCheatcode', ['getSlot']],
    'disable by another word': ['disableCheatcode', 'none'],
    'enable by another word': ['enableCheatcode', 'none'],
    'disable a switch': ['disableCheatcode', ['surfnet_enableCheatcode']],
    'disable all': ['disableCheatcode', 'all'],
    'call another': ['pauseClock'],
    'enable all': ['enableCheatcode', 'all'],
    'lock out': ['disableCheatcode', 'all', { lockout: true }],
    'enable after the lockout': ['enableCheatcode', 'all'],
  };
  for (const [step, [name, ...params]] of Object.entries(steps)) await t.cheat(step, name, params);
}

/**
 * Runs the script against a new cluster, and returns each topic's steps.
 * @param {string} url
 */
export async function run(url) {
  /** @type {(topic: (t: Transcript) => Promise<void>) => Promise<[string, Transcript['steps']]>} */
  const play = async (topic) => {
    const transcript = new Transcript(url);
    await topic(transcript);
    return [topic.name, transcript.steps];
  };
  // Each of Sundog's cheats waits for finality, so topics that share no account run side by side.
  const independent = [accounts, badAccounts, tokens, tokenKinds, spending, programs, chunks, resets, snapshots];
  const played = await Promise.all([...independent, idls, profiles, clones].map(play));
  return Object.fromEntries([...played, await play(localSignatures), await play(clock), await play(switches)]);
}
