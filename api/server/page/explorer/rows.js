// Lists of transactions. The server merges them from the nodes' own (validator/reports/src/queries/lists).

import { badge, h, table } from '../elements.js';
import { abbreviated, addressLink, knownName, shortAddressLink, signatureLink, slotLink } from './links.js';
import { SOL_DECIMALS, decimal, timeOfDay, unbroken } from './values.js';
/** @import { Call, Content, Context, Listing, Row, Standing } from './types.js' */

/** As in the nodes' answers. */
export const PAGE_ROWS = 25;
const CALLS_SHOWN = 3;
/** With more nodes than this, a row counts them instead of naming each. */
const CHIPS_MAX = 6;
/** @type {Standing[]} From the least to the most conclusive. */
const STANDING_ORDER = ['other-fork', 'processed', 'rolled-back', 'confirmed', 'finalized'];
/** @type {Record<Standing, string>} */
export const STANDING_NAMES = {
  'other-fork': 'on another fork', processed: 'processed', 'rolled-back': 'rolled back', confirmed: 'confirmed', finalized: 'finalized',
};

/** @param {Standing | undefined} standing @returns {number} */
export const standingRank = (standing) => STANDING_ORDER.findIndex((each) => each === standing);

/** @param {Row} row @returns {Content} */
function rowOutcome({ standing, explanation: { error } }) {
  if (standing === 'rolled-back') return badge('↶ rolled back', 'warn');
  return error ? badge('✕ failed', 'bad') : badge('✓ succeeded', 'good');
}

/** @param {Row} row @returns {Content} Its first instructions, and its error. */
function rowSummary({ explanation: { instructions, error } }) {
  const outer = instructions.filter(({ depth }) => depth === 0);
  const telling = outer.filter((call) => call.program_name !== 'compute-budget');
  const shown = (telling.length ? telling : outer).slice(0, CALLS_SHOWN);
  const call = (/** @type {Call} */ { program, program_name: programName, name }) =>
    h('span', { class: 'call' }, addressLink(program, programName ?? knownName(program) ?? abbreviated(program)), name && `: ${name}`);
  return h('span', { class: 'summary' },
    shown.map(call),
    outer.length > shown.length && h('span', { class: 'grey' }, `+${outer.length - shown.length}`),
    error && h('b', { class: 'bad' }, error.name ?? error.message ?? error.text));
}

/** @param {Context} context @param {Listing[]} listings @returns {Content} Which nodes list a row. */
function rowNodes({ past }, listings) {
  const listed = listings.filter(({ standing }) => standing);
  const isRolledBack = new Set(listed.map(({ standing }) => standing === 'rolled-back'));
  const differs = listed.length < listings.length || isRolledBack.size > 1;
  const chips = listings.map(({ node, standing }) => {
    const { name, short, colour } = past.node(node);
    const title = `${name}: ${standing ? STANDING_NAMES[standing] : 'not listed'}`;
    return h('span', { class: `chip ${standing ? colour : 'grey absent'}`, title }, short);
  });
  return h('span', { class: 'chips' },
    listings.length > CHIPS_MAX ? `${listed.length} of ${listings.length}` : chips,
    differs && h('b', { class: 'warn', title: 'the nodes differ' }, ' ≠'));
}

/** @param {Row} row @returns {Content} The change of the one balance that a row of an account's history has. */
function rowChange({ standing, explanation: { balances: [balance] } }) {
  const change = balance && standing !== 'rolled-back' ? BigInt(balance.after) - BigInt(balance.before) : 0n;
  return change === 0n ? '' : unbroken(`${change > 0n ? '+' : ''}${decimal(change, SOL_DECIMALS)}`);
}

/**
 * @param {Context} context
 * @param {{ caption: string, rows: Row[], last: 'fee payer' | 'SOL change' }} list
 * @returns {Content}
 */
export function transactionTable(context, { caption, rows, last }) {
  const hasNodes = rows.some(({ nodes = [] }) => nodes.length > 1);
  const heads = ['transaction', 'outcome', 'instructions', last, 'slot', 'time', 'commitment', ...(hasNodes ? ['nodes'] : [])];
  const cells = (/** @type {Row} */ row) => [
    signatureLink(row.signature),
    rowOutcome(row),
    rowSummary(row),
    last === 'fee payer' ? row.payer && shortAddressLink(row.payer) : rowChange(row),
    slotLink(row.slot),
    h('time', {}, timeOfDay(row.time)),
    row.standing === 'rolled-back' ? '' : STANDING_NAMES[row.standing],
    ...(hasNodes ? [rowNodes(context, row.nodes ?? [])] : []),
  ];
  return h('div', { class: 'transactions' }, table(caption, heads, rows.map(cells), rows.map(({ signature }) => signature)));
}
