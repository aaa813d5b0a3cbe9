// Rewrites the binary's messages, which name flags and commands, in terms of this package's options and methods.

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
  ['down', 'stop'],
]);
/** Quoted text, or a flag, which the argument parser prints as `'--flag <VALUE>'`. */
const QUOTE_OR_FLAG = /`[^`\n]*`|'(--[a-z-]+)(?: <\w+>)*'|(?<![\w/-])(--[a-z-]+)/g;
const COMMAND = /^`.*? localnet (.+?)(?: --dir .*)?`$/;
/** The argument parser's closing lines. */
const USAGE = /\s*(?:^Usage: [^]*|^For more information, try .*\s*)$/m;

/**
 * @param {string} message
 * @param {readonly string[]} typed Flags that the user passed as such, and so will recognize.
 * @param {ReadonlyMap<string, string>} options The option for each flag.
 */
function reworded(message, typed = [], options = START_OPTIONS) {
  return message.replace(USAGE, '').replace(QUOTE_OR_FLAG, (text, quoted, bare) => {
    const flag = quoted ?? bare;
    if (flag === undefined) return rewordedCommand(text);
    const isTyped = typed.some((word) => String(word).split('=')[0] === flag);
    return options.has(flag) && !isTyped ? `\`${options.get(flag)}\`` : text;
  });
}

/**
 * Leaves a command as it is if this package has no shorter way to say it.
 * @param {string} text
 */
function rewordedCommand(text) {
  const words = COMMAND.exec(text)?.[1].split(' ');
  if (!words) return text;
  if (words.every((word) => START_OPTIONS.has(word))) {
    return `\`${words.map((word) => START_OPTIONS.get(word)).join(', ')}\``;
  }
  const [command, ...values] = words;
  if (!METHODS.has(command) || values.some((value) => value.startsWith('-'))) return text;
  const isNamed = command === 'save' || command === 'restore';
  return `\`${METHODS.get(command)}(${values.map((value) => (isNamed ? `'${value}'` : value)).join(', ')})\``;
}

module.exports = { reworded };
