// The part of script.mjs about IDLs, profiles, local signatures and cloned programs.

import { readFileSync } from 'node:fs';
import { ComputeBudgetProgram, SystemProgram, TransactionInstruction } from '@solana/web3.js';
import { NOOP_PROGRAM } from '../noop.mjs';
import { LOADER, SOL, addresses, derive, keypair } from './keys.mjs';

export const IDL = JSON.parse(readFileSync(new URL('idl.json', import.meta.url), 'utf8'));
/** A `Vault` of that IDL. */
export const VAULT = [
  'd308e82b02987577',
  '07'.repeat(32),
  'ff'.repeat(8 + 16 + 2),
  '0000c03f01',
  '020000006869',
  '0200000001ff',
  '01020103',
  '03000000000104050206',
  '0901',
].join('');
/** The rent epoch that a transaction gives to what it writes. Surfpool leaves the old one. */
const rentEpoch = 2n ** 64n - 1n;

export async function idls(t) {
  const program = IDL.address;
  const data = { exact: VAULT, padded: `${VAULT}0000`, longer: `${VAULT}01`, cut: VAULT.slice(0, -2), other: '00'.repeat(8) };
  const vaults = addresses(...Object.keys(data).map((name) => `${name} vault`));
  const read = async (step) => {
    const { result } = await t.request('getMultipleAccounts', [vaults, { encoding: 'jsonParsed' }]);
    t.record(step, result.value.map((account) => account.data));
  };
  await Promise.all(
    Object.values(data).map((data, i) => t.request('surfnet_setAccount', [vaults[i], { lamports: SOL, owner: program, data }])),
  );
  await t.cheat('no IDL yet', 'getActiveIdl', [program]);
  await read('raw accounts');
  await t.cheat('register', 'registerIdl', [IDL, 0]);
  await t.cheat('the IDL', 'getActiveIdl', [program]);
  await read('decoded accounts');
  const filters = [{ dataSize: VAULT.length / 2 }];
  t.record('scan', await t.request('getProgramAccounts', [program, { encoding: 'jsonParsed', filters }]));
  const { result } = await t.request('surfnet_exportSnapshot', [{ scope: 'network', includeParsedAccounts: true }]);
  t.record('snapshot', result.value[vaults[0]]);

  // The newer IDL has one more field, and is too large for an ordinary request.
  const newer = structuredClone(IDL);
  newer.metadata.name = 'newer';
  newer.docs = ['z'.repeat(200_000)];
  newer.types[0].type.fields.push({ name: 'added', type: 'u8' });
  await t.cheat('register a newer one', 'registerIdl', [newer]);
  await t.cheat('register a future one', 'registerIdl', [{ ...IDL, metadata: { ...IDL.metadata, name: 'future' } }, 1e12]);
  await read('each account by the newest IDL that fits');
  for (const slot of [undefined, 0, 1e12]) {
    const { result } = await t.request('surfnet_getActiveIdl', [program, slot]);
    t.record(`active at ${slot}`, result.value.metadata.name);
  }
  await t.cheat('an incomplete IDL', 'registerIdl', [{ ...IDL, instructions: undefined }]);
  await t.cheat('not an IDL', 'registerIdl', ['x']);
  await t.cheat('bad program', 'getActiveIdl', ['x']);
}

/** A response with its profiles' keys and slots replaced by their types. */
function stable({ result, error }) {
  const mask = (profile) => profile && { ...profile, key: typeof profile.key, slot: typeof profile.slot };
  if (error) return { error };
  return Array.isArray(result.value) ? result.value.map(mask) : mask(result.value);
}

