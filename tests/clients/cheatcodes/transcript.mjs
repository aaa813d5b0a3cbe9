// Makes JSON-RPC calls and records the responses, without the parts that change from run to run.

import { Transaction } from '@solana/web3.js';
import { parse, stringify } from '../../../clients/npm/json.js';
import { FINALIZED_MS, until } from '../cluster.mjs';

/** @typedef {import('@solana/web3.js').PublicKey} PublicKey */

export class Transcript {
  /** @type {[step: string, response: unknown][]} */
  steps = [];
  #url;

  /** @param {string} url */
  constructor(url) {
    this.#url = url;
  }

  /**
   * Makes a call without recording it.
   * @param {string} method
   * @param {unknown} params
   */
  async request(method, params) {
    const body = stringify({ jsonrpc: '2.0', id: 1, method, params });
    const response = await fetch(this.#url, { method: 'POST', headers: { 'content-type': 'application/json' }, body });
    const { result, error } = parse(await response.text());
    return error ? { error } : { result };
  }

  /**
   * @param {string} step
   * @param {unknown} response
   */
  record(step, response) {
    const stable = JSON.stringify(response, (key, value) => {
      if (key === 'context') return Object.keys(value).sort().join();
      return typeof value === 'bigint' ? `${value}n` : value;
    });
    this.steps.push([step, JSON.parse(stable)]);
  }

  /**
   * Calls `surfnet_NAME`, then reads accounts. The reads are at `finalized` and do not wait, because a cheat must be
   * visible as soon as it returns.
   * @param {string} step
   * @param {string} name
   * @param {unknown} params
   * @param {PublicKey[]} addresses
   */
  async cheat(step, name, params, ...addresses) {
    this.record(step, await this.request(`surfnet_${name}`, params));
    if (addresses.length) await this.accounts(`${step}: accounts`, ...addresses);
  }

  /**
   * @param {string} step
   * @param {PublicKey[]} addresses
   */
  async accounts(step, ...addresses) {
    const config = { encoding: 'base64', commitment: 'finalized' };
    const { result } = await this.request('getMultipleAccounts', [addresses, config]);
    this.record(step, result.value.map(readable));
  }

  /**
   * Signs a transaction that the first signer pays for, and returns it in base64.
   * @param {import('@solana/web3.js').Keypair[]} signers
   * @param {import('@solana/web3.js').TransactionInstruction[]} instructions
   */
  async sign(signers, ...instructions) {
    const { result: latest } = await this.request('getLatestBlockhash', [{ commitment: 'confirmed' }]);
    const transaction = new Transaction({ feePayer: signers[0].publicKey, ...latest.value }).add(...instructions);
    transaction.sign(...signers);
    return transaction.serialize().toString('base64');
  }

  /**
   * Sends a transaction, records its outcome once it is finalized, and returns its signature.
   * @param {string} step
   * @param {import('@solana/web3.js').Keypair} payer
   * @param {import('@solana/web3.js').TransactionInstruction[]} instructions
   */
  async send(step, payer, ...instructions) {
    const config = { encoding: 'base64', preflightCommitment: 'confirmed' };
    const sent = await this.request('sendTransaction', [await this.sign([payer], ...instructions), config]);
    if (sent.error) return this.record(step, { rejected: sent.error.data?.err ?? sent.error });
    const { err } = await until(step, FINALIZED_MS, async () => {
      const [status] = (await this.request('getSignatureStatuses', [[sent.result]])).result.value;
      return status?.confirmationStatus === 'finalized' ? status : undefined;
    });
    this.record(step, { err });
    return sent.result;
  }
}

/**
 * An account with its data in hexadecimal, and without the slot in which a program was deployed.
 * @param {{ owner: string, data: [string, string] } | null} account
 */
function readable(account) {
  if (!account) return null;
  const data = Buffer.from(account.data[0], 'base64');
  const isProgramData = account.owner.startsWith('BPFLoaderUpgradeab1e') && data.readUInt32LE() === 3;
  if (isProgramData) data.fill(0, 4, 12);
  return { ...account, data: data.toString('hex') };
}
