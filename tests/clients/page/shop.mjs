// A program that fails and logs as Anchor's do, in a project of its own that has no symbols for it.

import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { PublicKey } from '@solana/web3.js';
import { NOOP_PROGRAM } from '../noop.mjs';

export const [SHOP, OWNER, CASH_BOX] = [7, 8, 9].map((byte) => new PublicKey(Buffer.alloc(32, byte)));
/** The number of accounts chooses how it fails. */
export const [THROWN, PANIC, CONSTRAINT] = [0, 1, 2];

const FILE = 'programs/shop/src/lib.rs';
const DISCRIMINATOR = [1, 2, 3, 4, 5, 6, 7, 8];
const SOURCE = `pub fn pay(ctx: Context<Pay>, count: u64) -> Result<()> {
    require!(count > 0, ShopError::Empty);
    total += count;
}

#[derive(Accounts)]
pub struct Pay<'info> {
    pub owner: Signer<'info>,
    #[account(
        mut,
        has_one = owner,
    )]
    pub cash_box: Account<'info, CashBox>,
}
`;
const IDL = {
  address: SHOP,
  metadata: { name: 'shop', version: '0.1.0', spec: '0.1.0' },
  instructions: [{ name: 'pay', discriminator: DISCRIMINATOR, accounts: [{ name: 'owner' }, { name: 'cash_box' }], args: [] }],
};

const [LOAD, LOAD_CONSTANT, STORE_CONSTANT, MOVE, SKIP_UNLESS, CALL, EXIT] = [0x79, 0x18, 0x62, 0xb7, 0x55, 0x85, 0x95];
/** The hashes of the syscalls' names. */
const [SOL_LOG, ABORT] = [0x207559bd, 0xb6fc1a11];
/** Where the program header has the code's size in the file and in memory. */
const SIZE_OFFSETS = [96, 104];
const CODE_OFFSET = 120;

function encode(opcode, registers = 0, offset = 0, constant = 0) {
  const bytes = Buffer.from([opcode, registers, 0, 0, 0, 0, 0, 0]);
  bytes.writeInt16LE(offset, 2);
  bytes.writeUInt32LE(constant, 4);
  return bytes;
}

/** Writes a text to the start of the heap, and logs it. */
function log(text) {
  const padded = Buffer.from(`${text}\0\0\0`);
  const code = [encode(LOAD_CONSTANT, 1), encode(0, 0, 0, 3)];
  for (let at = 0; at < text.length; at += 4) code.push(encode(STORE_CONSTANT, 1, at, padded.readUInt32LE(at)));
  return [...code, encode(MOVE, 2, 0, text.length), encode(CALL, 0, 0, SOL_LOG)];
}

function program() {
  const fail = (origin, name, number, ...values) => [
    ...[`AnchorError ${origin}. Error Code: ${name}. Error Number: ${number}. Error Message: No.`, ...values].flatMap(log),
    encode(MOVE, 0, 0, number), encode(EXIT),
  ];
  const arms = [
    fail(`thrown in ${FILE}:2`, 'Empty', 6000),
    [...log(`panicked at ${FILE}:3:5:\nattempt to add with overflow`), encode(CALL, 0, 0, ABORT)],
    fail('caused by account: cash_box', 'ConstraintHasOne', 2001, 'Left:', String(CASH_BOX), 'Right:', '<b id=markup>'),
  ];
  const chosen = arms.flatMap((arm, accounts) => [encode(SKIP_UNLESS, 6, arm.length, accounts), ...arm]);
  const code = Buffer.concat([encode(LOAD, 0x16), ...chosen, encode(EXIT)]);

  // A logged file is shown only if the build has its name.
  const elf = Buffer.concat([NOOP_PROGRAM.subarray(0, CODE_OFFSET), code, Buffer.from(FILE)]);
  for (const offset of SIZE_OFFSETS) elf.writeUInt32LE(code.length, offset);
  return elf;
}

export function shop(failure) {
  const keys = [OWNER, CASH_BOX].slice(0, failure).map((pubkey) => ({ pubkey, isSigner: false, isWritable: false }));
  return { programId: SHOP, keys, data: Buffer.from(DISCRIMINATOR) };
}

/** Writes the project, and returns the flags that load its program. */
export function writeShop(root) {
  const files = {
    'Cargo.toml': '[workspace]',
    'programs/shop/Cargo.toml': 'package.name = "shop"',
    [FILE]: SOURCE,
    'target/deploy/shop.so': program(),
    'target/idl/shop.json': JSON.stringify(IDL),
  };
  for (const [path, content] of Object.entries(files)) {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    writeFileSync(join(root, path), content);
  }
  return ['--bpf-program', String(SHOP), join(root, 'target/deploy/shop.so')];
}
