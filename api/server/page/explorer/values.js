// Amounts, times, decoded fields and raw bytes. Names and values come from programs and IDLs, and stay text.

import { figure, h } from '../elements.js';
import { addressLink, isAddress } from './links.js';
/** @import { Content, Integer } from './types.js' */

export const SOL_DECIMALS = 9;
/** The entries of one list or struct that are shown, and the characters of one text. */
const FIELDS_SHOWN = 64;
const TEXT_SHOWN = 2000;
/** Structs and lists below this depth start folded, so that a large account stays readable. */
const FIELD_DEPTH_OPEN = 2;
const BYTES_SHOWN = 512;

/**
 * An integer of the smallest unit as a decimal. Balances exceed what a float holds exactly.
 * @param {bigint} units
 * @param {number} decimals
 * @returns {string}
 */
export function decimal(units, decimals) {
  const [size, one] = [units < 0n ? -units : units, 10n ** BigInt(decimals)];
  const fraction = String(size % one).padStart(decimals, '0').replace(/0+$/, '');
  return `${units < 0n ? '−' : ''}${figure(size / one)}${fraction && `.${fraction}`}`;
}

/** @param {Integer | bigint} lamports @returns {string} */
export const sol = (lamports) => `${decimal(BigInt(lamports), SOL_DECIMALS)} SOL`;
/** @param {number} count @param {string} noun @returns {string} */
export const counted = (count, noun) => `${figure(count)} ${noun}${count === 1 ? '' : 's'}`;
/** @param {Content} amount @returns {Content} A number that stays on one line. */
export const unbroken = (amount) => h('span', { class: 'number' }, amount);
/** @param {number} seconds @returns {string} */
export const timeOfDay = (seconds) => new Date(seconds * 1000).toTimeString().slice(0, 8);

/**
 * Names and values, side by side. Rows without a value are left out.
 * @param {[Content, Content][]} rows
 * @returns {Content}
 */
export function factList(rows) {
  const given = rows.filter(([, value]) => value !== undefined && value !== null && value !== false);
  return h('dl', { class: 'facts' }, given.map(([name, value]) => h('div', {}, h('dt', {}, name), h('dd', {}, value))));
}

/** @param {Record<string, Content>} figures @returns {Content} The headline figures of a page. */
export function statList(figures) {
  const given = Object.entries(figures).filter(([, value]) => value !== undefined);
  return h('dl', { class: 'stats' }, given.map(([name, value]) => h('div', {}, h('dt', {}, name), h('dd', {}, value))));
}

/** @param {unknown} value @returns {value is { uiAmountString: string, amount: string }} */
function isTokenAmount(value) {
  const { uiAmountString, amount, decimals, ...rest } = Object(value);
  return typeof uiAmountString === 'string' && typeof amount === 'string' && Number.isInteger(decimals) && Object.keys(rest).length < 2;
}

/** @param {unknown} value @param {number} [depth] @returns {Content} A decoded value. */
export function fieldValue(value, depth = 0) {
  if (value === null || value === undefined) return h('span', { class: 'grey' }, 'none');
  if (isTokenAmount(value)) return [value.uiAmountString, h('span', { class: 'grey' }, ` (${value.amount} base units)`)];
  if (typeof value !== 'object') {
    const text = String(value);
    if (isAddress(text)) return addressLink(text);
    return h('span', { class: 'value' }, text.length > TEXT_SHOWN ? `${text.slice(0, TEXT_SHOWN)}…` : text);
  }
  const entries = Object.entries(value);
  if (!entries.length) return h('span', { class: 'grey' }, 'empty');
  if (Array.isArray(value) && value.every((item) => typeof item === 'number')) return fieldValue(`[${value.join(', ')}]`);
  const list = factList(fieldRows(value, depth + 1));
  if (depth === 0 || (depth < FIELD_DEPTH_OPEN && entries.length <= 8)) return list;
  return h('details', {}, h('summary', {}, counted(entries.length, Array.isArray(value) ? 'item' : 'field')), list);
}

/** @param {object} struct @param {number} [depth] @returns {[Content, Content][]} */
export function fieldRows(struct, depth = 1) {
  const entries = Object.entries(struct);
  /** @type {[Content, Content][]} */
  const rows = entries.slice(0, FIELDS_SHOWN).map(([name, value]) => [name, fieldValue(value, depth)]);
  if (entries.length > FIELDS_SHOWN) rows.push(['…', h('span', { class: 'grey' }, `${figure(entries.length - FIELDS_SHOWN)} more`)]);
  return rows;
}

/**
 * The first bytes of some data in hexadecimal.
 * @param {string} base64
 * @param {number} [length] The length of all the data, if `base64` is only its start.
 * @returns {Content}
 */
export function hexBytes(base64, length) {
  const bytes = [...atob(base64.slice(0, 4 * Math.ceil(BYTES_SHOWN / 3))).slice(0, BYTES_SHOWN)];
  const hex = bytes.map((letter) => letter.charCodeAt(0).toString(16).padStart(2, '0')).join('');
  const more = (length ?? atob(base64).length) - bytes.length;
  return [h('code', {}, hex.replace(/.{16}(?=.)/g, '$& ')), more > 0 && h('span', { class: 'grey' }, ` and ${counted(more, 'more byte')}`)];
}
