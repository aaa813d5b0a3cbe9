// Links to the explorer's pages, and the recognition of addresses and signatures in text.

import { h } from '../elements.js';
/** @import { Content, Member, Place } from './types.js' */

const BASE58 = '123456789ABCDEFGHJKLMNPQRSTUVWXYZabcdefghijkmnopqrstuvwxyz';
const KNOWN_ADDRESSES = new Map([
  ['11111111111111111111111111111111', 'System Program'],
  ['TokenkegQfeZyiNwAJbNbGKPFXCWuBvf9Ss623VQ5DA', 'Token Program'],
  ['TokenzQdBNbLqP5VEhdkAS6EPFLC1PHnBqCXEpPxuEb', 'Token-2022 Program'],
  ['ATokenGPvbdGVxr1b2hvZbsiqW5xWH25efTNsLJA8knL', 'Associated Token Program'],
  ['MemoSq4gqABAXKb96qnH8TysNcWxMyWCqXgDLGmfcHr', 'Memo Program'],
  ['Memo1UhkJRfHyvLMcVucJwxXeuD728EqVDDwQDxFMNo', 'Memo Program v1'],
  ['Memo4c2pN8afCj432Lb7RMVKi9PbQnnW7ewFFaV3oAH', 'Memo Program v4'],
  ['ComputeBudget111111111111111111111111111111', 'Compute Budget Program'],
  ['AddressLookupTab1e1111111111111111111111111', 'Address Lookup Table Program'],
  ['Stake11111111111111111111111111111111111111', 'Stake Program'],
  ['Vote111111111111111111111111111111111111111', 'Vote Program'],
  ['BPFLoaderUpgradeab1e11111111111111111111111', 'Upgradeable BPF Loader'],
  ['BPFLoader2111111111111111111111111111111111', 'BPF Loader 2'],
  ['NativeLoader1111111111111111111111111111111', 'Native Loader'],
]);

/** @type {{ viewpoint: Place, members: Member[] }} What every link needs, so that no view has to pass it down. */
const linking = { viewpoint: {}, members: [] };

/**
 * Makes links keep the chosen node and commitment, and name the validators' identities.
 * @param {Place} viewpoint
 * @param {Member[]} members
 */
export function prepareLinks(viewpoint, members) {
  Object.assign(linking, { viewpoint, members });
}

/** @param {Place} parameters @returns {string} A query without the empty parameters. */
export function queryOf(parameters) {
  const given = Object.entries(parameters).filter(([, value]) => value !== undefined && value !== '');
  return String(new URLSearchParams(given.map(([name, value]) => [name, String(value)])));
}

/** @param {Place} place @returns {string} */
export function hrefOf({ view, ...rest }) {
  return `#${queryOf({ view, ...linking.viewpoint, ...rest })}`;
}

/** @param {string} text @returns {number} How many bytes it encodes in base58, or 0 if it is no key or signature. */
function base58Bytes(text) {
  if (!/^[1-9A-HJ-NP-Za-km-z]{32,88}$/.test(text)) return 0;
  let value = 0n;
  for (const letter of text) value = value * 58n + BigInt(BASE58.indexOf(letter));
  const zeros = text.length - text.replace(/^1+/, '').length;
  return zeros + (value === 0n ? 0 : Math.ceil(value.toString(16).length / 2));
}

/** @param {string | undefined} text @returns {boolean} */
export const isAddress = (text = '') => base58Bytes(text) === 32;
/** @param {string | undefined} text @returns {boolean} */
export const isSignature = (text = '') => base58Bytes(text) === 64;
/** @param {string | undefined} text @returns {boolean} */
export const isSlot = (text = '') => /^\d{1,15}$/.test(text);

/** @param {string | undefined} text @returns {string | undefined} The text, if it is a list's position: `SLOT.INDEX`. */
export const asPosition = (text) => text?.match(/^\d{1,15}\.\d{1,9}$/)?.[0];

/** @param {string} address @returns {string | undefined} */
export function knownName(address) {
  return KNOWN_ADDRESSES.get(address) ?? linking.members.find(({ identity }) => identity === address)?.name;
}

/** @param {string} address @returns {string} */
export const abbreviated = (address) => `${address.slice(0, 4)}…${address.slice(-4)}`;

/** @param {string} address @param {string} [text] @returns {Content} */
export function addressLink(address, text = address) {
  if (!isAddress(address)) return address;
  const title = text === address ? knownName(address) : address;
  return h('a', { href: hrefOf({ view: 'account', address }), class: text === address && 'key', title }, text);
}

/** @param {string} address @returns {Content} A link with its name, or else its first and last letters. */
export function shortAddressLink(address) {
  const name = knownName(address);
  const attributes = { href: hrefOf({ view: 'account', address }), class: !name && 'key', title: address };
  return h('a', attributes, name ?? abbreviated(address));
}

/** @param {string} signature @returns {Content} */
export function signatureLink(signature) {
  return h('a', { href: hrefOf({ view: 'transaction', signature }), class: 'key', title: signature }, `${signature.slice(0, 12)}…`);
}

/** @param {number} slot @param {Content} [text] @returns {Content} */
export function slotLink(slot, text = slot) {
  return h('a', { href: hrefOf({ view: 'block', slot }), class: text === slot && 'number' }, text);
}

/** @param {string} text A sentence of the server. @returns {Content[]} The text, with its slots as links too. */
export function linkedWithSlots(text) {
  return text.split(/\b(slot \d+)\b/).map((part, index) => (index % 2 ? slotLink(Number(part.slice('slot '.length)), part) : linked(part)));
}

/** @param {string} text @returns {Content[]} The text, with its addresses and signatures as links. */
export function linked(text) {
  return text.split(/((?<![\w+/])\w{32,88}(?![\w+/=]))/).map((part) => (isSignature(part) ? signatureLink(part) : addressLink(part)));
}
