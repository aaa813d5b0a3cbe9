// The events of each tab.

import { button, h, remark, withCommands } from './elements.js';
/** @import { ClusterEvent, Content, Context } from './explorer/types.js' */

const EVENTS_SHOWN = 50;
/** The newest events that are searched for repeats, on every frame. */
const EVENTS_SEARCHED = 2000;

/**
 * The codes (validator/reports/src/telemetry/event.rs) that belong to each tab. Forks is the overview, and has them all.
 * @type {Record<string, string[] | undefined>}
 */
const TAB_CODES = {
  gulfstream: ['leader_slot_skipped', 'no_leader_schedule'],
  poh: ['dead_slot', 'slots_skipped', 'leader_slot_skipped'],
  turbine: ['duplicate_detected', 'block_dumped', 'caught_up', 'stranded', 'leader_slot_skipped'],
  gossip: ['gossip_warning', 'cluster_restarted'],
  towers: [
    'fork_switch', 'switch_threshold', 'voting_resumed', 'skip_vote', 'confirmed_slot_abandoned', 'lockout', 'split_votes',
    'vote_threshold', 'propagation', 'lost_tower', 'vote_account', 'bank_hash_mismatch', 'duplicate_block', 'invalid_block',
    'starting', 'behind', 'no_progress', 'long_timeout',
  ],
  network: [],
  numbers: ['slots_skipped', 'caught_up', 'overloaded_machine', 'overload_ended'],
};

/** @param {Context['past']} past @param {number} at @returns {string} */
export function timeWords({ about }, at) {
  const tenths = Math.max(0, Math.floor((at - about.began) / 100));
  return `${Math.floor(tenths / 600)}:${((tenths % 600) / 10).toFixed(1).padStart(4, '0')}`;
}

/** @param {Context['source']} source @returns {string} The only moment that nodes answer questions about. */
export const latestWords = ({ isLive }) => (isLive ? 'the present' : 'the end of the recording');

/**
 * Events have the same `pattern` if they differ only in slots and other numbers.
 * @param {number} at @param {string} words @returns {ClusterEvent}
 */
export const nodeEvent = (at, words) => ({ at, words, pattern: words.replace(/(?<!node-)\b\d+\b/g, '#') });

/**
 * A tab's events, oldest first. Faults have no code and are on every tab, because they explain what follows them.
 * @param {Context} context
 * @param {ClusterEvent[]} own What the tab has read from its own data.
 * @returns {ClusterEvent[]}
 */
export function tabEvents({ past, ui }, own = []) {
  const codes = ui.showsAllEvents ? undefined : TAB_CODES[ui.view ?? ''];
  const noted = past.events.items.filter(({ code }) => !codes || !code || codes.includes(code));
  return [...noted, ...own.filter(({ at }) => at >= past.first)].sort((a, b) => a.at - b.at);
}

/**
 * Events, newest first, with their repeats. A change of the faults starts new groups, since it changes what repeats mean.
 * @param {ClusterEvent[]} events @returns {{ id: string, repeats: ClusterEvent[] }[]}
 */
function collapseRepeats(events) {
  const groups = new Map();
  let period = 0;
  for (const event of events) {
    if (!event.pattern) period = event.at;
    const id = `${period} ${event.pattern ?? event.words}`;
    const repeats = groups.get(id) ?? [];
    repeats.push(event);
    groups.delete(id);
    groups.set(id, repeats);
  }
  return [...groups].reverse().map(([id, repeats]) => ({ id, repeats: repeats.reverse() }));
}

/** @param {Context} context @param {string} tab Its name. @param {ClusterEvent[]} events @returns {Content} */
export function eventList({ past, moment, ui, set, go }, tab, events) {
  const groups = collapseRepeats(events.filter(({ at }) => at <= moment.at).slice(-EVENTS_SEARCHED)).slice(0, EVENTS_SHOWN);
  /** @type {(event: ClusterEvent, kind?: string, ...more: Content[]) => Content} */
  const item = (event, kind, ...more) => h('li', { class: event === past.broken ? 'bad' : kind },
    button(timeWords(past, event.at), () => go(event.at), { class: 'link' }), h('span', {}, withCommands(event.words), more));
  const items = groups.map(({ id, repeats: [newest, ...older] }) => {
    if (!older.length) return item(newest);
    const isOpen = ui.openEvents === id;
    const words = `${older.length + 1} times since ${timeWords(past, older[older.length - 1].at)}`;
    const toggle = button(words, () => set({ openEvents: isOpen ? undefined : id }), { class: 'link', 'aria-expanded': String(isOpen) });
    return [item(newest, undefined, ' ', toggle), isOpen && older.map((event) => item(event, 'repeat'))];
  });

  const choice = (/** @type {string} */ words, /** @type {boolean} */ showsAllEvents) =>
    button(words, () => set({ showsAllEvents }), { class: 'small-button', 'aria-pressed': String(showsAllEvents === Boolean(ui.showsAllEvents)) });
  const filter = TAB_CODES[ui.view ?? '']
    && h('div', { class: 'segments', role: 'group', 'aria-label': 'Filter events' }, choice(`${tab} only`, false), choice('all events', true));
  return h('section', { class: 'card', 'aria-label': 'Events' },
    h('div', { class: 'row spread' }, h('h2', {}, 'Events'), filter),
    h('p', { class: 'unseen', 'aria-live': 'polite' }, groups[0]?.repeats[0].words),
    groups.length ? h('ol', { class: 'scrolls' }, items) : remark('Nothing unusual so far.'));
}
