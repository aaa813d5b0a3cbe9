// Words the binary's errors and warnings in terms of this package's options and methods.

/** @typedef {import('./events.js').Argument} Argument */

/** The option of `Localnet.start` for each flag. */
const START_OPTIONS = new Map([
  ['--fast', 'fast: true'],
  ['--instant', 'instant: true'],
  ['--alpenglow', 'alpenglow: true'],
  ['--faults', 'faults: true'],
  ['--cheatcodes', 'cheatcodes: true'],
  ['--reset', 'reset: true'],
  ['--validators', 'validators'],
  ['--fork', 'fork'],
  ['--fork-cache', 'forkCache'],
  ['--snapshot', 'snapshot'],
  ['--bpf-program', 'programs'],
  ['--upgradeable-program', 'programs'],
  ['--account', 'accounts'],
  ['--dir', 'directory'],
  ['--rpc-port', 'rpcPort'],
]);
/** The method for each command that messages suggest. */
const METHODS = new Map([
  ['restart', 'restart'],
  ['resume', 'resume'],
  ['stop', 'stopNode'],
  ['heal', 'heal'],
  ['save', 'save'],
  ['restore', 'restore'],
  ['status', 'status'],
]);

/**
 * @param {import('./events.js').Problem} problem
 * @param {readonly string[]} typed Flags that the user passed as such, and so will recognize.
 * @param {Iterable<[string, string]>} own The option for each flag of the method that failed.
 */
function worded({ code, parts, remedy }, typed = [], own = []) {
  const options = new Map([...START_OPTIONS, ...own]);
  for (const word of typed) options.delete(String(word).split('=')[0]);

  let message = '';
  for (const part of parts) {
    const name = nameOf(part, options);
    message += name === undefined ? part.text : `\`${name}\``;
  }
  return { code, message, remedy: remedy ? (nameOf(remedy, options) ?? remedy.flag) : undefined };
}

/**
 * The option for a flag, or the call for a command.
 * @param {Argument} argument
 * @param {ReadonlyMap<string, string>} options
 */
function nameOf({ flag, command }, options) {
  if (flag !== undefined) return options.get(flag);
  if (command === undefined) return undefined;

  const [verb, ...values] = command;
  // Without a node, the command stops the whole localnet.
  if (verb === 'stop' && values.length === 0) return 'stop()';
  const quoted = command.map((word) => `'${word}'`);
  if (!METHODS.has(verb)) return `order(${quoted.join(', ')})`;
  const isNamed = verb === 'save' || verb === 'restore';
  return `${METHODS.get(verb)}(${(isNamed ? quoted.slice(1) : values).join(', ')})`;
}

module.exports = { worded };
