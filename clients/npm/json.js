// JSON with exact 64-bit integers. `JSON.parse` rounds above 2^53, and `JSON.stringify` refuses a bigint.

const { randomUUID } = require('node:crypto');

/** Marks a string that stands for an integer. It is random so that no real string can pass for one. */
const MARK = randomUUID();
const MARKED = new RegExp(`"${MARK}(-?\\d+)"`, 'g');
/** Strings are matched too, so that the digits inside them are skipped. */
const STRING_OR_NUMBER = /"[^"\\]*(?:\\.[^"\\]*)*"|-?\d[\d.eE+-]*/g;

/**
 * Like `JSON.stringify`, but writes a bigint as a number.
 * @param {unknown} value
 * @returns {string}
 */
function stringify(value) {
  return JSON.stringify(value, (_, item) => (typeof item === 'bigint' ? MARK + item : item)).replace(MARKED, '$1');
}

/**
 * Like `JSON.parse`, but reads an integer that a number cannot hold as a bigint.
 * @param {string} text
 * @returns {any}
 */
function parse(text) {
  const marked = text.replace(STRING_OR_NUMBER, (token) =>
    /^-?\d+$/.test(token) && !Number.isSafeInteger(Number(token)) ? `"${MARK}${token}"` : token,
  );
  return JSON.parse(marked, (_, item) =>
    typeof item === 'string' && item.startsWith(MARK) ? BigInt(item.slice(MARK.length)) : item,
  );
}

module.exports = { stringify, parse };
