// An Anchor workspace with one program, which always fails with the error that its IDL names.

import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Keypair } from '@solana/web3.js';
import { NOOP_PROGRAM } from '../noop.mjs';

const ERROR_CODE = 6000;
const DISCRIMINATOR = [183, 18, 70, 156, 148, 109, 161, 34];
const programId = Keypair.generate().publicKey;

/** Every text in it is markup, which the dashboard must show as text. */
export const IDL = {
  address: programId.toBase58(),
  metadata: { name: '<i id=markup>vault</i>', version: '0.1.0', spec: '0.1.0' },
  instructions: [{ name: '<u id=markup>withdraw</u>', discriminator: DISCRIMINATOR, accounts: [], args: [] }],
  errors: [{ code: ERROR_CODE, name: '<s id=markup>VaultLocked</s>', msg: '<img id=markup src=x> The vault is locked' }],
};

export const WITHDRAW = { programId, keys: [], data: Buffer.from(DISCRIMINATOR) };

/** The no-op program ends with `mov r0, 0; exit`. This one has another operand in place of the 0. */
function programReturning(code) {
  const elf = Buffer.from(NOOP_PROGRAM);
  elf.writeUInt32LE(code, elf.length - 12);
  return elf;
}

/** Writes the workspace, and returns the flags that load its program into a localnet. */
export function writeWorkspace(directory) {
  const program = join(directory, 'vault.so');
  mkdirSync(join(directory, 'target/idl'), { recursive: true });
  writeFileSync(join(directory, 'target/idl/vault.json'), JSON.stringify(IDL));
  writeFileSync(program, programReturning(ERROR_CODE));
  return ['--bpf-program', IDL.address, program];
}
