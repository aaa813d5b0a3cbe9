// Warns about options that have no effect. Throwing would break suites that pass them today.

/** @param {{ code: string, message: string, remedy?: string }} warning */
function warn({ code, message, remedy }) {
  process.emitWarning(Object.assign(new Error(message), { name: 'LocalnetWarning', code, remedy }));
}

/**
 * @param {object} options
 * @param {readonly string[]} known
 */
function warnUnknown(options, known) {
  for (const [name, value] of Object.entries(options)) {
    if (value !== undefined && !known.includes(name)) {
      const message = `ignored the unknown option "${name}"; the options here are ${known.join(', ')}`;
      warn({ code: 'unknown-option', message });
    }
  }
}

module.exports = { warn, warnUnknown };
