// Turns the options of `Localnet.start` into the flags of `sundog localnet`.

const { writeFileSync } = require('node:fs');
const { join } = require('node:path');
const { fileURLToPath } = require('node:url');
const { LocalnetError } = require('./error.js');
const { toFlags } = require('./faults.js');
const { stringify } = require('./json.js');
const { base58, hex, integer } = require('./values.js');
const { warnUnknown } = require('./warnings.js');

/** @typedef {import('./index.js').LocalnetOptions} LocalnetOptions */

/** The options that turn something on. Each has a flag of the same name. */
const SWITCHES = /** @type {const} */ (['fast', 'instant', 'alpenglow', 'faults', 'cheatcodes', 'reset']);
/** The flag of each option that has a value. */
const VALUES = { validators: 'validators', fork: 'fork', forkCache: 'fork-cache', snapshot: 'snapshot' };
const OTHERS = ['programs', 'accounts', 'directory', 'rpcPort', 'flags', 'timeoutMs'];
const SYSTEM_PROGRAM = '1'.repeat(32);

/**
 * @param {LocalnetOptions} options
 * @param {string} temporary A directory for the files of accounts.
 * @returns {string[]}
 */
function startFlags(options, temporary) {
  warnUnknown(options, [...SWITCHES, ...Object.keys(VALUES), ...OTHERS]);
  const { rpcPort = 0, flags = [] } = options;
  // The binary refuses a repeated flag.
  const switches = SWITCHES.filter((name) => options[name] && !flags.includes(`--${name}`));
  return [
    `--rpc-port=${rpcPort}`,
    ...switches.map((name) => `--${name}`),
    ...toFlags(options, VALUES),
    ...programFlags(options),
    ...accountFlags(options, temporary),
    ...flags,
  ];
}

/**
 * @template T
 * @param {string} name
 * @param {Readonly<Record<string, T>>} byAddress
 * @returns {[string, T][]}
 */
function entries(name, byAddress) {
  // A list or a Map would pass for an object with other keys, or with none.
  if (typeof byAddress !== 'object' || byAddress === null || Symbol.iterator in byAddress) {
    throw new LocalnetError(`\`${name}\` must be an object whose keys are addresses, such as { [address]: 'file' }`);
  }
  return Object.entries(byAddress);
}

/**
 * @param {unknown} value
 * @returns {value is string | URL}
 */
function isFile(value) {
  return typeof value === 'string' || value instanceof URL;
}

/** @param {string | URL} file */
function pathOf(file) {
  return typeof file === 'string' ? file : fileURLToPath(file);
}

/** @param {LocalnetOptions} options */
function programFlags({ programs = {} }) {
  const flags = [];
  for (const [address, program] of entries('programs', programs)) {
    if (isFile(program)) {
      flags.push('--bpf-program', address, pathOf(program));
    } else if (isFile(program?.file)) {
      warnUnknown(program, ['file', 'authority']);
      flags.push('--upgradeable-program', address, pathOf(program.file), base58(program.authority ?? undefined) ?? 'none');
    } else {
      throw new LocalnetError(`\`programs\` has no file for ${address}; pass the path of its .so file`);
    }
  }
  return flags;
}

/**
 * @param {LocalnetOptions} options
 * @param {string} temporary
 */
function accountFlags({ accounts = {} }, temporary) {
  const flags = [];
  for (const [index, [address, account]] of entries('accounts', accounts).entries()) {
    if (isFile(account)) {
      flags.push('--account', address, pathOf(account));
      continue;
    }
    if (account?.lamports === undefined) {
      throw new LocalnetError(`\`accounts\` has no lamports for ${address}; pass { lamports }, or the path of a file`);
    }
    warnUnknown(account, ['lamports', 'data', 'owner', 'executable', 'rentEpoch']);
    const fields = {
      lamports: integer('lamports', account.lamports),
      data: [Buffer.from(hex('data', account.data ?? new Uint8Array()), 'hex').toString('base64'), 'base64'],
      owner: base58(account.owner) ?? SYSTEM_PROGRAM,
      executable: account.executable ?? false,
      rentEpoch: integer('rentEpoch', account.rentEpoch) ?? 0,
    };
    const file = join(temporary, `account-${index}.json`);
    writeFileSync(file, stringify({ pubkey: address, account: fields }));
    flags.push('--account', address, file);
  }
  return flags;
}

module.exports = { startFlags };
