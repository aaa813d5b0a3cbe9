// Records LiteSVM's register traces into traces.json. After `npm install --no-save litesvm@1.6.0`:
//   node record.mjs VAULT_SO DIR > traces.json
// DIR is src/programs of the solana-program-binaries crate, so that both sides run the same SPL programs.
import { createHash } from 'node:crypto';
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as kit from '@solana/kit';
import { LiteSVM, Rent } from 'litesvm';

const SYSTEM = '11111111111111111111111111111111';
const TOKEN = 'TokenkegQfeZyiNwAJbNbGKPFXCWuBvf9Ss623VQ5DA';
const TOKEN_2022 = 'TokenzQdBNbLqP5VEhdkAS6EPFLC1PHnBqCXEpPxuEb';
const MEMO = 'MemoSq4gqABAXKb96qnH8TysNcWxMyWCqXgDLGmfcHr';

/** @param {number} byte */
const address = (byte) => kit.getAddressDecoder().decode(new Uint8Array(32).fill(byte));
/** @param {number} value */
const u64 = (value) => [...kit.getU64Encoder().encode(value)];
/** @param {string} text */
const key = (text) => [...kit.getAddressEncoder().encode(kit.address(text))];

const [vaultFile, programs] = process.argv.slice(2);
const directory = mkdtempSync(join(tmpdir(), 'traces-'));
process.env.SBF_TRACE_DIR = directory;
const svm = new LiteSVM().withSigverify(false);
// The token programs read the rent, so it must be a localnet's.
svm.setRent(new Rent(6960n, 1, 50));
const [payer, owner, vault, router, balance] = [1, 9, 10, 11, 12].map(address);
svm.addProgramFromFile(vault, vaultFile);
svm.addProgramFromFile(router, vaultFile);
svm.addProgramFromFile(kit.address(TOKEN), join(programs, 'spl_p_token-1.0.0.so'));
svm.addProgramFromFile(kit.address(TOKEN_2022), join(programs, 'spl_token_2022-10.0.0.so'));
svm.addProgramFromFile(kit.address(MEMO), join(programs, 'spl_memo-3.0.0.so'));
svm.airdrop(payer, kit.lamports(10n ** 10n));

/** @type {[string, string, number][]} The address, owner and size of accounts that start as zeros, with 1 SOL. */
const accounts = [[owner, SYSTEM, 0], [balance, vault, 8]];
/** @type {[string, string[], number[]][]} The program, accounts and data of each transaction's instruction. */
const calls = [[MEMO, [owner], [...Buffer.from('traced')]]];
for (const [tag, amount] of [[0, 100], [1, 30], [1, 500], [2, 7], [3, 2 ** 40], [4, 50], [6, 3]]) {
  calls.push([vault, [balance], [tag, ...u64(amount)]]);
}
calls.push([router, [balance, vault], [5, ...u64(0), 1, ...u64(5)]]);
for (const [index, token] of [TOKEN, TOKEN_2022].entries()) {
  const [mint, from, to] = [20, 21, 22].map((byte) => address(byte + 10 * index));
  accounts.push([mint, token, 82], [from, token, 165], [to, token, 165]);
  calls.push(
    [token, [mint], [20, 2, ...key(owner), 0]],
    [token, [from, mint], [18, ...key(owner)]],
    [token, [to, mint], [18, ...key(owner)]],
    [token, [mint, from, owner], [7, ...u64(1000)]],
    [token, [from, to, owner], [3, ...u64(400)]],
    [token, [from, to, owner], [3, ...u64(4000)]],
    [token, [to, mint, owner], [8, ...u64(100)]],
  );
}
for (const [at, programAddress, size] of accounts) {
  const data = new Uint8Array(size);
  svm.setAccount({ address: at, programAddress, data, space: BigInt(size), lamports: 10n ** 9n, executable: false });
}

const roles = { [owner]: kit.AccountRole.WRITABLE_SIGNER, [vault]: kit.AccountRole.READONLY };
const rows = [];
for (const [program, keys, data] of calls) {
  const metas = keys.map((at) => ({ address: at, role: roles[at] ?? kit.AccountRole.WRITABLE }));
  const instructions = [{ programAddress: program, accounts: metas, data: Uint8Array.from(data) }];
  const message = { version: 'legacy', feePayer: { address: payer }, instructions };
  svm.sendTransaction(kit.compileTransaction(svm.setTransactionMessageLifetimeUsingLatestBlockhash(message)));

  const files = readdirSync(directory).filter((name) => name.endsWith('.regs')).map((name) => join(directory, name));
  const hashes = files.map((file) => createHash('sha256').update(readFileSync(file)).digest('hex'));
  files.forEach((file) => rmSync(file));
  rows.push(JSON.stringify([program, keys, Buffer.from(data).toString('hex'), hashes.sort()]));
}
rmSync(directory, { recursive: true });
console.log(`{"accounts": ${JSON.stringify(accounts)}, "transactions": [\n${rows.join(',\n')}\n]}`);
