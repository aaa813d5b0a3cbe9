// Gossip's pushes, pulls and prunes, as their receivers recorded them.

import { box, button, figure, h, line, remark, table } from './elements.js';
import { nodeEvent, timeWords } from './events.js';
import { abbreviated, knownName } from './explorer/links.js';
/** @import { Answer, ClusterEvent, Content, Context, GossipMessage, GossipTraffic, Member } from './explorer/types.js' */
/** @typedef {GossipMessage & { to: Member }} Received */
/** @typedef {{ name: string, plural: string, about: string, symbol(point: [number, number]): Content }} MessageKind */

const MESSAGES_LISTED = 40;
/** How long a message stays on its arrow in the graph. */
const MARKED_MS = 2000;

/** @type {Record<string, MessageKind>} */
export const MESSAGE_KINDS = {
  push: {
    name: 'push', plural: 'pushes',
    about: 'A node pushes each new value to a few peers, which relay it. Only the first copy to arrive is new.',
    symbol: ([cx, cy]) => h('circle', { cx, cy, r: 5 }),
  },
  pull_request: {
    name: 'pull request', plural: 'pull requests',
    about: 'A node sends a random peer a Bloom filter of the values that it has, to ask for any that it missed.',
    symbol: ([x, y]) => box([x - 4, y - 4], 8, 8, 'hollow'),
  },
  pull_response: {
    name: 'pull response', plural: 'pull responses',
    about: 'A peer responds only if it has values that the filter lacks, as it does after a restart or a partition.',
    symbol: ([x, y]) => box([x - 5, y - 5], 10, 10),
  },
  prune: {
    name: 'prune', plural: 'prunes',
    about: 'A node keeps its two fastest paths from each origin and prunes the rest, so prunes take at least four nodes.',
    symbol: ([x, y]) => [line([[x - 5, y - 5], [x + 5, y + 5]], 'line'), line([[x - 5, y + 5], [x + 5, y - 5]], 'line')],
  },
};

/** @type {Answer<GossipTraffic>[]} Shown while the answers for another moment are on their way. */
let lastTraffic = [];

/** @param {string} text @returns {string} */
const withNames = (text) => text.replace(/\w{32,44}/g, (identity) => knownName(identity) ?? abbreviated(identity));

/** @param {Context} context @returns {Answer<GossipTraffic>[]} */
export function askTraffic({ source, moment, ui }) {
  const query = source.isLive && ui.at !== undefined ? `?until=${1000 * Math.ceil(moment.at / 1000)}` : '';
  lastTraffic = source.ask(`explore/gossip${query}`) ?? lastTraffic;
  return lastTraffic;
}

/** @param {Context} context @param {Answer<GossipTraffic>[]} answers @returns {Received[]} Newest first. */
export function messagesOf({ past }, answers) {
  const messages = answers.flatMap(({ node, facts }) => facts.messages.map((message) => ({ ...message, to: past.node(node) })));
  return messages.sort((a, b) => b.at - a.at);
}

/**
 * @param {Context} context @param {Received[]} messages
 * @returns {(from: Member, to: Member) => (MessageKind['symbol'] | false)[]} The symbol of each kind that has just taken a link.
 */
export function linkMarks({ moment, ui }, messages) {
  const recent = messages.filter(({ at, kind }) => moment.at - MARKED_MS < at && at <= moment.at && kind === (ui.messageKind ?? kind));
  const taken = new Set(recent.map(({ from, to, kind }) => `${from} ${to.id} ${kind}`));
  return (from, to) => Object.entries(MESSAGE_KINDS).map(([kind, { symbol }]) => taken.has(`${from.identity} ${to.id} ${kind}`) && symbol);
}

/** @param {Received[]} messages @returns {ClusterEvent[]} */
export function pruneEvents(messages) {
  const prunes = messages.filter(({ kind }) => kind === 'prune');
  return prunes.map(({ at, from, to, text }) => nodeEvent(at, withNames(`${from} asked ${to.name} to ${text}`)));
}

/** @param {Context} context @param {Answer<GossipTraffic>[]} answers @param {Received[]} messages @returns {Content} */
export function messageList({ past, moment, ui, set }, answers, messages) {
  // The nodes' totals are those of the present.
  const isPresent = moment.isLatest;
  const total = (/** @type {string} */ kind) => answers.reduce((all, { facts }) => all + facts.totals[kind], 0);
  const choice = (/** @type {Content} */ words, /** @type {string | undefined} */ messageKind) =>
    button(words, () => set({ messageKind }), { class: 'small-button', 'aria-pressed': String(messageKind === ui.messageKind) });
  const choices = Object.entries(MESSAGE_KINDS).map(([kind, { plural }]) => choice([plural, isPresent && ` ${figure(total(kind))}`], kind));

  const row = (/** @type {Received} */ { at, kind, from, to, text }) => [
    h('time', {}, timeWords(past, at)),
    h('span', { class: 'route' },
      h('b', { class: past.nodes.find(({ identity }) => identity === from)?.colour }, withNames(from)), ' → ', h('b', { class: to.colour }, to.name)),
    [h('span', { class: 'flag' }, MESSAGE_KINDS[kind].name), ' ', withNames(text)],
  ];
  const chosen = messages.filter(({ at, kind }) => at <= moment.at && kind === (ui.messageKind ?? kind));
  // Pushes are so frequent that a node evicts them long before its other messages.
  const hasLostPushes = (/** @type {Answer<GossipTraffic>} */ { facts }) =>
    facts.totals.push > 0 && !facts.messages.some(({ at, kind }) => kind === 'push' && at <= moment.at);
  const evicted = isPresent ? [] : answers.filter(hasLostPushes).map(({ node }) => past.node(node).name);
  return h('div', { class: 'messages' },
    h('div', { class: 'row', role: 'group', 'aria-label': 'Filter messages' }, choice('all', undefined), choices),
    remark(ui.messageKind ? MESSAGE_KINDS[ui.messageKind].about : 'Pushes spread new values, pulls fetch what was missed, and prunes turn off redundant paths.'),
    evicted.length > 0 && h('p', { class: 'warn' }, `The pushes that ${evicted.join(', ')} received at this moment are no longer kept.`),
    chosen.length
      ? table('Messages received', ['time', 'from and to', 'message'], chosen.slice(0, MESSAGES_LISTED).map(row))
      : h('p', {}, isPresent ? 'No node reports any.' : 'None are known up to this moment. Nodes keep only their latest messages.'));
}
