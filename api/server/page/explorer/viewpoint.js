// The node and commitment that a page shows, and the table that compares all nodes.

import { badge, button, h, remark } from '../elements.js';
import { hrefOf } from './links.js';
/** @import { Answer, Commitment, Content, Context, Member, Place, Standing } from './types.js' */
/** @typedef {{ content: Content, key?: string, isChosen?: boolean }} Cell Cells of a column agree if they have the same key. */

const COPIED_SHOWN_MS = 3000;

/** @type {Commitment[]} */
export const COMMITMENTS = ['processed', 'confirmed', 'finalized'];

/** @param {Context} context @returns {Commitment} */
export const chosenCommitment = ({ ui }) => COMMITMENTS.find((level) => level === ui.commitment) ?? 'processed';
/** @param {Context} context @returns {Member | undefined} */
export const chosenNode = ({ past, ui }) => past.nodes.find(({ name }) => name === ui.node);
/** @param {Standing | undefined} standing @param {Commitment} level @returns {boolean} */
export const reaches = (standing, level) => COMMITMENTS.findIndex((each) => each === standing) >= COMMITMENTS.indexOf(level);
/** @param {Context} context @returns {boolean} Whether a node serves this dashboard, and not a localnet. */
export const isSingleNode = ({ past, source }) => source.isLive && !past.about.acts;

/**
 * @template Facts
 * @param {Context} context
 * @param {Answer<Facts>[]} answers
 * @returns {Answer<Facts>[]} The chosen node's answer, or all of them.
 */
export function chosenAnswers(context, answers) {
  const chosen = chosenNode(context);
  return chosen ? answers.filter(({ node }) => node === chosen.id) : answers;
}

/**
 * The first of the answers that the most stake agrees with.
 * @template Facts
 * @param {Context} context
 * @param {Answer<Facts>[]} answers
 * @param {(facts: Facts) => string | undefined} keyOf
 * @returns {Answer<Facts> | undefined}
 */
export function prevailing({ past }, answers, keyOf) {
  /** @type {Map<string | undefined, number>} */
  const stakes = new Map();
  for (const { node, facts } of answers) stakes.set(keyOf(facts), (stakes.get(keyOf(facts)) ?? 0) + past.node(node).share);
  const most = Math.max(...stakes.values());
  return answers.find(({ facts }) => stakes.get(keyOf(facts)) === most);
}

/**
 * @param {string} name
 * @param {[string, string][]} options Values and their labels.
 * @param {string} value
 * @param {(value: string) => void} choose
 * @returns {Content}
 */
export function dropdown(name, options, value, choose) {
  const onchange = (/** @type {{ target: HTMLSelectElement }} */ { target }) => choose(target.value);
  const items = options.map(([each, words]) => h('option', { value: each }, words));
  return h('label', { class: 'dropdown' }, h('span', { class: 'grey' }, name), h('select', { 'aria-label': name, value, onchange }, items));
}

/**
 * @param {Context} context
 * @param {Place} place The page that they apply to.
 * @param {boolean} hasCommitment
 * @returns {Content}
 */
export function viewpointControls(context, place, hasCommitment) {
  const { past, open } = context;
  /** @type {[string, string][]} */
  const nodes = past.nodes.map(({ name }) => [name, name]);
  /** @type {[string, string][]} */
  const levels = COMMITMENTS.map((level) => [level, level]);
  return h('div', { class: 'row viewpoint' },
    !isSingleNode(context) && dropdown('Node', [['', 'all'], ...nodes], chosenNode(context)?.name ?? '', (node) => open({ ...place, node })),
    hasCommitment && dropdown('Commitment', levels, chosenCommitment(context), (commitment) => open({ ...place, commitment })));
}

/** @param {Content} title @param {Content[]} parts Its subject and its controls. @returns {Content} */
export const pageTitle = (title, ...parts) => h('div', { class: 'title' }, h('h2', {}, title), parts);

/** @param {Context} context @param {string} key An address or a signature. @returns {Content} */
export function copyableKey({ ui, set }, key) {
  const copy = async () => {
    const copied = await navigator.clipboard.writeText(key).then(() => 'Copied.', () => 'The browser refused to copy it.');
    set({ copied });
    setTimeout(() => set({ copied: undefined }), COPIED_SHOWN_MS);
  };
  return h('span', { class: 'subject' },
    h('code', {}, key),
    navigator.clipboard && button('Copy', copy, { class: 'small-button' }),
    h('span', { role: 'status', class: 'grey' }, ui.copied && ` ${ui.copied}`));
}

/** @param {string} name @param {Content[]} parts @returns {Content} */
export const card = (name, ...parts) => h('section', { class: 'card', 'aria-label': name }, parts);

/** @param {Context} context @param {Answer<unknown>[] | undefined} answers @returns {Content} Why there is nothing to show. */
export function silenceRemark(context, answers) {
  if (!answers) return remark('Querying the nodes…');
  const chosen = chosenNode(context);
  return remark(chosen ? `${chosen.name} does not answer. Choose another node.` : 'No node answers.');
}

/**
 * A row for each node. A cell is marked if it differs from what most of the stake sees.
 * @template Facts
 * @param {Context} context
 * @param {{ place: Place, heads: string[], answers: Answer<Facts>[], cellsOf(facts: Facts, node: Member): Cell[] }} subject
 * @returns {Content}
 */
export function comparison(context, { place, heads, answers, cellsOf }) {
  const { past, moment, nodes } = context;
  const rows = answers.map(({ node, facts }) => ({ node, facts: cellsOf(facts, past.node(node)) }));
  const usual = heads.map((_, column) => prevailing(context, rows, (cells) => cells[column].key)?.facts[column].key);
  const differs = (/** @type {Cell} */ cell, /** @type {number} */ column) => cell.key !== usual[column];
  const cell = (/** @type {Cell} */ each, /** @type {number} */ column) => {
    const kind = `${differs(each, column) ? 'differs' : ''} ${each.isChosen ? 'chosen' : ''}`;
    return h('td', { class: kind }, differs(each, column) && h('b', { class: 'warn', title: 'differs from most of the stake' }, '≠ '), each.content);
  };
  const row = (/** @type {Member} */ member) => {
    const cells = rows.find(({ node }) => node === member.id)?.facts;
    if (!cells && isSingleNode(context)) return undefined;
    const name = h('a', { href: hrefOf({ ...place, node: member.name }), class: member.colour }, member.name);
    const silence = h('td', { colspan: heads.length, class: 'grey' }, moment.halted(member) ?? 'does not answer');
    return h('tr', {}, h('th', { scope: 'row' }, name), cells?.map(cell) ?? silence);
  };
  const isSplit = rows.some(({ facts }) => facts.some(differs));
  // A node that does not answer may be the one that differs.
  const isComplete = rows.length >= past.nodes.length;
  const agreement = isComplete ? badge('Nodes agree', 'good') : badge(`${rows.length} of ${past.nodes.length} nodes answer`, 'grey');
  const verdict = isSplit ? badge('≠ Nodes differ', 'warn') : past.nodes.length > 1 && !isSingleNode(context) && agreement;
  return card('Each node’s view',
    h('div', { class: 'row' }, h('h3', {}, 'Each node’s view'), verdict),
    h('table', { class: 'comparison', 'aria-label': 'Each node’s view' },
      h('thead', {}, h('tr', {}, ['node', ...heads].map((head) => h('th', { scope: 'col' }, head)))),
      h('tbody', {}, nodes.map(row))),
    isSingleNode(context) && remark('This is one node’s dashboard. To compare nodes, run `sundog localnet dashboard`.'));
}
