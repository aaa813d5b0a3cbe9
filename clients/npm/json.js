// JSON with exact 64-bit integers. `JSON.parse` rounds above 2^53, and `JSON.stringify` refuses a bigint.

/**
 * Like `JSON.stringify`, but writes a bigint as a number.
 * @param {unknown} value
 * @returns {string}
 */
function stringify(value) {
  return JSON.stringify(value, (_, item) => (typeof item === 'bigint' ? JSON.rawJSON(String(item)) : item));
}

/**
 * Like `JSON.parse`, but reads an integer that a number cannot hold as a bigint.
 * @param {string} text
 * @returns {any}
 */
function parse(text) {
  return JSON.parse(text, (_, item, { source = '' }) =>
    /^-?\d+$/.test(source) && !Number.isSafeInteger(item) ? BigInt(source) : item,
  );
}

module.exports = { stringify, parse };
