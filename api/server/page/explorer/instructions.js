// The parts of a transaction's page that show its instructions and compare the nodes.

import { badge, h } from '../elements.js';
import { addressLink, knownName, linked, linkedWithSlots, slotLink } from './links.js';
import { STANDING_NAMES } from './rows.js';
import { factList, fieldRows, hexBytes } from './values.js';
import { COMMITMENTS, comparison, reaches } from './viewpoint.js';
/** @import { Answer, Call, Content, Context, Details, Trace, Verdict } from './types.js' */

/**
 * What Anchor logged about an error. `index` is the account's among those of the failing instruction.
 * @typedef {{ account?: string, index?: number, address?: string, left?: string, right?: string }} Blame
 */

const LOGGED_ERROR = /^(?:Anchor|Program)Error (?:caused by account: (.*?)|.*?)\. Error Code: .*?\. Error Number: (\d+)\./;
/** The code that stands for the custom error 0. Those of the runtime's own errors are above it. */
const CUSTOM_ZERO = 2 ** 32;

/** @param {string[]} logs @returns {string[]} The messages of the innermost program that failed. */
function failingMessages(logs) {
  /** @type {string[][]} */
  const running = [];
  for (const text of logs) {
    if (text.startsWith('Program log: ')) running.at(-1)?.push(text.slice('Program log: '.length));
    else if (/^Program \w+ invoke /.test(text)) running.push([]);
    else if (/^Program \w+ success$/.test(text)) running.pop();
    else if (/^Program \w+ failed: /.test(text)) return running.pop() ?? [];
  }
  return [];
}

/**
 * The account that an Anchor program blames for its error, and the values that it compared, as `LoggedError::find` reads
 * them. It needs no trace, so a recording and a node's own dashboard have it too.
 * @param {Verdict} outcome
 * @returns {Blame}
 */
export function blameOf({ explanation, details }) {
  if (!explanation?.error) return {};
  const messages = failingMessages(explanation.logs);
  const at = messages.findLastIndex((text) => LOGGED_ERROR.test(text));
  const [, account, digits] = LOGGED_ERROR.exec(messages[at] ?? '') ?? [];
  const [number, { code }] = [Number(digits), explanation.error];
  const isTheError = Number.isInteger(code) ? number === (code || CUSTOM_ZERO) : number > CUSTOM_ZERO;
  if (!isTheError) return {};

  // An address gets a line of its own.
  const [, left, right] = /^Left:\s(.*)\nRight:\s(.*)/.exec(messages.slice(at + 1).join('\n')) ?? [];

  // Anchor logs a field's name without its group, and older IDLs spell it in camel case.
  const plain = (/** @type {string} */ name) => name.replace(/^.*\.|_/g, '').toLowerCase();
  const culprit = details?.[explanation.instructions.findLastIndex(({ failed }) => failed)];
  const names = culprit?.decoded?.account_names ?? [];
  const indexes = [...names.keys()].filter((index) => account && plain(names[index] ?? '') === plain(account));
  if (indexes.length !== 1) return { account, left, right };
  return { account, index: indexes[0], address: culprit?.accounts[indexes[0]]?.address, left, right };
}

/** @param {Blame} blame @returns {Content} */
export function blameFacts({ account, address, left, right }) {
  if (account === undefined && left === undefined) return undefined;
  return factList([
    ['account', account && [h('b', {}, account), address && [' ', addressLink(address)]]],
    ['left', left && linked(left)],
    ['right', right && linked(right)],
  ]);
}

/** @param {Details} details @param {number} [blamed] The index of the account that failed a constraint. @returns {Content} */
function argumentsAndAccounts({ accounts, data, decoded }, blamed) {
  const rows = decoded?.arguments ? fieldRows(decoded.arguments) : [];
  if (!decoded?.arguments && data) rows.push(['data', [hexBytes(data), decoded?.problem && h('span', { class: 'warn' }, ` ${decoded.problem}`)]]);
  for (const [index, { address, signer, writable }] of accounts.entries()) {
    const flags = [signer && 'signer', writable && 'writable'].map((flag) => flag && [' ', h('span', { class: 'flag' }, flag)]);
    const mark = index === blamed && [' ', badge('✕ this account', 'bad')];
    rows.push([decoded?.account_names?.[index] ?? `account ${index + 1}`, [addressLink(address), flags, mark]]);
  }
  return rows.length > 0 && factList(rows);
}

/**
 * The instructions in the order of execution. Callers of the failing instruction fail with it.
 * @param {Call[]} instructions
 * @param {Details[]} [details]
 * @param {{ blamed?: number, names?: Map<string, string | null> }} [more] The failing instruction's account that failed a
 *   constraint, and the names that the workspace's builds give to programs.
 * @returns {Content}
 */
export function instructionTree(instructions, details = [], { blamed, names } = {}) {
  const culprit = instructions.findLastIndex(({ failed }) => failed);
  const item = (/** @type {Call} */ { path, depth, program, program_name: programName, name, failed }, /** @type {number} */ index) => {
    const isSkipped = culprit >= 0 && index > culprit && depth === 0;
    return h('li', { class: `depth-${Math.min(depth, 3)} ${failed ? 'failed' : ''}` },
      h('div', { class: 'call-title' },
        h('code', { class: 'path' }, path),
        h('b', {}, addressLink(program, programName ?? knownName(program) ?? names?.get(program) ?? program), name && `: ${name}`),
        failed && badge(index === culprit ? '✕ failed here' : 'caller', 'bad'),
        isSkipped && badge('not run', 'grey')),
      details[index] && argumentsAndAccounts(details[index], index === culprit ? blamed : undefined));
  };
  return h('ol', { class: 'calls', 'aria-label': 'Instructions' }, instructions.map(item));
}

/** @param {Trace} trace @returns {string} What a node knows of a transaction that its clients cannot find. */
function absenceNote({ blocks: [block], steps, rejection }) {
  if (block) return `${STANDING_NAMES[block.standing]}, slot ${block.slot}`;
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
    if (!block) {
      const words = level === 'processed' ? absenceNote(trace) : 'not found';
      return { key: words, content: h('span', { class: 'grey' }, linkedWithSlots(words)) };
    }
    const mark = block.error ? h('span', { class: 'bad' }, '✕ failed in ') : h('span', { class: 'good' }, '✓ in ');
    return { key: `${block.slot} ${block.error}`, content: [mark, slotLink(block.slot, `slot ${block.slot}`)] };
  });
  return comparison(context, { place: { view: 'transaction', signature }, heads: COMMITMENTS, answers, cellsOf });
}
