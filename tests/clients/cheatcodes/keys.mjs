// Addresses that are the same in every run.

import { createHash } from 'node:crypto';
import { Keypair, PublicKey } from '@solana/web3.js';

export const SOL = 1_000_000_000;
export const TOKEN = new PublicKey('TokenkegQfeZyiNwAJbNbGKPFXCWuBvf9Ss623VQ5DA');
export const TOKEN_2022 = new PublicKey('TokenzQdBNbLqP5VEhdkAS6EPFLC1PHnBqCXEpPxuEb');
export const ASSOCIATED_TOKEN = new PublicKey('ATokenGPvbdGVxr1b2hvZbsiqW5xWH25efTNsLJA8knL');
export const LOADER = new PublicKey('BPFLoaderUpgradeab1e11111111111111111111111');
/** An initialized mint with six decimals, no supply and no authorities. */
export const MINT_DATA = `${'00'.repeat(44)}0601${'00'.repeat(36)}`;

/** @type {(name: string) => Keypair} */
export const keypair = (name) => Keypair.fromSeed(createHash('sha256').update(name).digest());
/** @type {(...names: string[]) => PublicKey[]} */
export const addresses = (...names) => names.map((name) => keypair(name).publicKey);
/** @type {(program: PublicKey, ...seeds: PublicKey[]) => PublicKey} */
export const derive = (program, ...seeds) =>
  PublicKey.findProgramAddressSync(seeds.map((seed) => seed.toBuffer()), program)[0];
/** @type {(owner: PublicKey, mint: PublicKey, program?: PublicKey) => PublicKey} */
export const associated = (owner, mint, program = TOKEN) => derive(ASSOCIATED_TOKEN, owner, program, mint);
