// The parts of a transaction's page that show its instructions and compare the nodes.

import { badge, h } from '../elements.js';
import { addressLink, knownName, slotLink } from './links.js';
import { STANDING_NAMES } from './rows.js';
import { factList, fieldRows, hexBytes } from './values.js';
import { COMMITMENTS, comparison, reaches } from './viewpoint.js';
/** @import { Answer, Call, Content, Context, Details, Trace } from './types.js' */

/** @param {Details} details @returns {Content} */
function argumentsAndAccounts({ accounts, data, decoded }) {
  const rows = decoded?.arguments ? fieldRows(decoded.arguments) : [];
  if (!decoded?.arguments && data) rows.push(['data', [hexBytes(data), decoded?.problem && h('span', { class: 'warn' }, ` ${decoded.problem}`)]]);
  for (const [index, { address, signer, writable }] of accounts.entries()) {
    const flags = [signer && 'signer', writable && 'writable'].map((flag) => flag && [' ', h('span', { class: 'flag' }, flag)]);
    rows.push([decoded?.account_names?.[index] ?? `account ${index + 1}`, [addressLink(address), flags]]);
  }
  return rows.length > 0 && factList(rows);
}

/**
 * The instructions in the order of execution. Callers of the failing instruction fail with it.
 * @param {Call[]} instructions
 * @param {Details[]} [details]
 * @returns {Content}
 */
export function instructionTree(instructions, details = []) {
  const culprit = instructions.findLastIndex(({ failed }) => failed);
  const item = (/** @type {Call} */ { path, depth, program, program_name: programName, name, failed }, /** @type {number} */ index) => {
    const isSkipped = culprit >= 0 && index > culprit && depth === 0;
    return h('li', { class: `depth-${Math.min(depth, 3)} ${failed ? 'failed' : ''}` },
      h('div', { class: 'call-title' },
        h('code', { class: 'path' }, path),
        h('b', {}, addressLink(program, programName ?? knownName(program) ?? program), name && `: ${name}`),
        failed && badge(index === culprit ? '✕ failed here' : 'caller', 'bad'),
        isSkipped && badge('not run', 'grey')),
      details[index] && argumentsAndAccounts(details[index]));
  };
  return h('ol', { class: 'calls', 'aria-label': 'Instructions' }, instructions.map(item));
}

/** @param {Trace} trace @returns {Content} What a node knows of a transaction that its clients cannot find. */
function absenceNote({ blocks: [block], steps, rejection }) {
  if (block) return [`${STANDING_NAMES[block.standing]}, slot `, slotLink(block.slot)];
  if (steps.some(({ blame }) => blame)) return 'dropped';
  if (steps.length) return 'received';
  return rejection ? 'rejected' : 'never seen';
}

/**
 * What a client of each node finds at each commitment.
 * @param {Context} context
 * @param {string} signature
 * @param {Answer<Trace>[]} answers
 * @returns {Content}
 */
export function transactionComparison(context, signature, answers) {
  const cellsOf = (/** @type {Trace} */ trace) => COMMITMENTS.map((level) => {
    const block = trace.blocks.find(({ standing }) => reaches(standing, level));
    if (!block) return { key: 'absent', content: h('span', { class: 'grey' }, level === 'processed' ? absenceNote(trace) : 'not found') };
    const mark = block.error ? h('span', { class: 'bad' }, '✕ failed in ') : h('span', { class: 'good' }, '✓ in ');
    return { key: `${block.slot} ${block.error}`, content: [mark, slotLink(block.slot, `slot ${block.slot}`)] };
  });
  return comparison(context, { place: { view: 'transaction', signature }, heads: COMMITMENTS, answers, cellsOf });
}
