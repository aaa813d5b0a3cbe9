// An Anchor workspace with one program, which always fails with the error that its IDL names.

import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Keypair } from '@solana/web3.js';
import { NOOP_PROGRAM } from '../noop.mjs';

const ERROR_CODE = 6000;
const DISCRIMINATOR = [183, 18, 70, 156, 148, 109, 161, 34];
const programId = Keypair.generate().publicKey;
const SAFE_DISCRIMINATOR = [1, 2, 3, 4, 5, 6, 7, 8];
const SAFE_NAME = '<em id=markup>Safe</em>';
const FIELDS = [{ name: '<q id=markup>amount</q>', type: 'u64' }, { name: 'note', type: 'string' }];

/** The largest u64, which a float would round, and a text. The instruction and the account both hold them. */
export const [AMOUNT, NOTE] = [2n ** 64n - 1n, '<img id=markup src=x>'];
const FIELD_BYTES = [...Buffer.alloc(8, 255), NOTE.length, 0, 0, 0, ...Buffer.from(NOTE)];
/** An account of the program. */
export const SAFE = Keypair.generate().publicKey;

/** Every text in it is markup, which the dashboard must show as text. */
export const IDL = {
  address: programId.toBase58(),
  metadata: { name: '<i id=markup>vault</i>', version: '0.1.0', spec: '0.1.0' },
  instructions: [{ name: '<u id=markup>withdraw</u>', discriminator: DISCRIMINATOR, accounts: [{ name: '<a id=markup>safe</a>' }], args: FIELDS }],
  accounts: [{ name: SAFE_NAME, discriminator: SAFE_DISCRIMINATOR }],
  types: [{ name: SAFE_NAME, type: { kind: 'struct', fields: FIELDS } }],
  errors: [{ code: ERROR_CODE, name: '<s id=markup>VaultLocked</s>', msg: '<img id=markup src=x> The vault is locked' }],
};

export const WITHDRAW = {
  programId, keys: [{ pubkey: SAFE, isSigner: false, isWritable: true }], data: Buffer.from([...DISCRIMINATOR, ...FIELD_BYTES]),
};

/** The no-op program ends with `mov r0, 0; exit`. This one has another operand in place of the 0. */
function programReturning(code) {
  const elf = Buffer.from(NOOP_PROGRAM);
  elf.writeUInt32LE(code, elf.length - 12);
  return elf;
}

/** Writes the workspace, and returns the flags that load its program and account into a localnet. */
export function writeWorkspace(directory) {
  const program = join(directory, 'vault.so');
  mkdirSync(join(directory, 'target/idl'), { recursive: true });
  writeFileSync(join(directory, 'target/idl/vault.json'), JSON.stringify(IDL));
  writeFileSync(program, programReturning(ERROR_CODE));
  const [safe, data] = [join(directory, 'safe.json'), Buffer.from([...SAFE_DISCRIMINATOR, ...FIELD_BYTES]).toString('base64')];
  const account = { lamports: 10_000_000, data: [data, 'base64'], owner: IDL.address, executable: false, rentEpoch: 0 };
  writeFileSync(safe, JSON.stringify({ pubkey: SAFE, account }));
  return ['--bpf-program', IDL.address, program, '--account', SAFE.toBase58(), safe];
}
