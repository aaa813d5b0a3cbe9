// Converts a cheatcode's arguments to their JSON-RPC form, and refuses those that would silently change on the way.

const { LocalnetError } = require('./error.js');

/**
 * A number above 2^53 may already be rounded, and JSON would turn NaN into null, which means "keep".
 * @param {string} name
 * @param {number | bigint | undefined} value
 */
function integer(name, value) {
  if (value === undefined || typeof value === 'bigint' || Number.isSafeInteger(value)) return value;
  throw new LocalnetError(`${name} is ${value}, which is not an exact integer; pass a bigint, or a number below 2^53`);
}

/**
 * @param {string} name
 * @param {Uint8Array} bytes
 */
function hex(name, bytes) {
  if (!ArrayBuffer.isView(bytes)) throw new LocalnetError(`${name} must be bytes; pass a Uint8Array or a Buffer`);
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength).toString('hex');
}

/**
 * @param {import('./index.js').Address | null | undefined} address
 * @returns {string | undefined} For `null`, the string "null", which is how a cheatcode clears an address.
 */
function base58(address) {
  if (address === undefined || typeof address === 'string') return address;
  return address === null ? 'null' : (address.toBase58?.() ?? String(address));
}

module.exports = { integer, hex, base58 };
