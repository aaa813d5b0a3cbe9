// Turns the options of `Localnet.start` into the flags of `sundog localnet`.

import { toFlags } from './faults.js';
import { warnUnknown } from './warnings.js';

/** The options that turn something on. Each has a flag of the same name. */
const SWITCHES = /** @type {const} */ (['fast', 'instant', 'alpenglow', 'faults', 'cheatcodes']);
/** The flag of each option that has a value. */
const VALUES = { validators: 'validators', fork: 'fork', forkCache: 'fork-cache', snapshot: 'snapshot' };
const OTHERS = ['directory', 'rpcPort', 'flags', 'timeoutMs'];

/**
 * @param {import('./index.js').LocalnetOptions} options
 * @returns {string[]}
 */
export function startFlags(options) {
  warnUnknown(options, [...SWITCHES, ...Object.keys(VALUES), ...OTHERS]);
  const { rpcPort = 0, flags = [] } = options;
  // The binary refuses a repeated flag.
  const switches = SWITCHES.filter((name) => options[name] && !flags.includes(`--${name}`));
  return ['--rpc-port', String(rpcPort), ...switches.map((name) => `--${name}`), ...toFlags(options, VALUES), ...flags];
}
