// Lists of transactions, merged from the lists of several nodes.

import { badge, h, table } from '../elements.js';
import { abbreviated, addressLink, knownName, shortAddressLink, signatureLink, slotLink } from './links.js';
import { SOL_DECIMALS, decimal, timeOfDay } from './values.js';
/** @import { Answer, Call, Content, Context, Row, Rows, Standing } from './types.js' */
/** @typedef {Row & { standings: Map<number, Standing> }} MergedRow */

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

/**
 * The rows of all nodes, newest first. Each has the most conclusive standing that any node reports.
 * @param {Answer<Rows>[]} answers
 * @returns {MergedRow[]}
 */
export function mergedRows(answers) {
  /** @type {Map<string, MergedRow>} */
  const merged = new Map();
  for (const { node, facts } of answers) {
    for (const row of facts.rows ?? []) {
      const key = `${row.slot} ${row.signature}`;
      const known = merged.get(key) ?? { ...row, standings: new Map() };
      if (standingRank(row.standing) > standingRank(known.standing)) known.standing = row.standing;
      known.standings.set(node, row.standing);
      merged.set(key, known);
    }
  }
  return [...merged.values()].sort((one, other) => other.slot - one.slot || other.index - one.index);
}

/**
 * A transaction whose block is abandoned is sent again, so it can be in many blocks. This keeps the row that counts.
 * @param {MergedRow[]} rows
 * @returns {MergedRow[]}
 */
export function withoutRetries(rows) {
  const isOutdone = (/** @type {MergedRow} */ row, /** @type {number} */ index) => row.standing === 'rolled-back'
    && rows.some((other, place) => other.signature === row.signature && (other.standing !== 'rolled-back' || place < index));
  return rows.filter((row, index) => !isOutdone(row, index));
}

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

/**
 * Which nodes list a row. A node whose list does not go back that far is left out.
 * @param {Context} context
 * @param {Answer<Rows>[]} answers
 * @param {MergedRow} row
 * @returns {Content}
 */
function rowNodes({ past }, answers, { slot, standings }) {
  const asked = answers.filter(({ facts }) => (facts.first_slot ?? 0) <= slot).map(({ node }) => past.node(node));
  const isRolledBack = new Set([...standings.values()].map((standing) => standing === 'rolled-back'));
  const differs = standings.size < asked.length || isRolledBack.size > 1;
  const chips = asked.map(({ id, name, short, colour }) => {
    const standing = standings.get(id);
    const title = `${name}: ${standing ? STANDING_NAMES[standing] : 'not listed'}`;
    return h('span', { class: `chip ${standing ? colour : 'grey absent'}`, title }, short);
  });
  return h('span', { class: 'chips' },
    asked.length > CHIPS_MAX ? `${standings.size} of ${asked.length}` : chips,
    differs && h('b', { class: 'warn', title: 'the nodes differ' }, ' ≠'));
}

/** @param {Row} row @returns {Content} The change of the one balance that a row of an account's history has. */
function rowChange({ standing, explanation: { balances: [balance] } }) {
  const change = balance && standing !== 'rolled-back' ? BigInt(balance.after) - BigInt(balance.before) : 0n;
  return change === 0n ? '' : `${change > 0n ? '+' : ''}${decimal(change, SOL_DECIMALS)}`;
}

/**
 * @param {Context} context
 * @param {{ caption: string, rows: MergedRow[], answers: Answer<Rows>[], last: 'fee payer' | 'SOL change' }} list
 * @returns {Content}
 */
export function transactionTable(context, { caption, rows, answers, last }) {
  const hasNodes = answers.length > 1;
  const heads = ['transaction', 'outcome', 'instructions', last, 'slot', 'time', 'commitment', ...(hasNodes ? ['nodes'] : [])];
  const cells = (/** @type {MergedRow} */ row) => [
    signatureLink(row.signature),
    rowOutcome(row),
    rowSummary(row),
    last === 'fee payer' ? row.payer && shortAddressLink(row.payer) : rowChange(row),
    slotLink(row.slot),
    h('time', {}, timeOfDay(row.time)),
    row.standing === 'rolled-back' ? '' : STANDING_NAMES[row.standing],
    ...(hasNodes ? [rowNodes(context, answers, row)] : []),
  ];
  return h('div', { class: 'transactions' }, table(caption, heads, withoutRetries(rows).map(cells)));
}
