// The addresses of one run of a sequence, and the transactions between them.

import {
  ComputeBudgetProgram,
  PublicKey,
  SYSVAR_EPOCH_SCHEDULE_PUBKEY,
  SYSVAR_RENT_PUBKEY,
  SystemProgram,
  TransactionInstruction,
  TransactionMessage,
  VersionedTransaction,
} from '@solana/web3.js';
import { ASSOCIATED_TOKEN, SOL, TOKEN, TOKEN_2022, associated, keypair } from '../keys.mjs';
import { ACCOUNTS, WALLETS } from './generate.mjs';

export const MEMO = new PublicKey('MemoSq4gqABAXKb96qnH8TysNcWxMyWCqXgDLGmfcHr');

export const tokenProgram = (mint) => (mint === 'mint2022' ? TOKEN_2022 : TOKEN);

export class Cast {
  #keypairs = new Map();
  #addresses = new Map([
    ['nativeMint', new PublicKey('So11111111111111111111111111111111111111112')],
    ['rentSysvar', SYSVAR_RENT_PUBKEY],
    ['epochScheduleSysvar', SYSVAR_EPOCH_SCHEDULE_PUBKEY],
  ]);

  /** Runs with different salts share no account. */
  constructor(salt) {
    for (const role of [...ACCOUNTS, ...WALLETS.map((wallet) => `${wallet}/nativeMint`), 'authority', 'nonce', 'sender', 'tableOwner', 'sentinel']) {
      const [owner, mint] = role.split('/');
      if (!mint) this.#keypairs.set(role, keypair(`${salt}/${role}`));
      const address = mint ? associated(this.address(owner), this.address(mint), tokenProgram(mint)) : this.#keypairs.get(role).publicKey;
      this.#addresses.set(role, address);
    }
  }

  address(role) {
    return this.#addresses.get(role);
  }

  /** Pairs of an address and its role. */
  roles() {
    return [...this.#addresses].map(([role, address]) => [`${address}`, role]);
  }

  /** The signed transaction of a step. `units` tells apart transactions that are otherwise equal. */
  sign({ payer, version, price, instructions, tables, flaw }, recentBlockhash, units) {
    const compiled = instructions.map((instruction) => (instruction.kind ? this.#instruction(payer, instruction) : instruction));
    if (price) compiled.unshift(ComputeBudgetProgram.setComputeUnitPrice({ microLamports: price }));
    if (units) compiled.push(ComputeBudgetProgram.setComputeUnitLimit({ units }));
    const draft = new TransactionMessage({ payerKey: this.address(payer), recentBlockhash, instructions: compiled });
    const message = version === 0 ? draft.compileToV0Message(tables) : draft.compileToLegacyMessage();
    const signers = message.staticAccountKeys.slice(0, message.header.numRequiredSignatures);
    const transaction = new VersionedTransaction(message);
    transaction.sign([...this.#keypairs.values()].filter(({ publicKey }) => signers.some((key) => key.equals(publicKey))));
    if (flaw === 'unsigned' || flaw === 'impersonated') transaction.signatures[0].reverse();
    return transaction;
  }

  #instruction(payer, { kind, to, owner, mint, account, amount, lamports, space, text, program }) {
    const fromPubkey = this.address(payer);
    const writable = (role) => ({ pubkey: this.address(role), isWritable: true, isSigner: false });
    const readonly = (pubkey) => ({ pubkey, isWritable: false, isSigner: false });
    const token = (tag, signer, ...roles) => {
      const data = Buffer.alloc(amount === undefined ? 1 : 9, tag);
      if (amount !== undefined) data.writeBigUInt64LE(BigInt(amount), 1);
      const keys = [...roles.map(writable), { pubkey: this.address(signer), isWritable: false, isSigner: true }];
      return new TransactionInstruction({ programId: tokenProgram(mint), keys, data });
    };
    switch (kind) {
      case 'transfer':
        return SystemProgram.transfer({ fromPubkey, toPubkey: this.address(to), lamports });
      case 'createAccount': {
        const [newAccountPubkey, programId] = [this.address(account), this.address('program')];
        return SystemProgram.createAccount({ fromPubkey, newAccountPubkey, lamports: SOL / 100, space, programId });
      }
      case 'createTokenAccount': {
        const others = [this.address(owner), this.address(mint), SystemProgram.programId, tokenProgram(mint)];
        const keys = [{ ...writable(payer), isSigner: true }, writable(`${owner}/${mint}`), ...others.map(readonly)];
        return new TransactionInstruction({ programId: ASSOCIATED_TOKEN, keys, data: Buffer.from([1]) });
      }
      case 'mintTo':
        return token(7, 'authority', mint, `${owner}/${mint}`);
      case 'transferTokens':
        return token(3, payer, `${payer}/${mint}`, `${to}/${mint}`);
      case 'burn':
        return token(8, payer, `${payer}/${mint}`, mint);
      case 'closeTokenAccount':
        return token(9, payer, `${payer}/${mint}`, payer);
      case 'syncNative':
        return new TransactionInstruction({ programId: TOKEN, keys: [writable(`${payer}/nativeMint`)], data: Buffer.from([17]) });
      case 'memo':
        return new TransactionInstruction({ programId: MEMO, keys: [], data: Buffer.from(text) });
      case 'call':
        return new TransactionInstruction({ programId: this.address(program), keys: [] });
      default:
        throw new Error(`there is no instruction ${kind}`);
    }
  }
}