export async function profiles(t) {
  const [payer, emptied] = [keypair('profiled payer'), keypair('profiled and emptied')];
  const [from, existing, created] = addresses('profiled payer', 'profiled recipient', 'profiled new account');
  const pay = (toPubkey, lamports, fromPubkey = from) => SystemProgram.transfer({ fromPubkey, toPubkey, lamports });
  const profile = async (step, transaction, ...rest) => {
    const response = await t.request('surfnet_profileTransaction', [transaction, ...rest]);
    t.record(step, stable(response));
    return response.result?.value.key;
  };
  const lookUp = async (step, name, ...params) => t.record(step, stable(await t.request(`surfnet_${name}`, params)));
  await Promise.all(
    [from, existing, emptied.publicKey].map((key) => t.request('surfnet_setAccount', [key, { lamports: 3 * SOL, rentEpoch }])),
  );

  const budget = ComputeBudgetProgram.setComputeUnitLimit({ units: 10_000 });
  const several = [budget, pay(existing, 1), pay(existing, 0), pay(created, 3 * SOL, emptied.publicKey)];
  const key = await profile('several instructions', await t.sign([payer, emptied], ...several), 'a tag');
  const failing = await t.sign([payer], pay(existing, 1), pay(existing, 9 * SOL), pay(existing, 2));
  await profile('a failure', failing, 'a tag', { encoding: 'base64' });
  const simple = await t.sign([payer], pay(existing, 5));
  const untagged = await profile('only the transaction', simple, null, { depth: 'transaction' });
  await t.accounts('nothing changed', from, existing, created);
  await lookUp('by key', 'getTransactionProfile', key, { depth: 'transaction', encoding: 'base64' });
  await lookUp('by tag', 'getProfileResultsByTag', 'a tag', { depth: 'transaction' });
  await lookUp('by its key as the tag', 'getProfileResultsByTag', untagged);
  await lookUp('unknown tag', 'getProfileResultsByTag', 'no such tag');
  await lookUp('unknown key', 'getTransactionProfile', '00000000-0000-4000-8000-000000000000');
  await lookUp('unknown signature', 'getTransactionProfile', '1'.repeat(64));
  await lookUp('bad key', 'getTransactionProfile', 'x');
  await lookUp('bad depth', 'getTransactionProfile', key, { depth: 'x' });

  const bytes = Buffer.from(simple, 'base64');
  await profile('unsigned', bytes.fill(0, 1, 65).toString('base64'));
  const signature = await t.send('send', payer, pay(existing, 6), pay(from, 7));
  await lookUp('by signature', 'getTransactionProfile', signature);
  await lookUp('by signature as the tag', 'getProfileResultsByTag', signature, { depth: 'transaction' });
}

export async function clones(t) {
  const payer = keypair('clone caller');
  const [source, copy, missing] = addresses('cloned program', 'clone', 'no program');
  await t.cheat('fund', 'setAccount', [payer.publicKey, { lamports: SOL }]);
  await t.cheat('write', 'writeProgram', [source, NOOP_PROGRAM.toString('hex'), 0, payer.publicKey]);
  await t.cheat('clone', 'cloneProgramAccount', [source, copy], copy, derive(LOADER, copy));
  await t.send('call the clone', payer, new TransactionInstruction({ programId: copy, keys: [] }));
  await t.cheat('clone a missing program', 'cloneProgramAccount', [missing, copy]);
  await t.cheat('clone a wallet', 'cloneProgramAccount', [payer.publicKey, copy]);
  await t.cheat('bad destination', 'cloneProgramAccount', [source, 'x']);
}

/** It needs the cluster to itself. */
export async function localSignatures(t) {
  const payer = keypair('local signer');
  const pay = (lamports) => SystemProgram.transfer({ fromPubkey: payer.publicKey, toPubkey: payer.publicKey, lamports });
  await t.cheat('fund', 'setAccount', [payer.publicKey, { lamports: SOL }]);
  const sent = [await t.send('first', payer, pay(1)), await t.send('second', payer, pay(2))];
  await t.cheat('a cheat is not listed', 'setAccount', [payer.publicKey, { lamports: SOL }]);
  for (const limit of [0, 1, 2]) {
    const { result } = await t.request('surfnet_getLocalSignatures', [limit]);
    t.record(`the newest ${limit}`, result.value.map((entry) => ({ ...entry, signature: sent.indexOf(entry.signature) })));
  }
  await t.cheat('negative limit', 'getLocalSignatures', [-1]);
}
