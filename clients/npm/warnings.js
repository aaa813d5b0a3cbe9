// Warns about options that have no effect. Throwing would break suites that pass them today.

const { reworded } = require('./wording.js');

/** The binary's lines about flags that it accepts but does not apply. */
const IGNORED_FLAGS = /^.*(?:; ignored: --| has no effect|resuming without --).*$/gm;

/** @param {string} message */
function warn(message) {
  process.emitWarning(message, 'LocalnetWarning');
}

/**
 * @param {object} options
 * @param {readonly string[]} known
 */
function warnUnknown(options, known) {
  for (const [name, value] of Object.entries(options)) {
    if (value !== undefined && !known.includes(name)) {
      warn(`ignored the unknown option "${name}"; the options here are ${known.join(', ')}`);
    }
  }
}

/**
 * @param {string} output What the binary printed while it started.
 * @param {readonly string[]} typed The option `flags`.
 */
function warnIgnored(output, typed) {
  for (const line of output.match(IGNORED_FLAGS) ?? []) warn(reworded(line, typed));
}

module.exports = { warnUnknown, warnIgnored };
