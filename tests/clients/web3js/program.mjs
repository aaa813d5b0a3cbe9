// Programs that can be upgraded: the instructions of their loader, which the library does not have.

import {
  PublicKey,
  SYSVAR_CLOCK_PUBKEY,
  SYSVAR_RENT_PUBKEY,
  SystemProgram,
  TransactionInstruction,
} from '@solana/web3.js';

export const LOADER = new PublicKey('BPFLoaderUpgradeab1e11111111111111111111111');
/** The bytes before the code: in the data of a program, and in a buffer. */
export const [PROGRAM_HEAD, BUFFER_HEAD] = [45, 37];
/** What fits into a transaction beside the rest of it. */
const CHUNK = 900;

const account = (pubkey, isWritable = false, isSigner = false) => ({ pubkey, isWritable, isSigner });

/** Data as the loader reads it: the number of the instruction, then its fields. */
function instruction(keys, kind, ...fields) {
  const number = Buffer.alloc(4);
  number.writeUInt32LE(kind);
  return new TransactionInstruction({ programId: LOADER, keys, data: Buffer.concat([number, ...fields]) });
}

function number(value, bytes) {
  const buffer = Buffer.alloc(bytes);
  buffer.writeUInt32LE(value);
  return buffer;
}

/** The account that holds the code of a program. */
export const dataOf = (program) => PublicKey.findProgramAddressSync([program.toBuffer()], LOADER)[0];

/** Makes a buffer out of an account. */
export const initialize = (buffer, authority) => instruction([account(buffer, true), account(authority)], 0);

/** Write code to a buffer, each in a transaction of its own. */
export function writes(buffer, authority, code) {
  const keys = [account(buffer, true), account(authority, false, true)];
  const offsets = Array.from({ length: Math.ceil(code.length / CHUNK) }, (_, index) => index * CHUNK);
  return offsets.map((offset) => {
    const chunk = code.subarray(offset, offset + CHUNK);
    return instruction(keys, 1, number(offset, 4), number(chunk.length, 8), chunk);
  });
}

/** Makes a program out of an account and a buffer. */
export function deploy(program, buffer, authority, length) {
  const keys = [
    account(authority, true, true),
    account(dataOf(program), true),
    account(program, true),
    account(buffer, true),
    account(SYSVAR_RENT_PUBKEY),
    account(SYSVAR_CLOCK_PUBKEY),
    account(SystemProgram.programId),
    account(authority, false, true),
  ];
  return instruction(keys, 2, number(length, 8));
}

/** Gives a program more room. The checked instruction, which only the 3.1 rules have, also names the authority. */
export function extend(program, authority, bytes, isChecked) {
  const keys = [
    account(dataOf(program), true),
    account(program, true),
    ...(isChecked ? [account(authority, false, true)] : []),
    account(SystemProgram.programId),
    account(authority, true, true),
  ];
  return instruction(keys, isChecked ? 9 : 6, number(bytes, 4));
}
