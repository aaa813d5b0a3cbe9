// Proof of History: the ticks of one block, and the entries between them.

import { badge, box, boxKey, button, figure, h, label, legend, line, picture, question, remark, table, withCommands } from './elements.js';
import { nodeEvent } from './events.js';
import { isSlot, slotLink } from './explorer/links.js';
import { counted } from './explorer/values.js';
import { rpcSlot } from './numbering.js';
import { chooseSlot, laterBlockRemark, shownSlot } from './slots.js';
/** @import { Answer, Content, Context, PohBlock, PohEntry, View } from './explorer/types.js' */

const CHAIN_ROW_HEIGHT = 96;
/** A block after skipped slots begins with their ticks. Only the last ones are drawn, or those from a fault on. */
const TICKS_DRAWN = 320;

/** @param {PohEntry} entry */
const isTick = ({ transactions, votes }) => transactions + votes === 0;
/** @param {PohEntry} entry */
const entryContents = ({ transactions, votes }) =>
  [transactions && counted(transactions, 'transaction'), votes && counted(votes, 'vote')].filter(Boolean).join(', ');

/**
 * One cell for each tick, with a bar for each entry that was recorded during it.
 * @param {PohBlock} block @param {number} width @returns {Content}
 */
function chainPicture({ entries, invalid }, width) {
  // An invalid block may end with entries that no tick follows. They get a cell without one.
  const last = entries[entries.length - 1];
  const ends = [...entries.filter(isTick), ...(isTick(last) ? [] : [{ ...last, tick: last.tick + 1 }])];
  const faulty = entries.find(({ index }) => index === invalid?.entry);
  const first = Math.max(0, Math.min(ends.length - TICKS_DRAWN, (faulty?.tick ?? Infinity) - 1));
  const ticks = Math.min(ends.length, first + TICKS_DRAWN);
  const perRow = Math.min(ticks, width < 700 ? 16 : ticks > 64 ? 64 : 32);
  const step = width / perRow;
  const most = Math.max(...entries.map(({ transactions, votes }) => transactions + votes));

  const cell = (/** @type {PohEntry} */ end) => {
    const { tick, hash_count: count } = end;
    const x = ((tick - first - 1) % perRow) * step;
    const y = Math.floor((tick - first - 1) / perRow) * CHAIN_ROW_HEIGHT + 56;
    const during = entries.filter((entry) => !isTick(entry) && entry.tick === tick - 1);
    const room = Math.min(60, (step - 3) / during.length);
    const bar = (/** @type {PohEntry} */ entry, /** @type {number} */ index) => {
      const size = entry.transactions + entry.votes;
      const height = 10 + (24 * size) / most;
      const colour = entry.transactions ? 'good' : 'grey';
      return h('g', { class: `entry ${entry === faulty ? 'bad' : colour}` },
        h('title', {}, `Entry ${entry.index}: ${entryContents(entry)}`),
        box([x + index * room, y - 3 - height], Math.max(1, room - 1), height),
        room > 11 && label(x + (index + 0.5) * room, y - 11 - height, size, 'middle small'));
    };
    if (!isTick(end)) return h('g', {}, during.map(bar));
    return h('g', {},
      line([[x, y + 10], [x + step, y + 10]], 'line grey'),
      box([x, y], step - 4, 20, end === faulty ? 'tick bad' : 'tick soft grey'),
      (step > 24 || tick < 100 || tick % 4 === 0) && label(x + step / 2 - 2, y + 10, tick, `middle small ${end === faulty ? 'inverse' : ''}`),
      (tick % 8 === 0 || tick === ticks) && label(x + step - 4, y + 30, `hash ${figure(count)}`, 'end small grey'),
      during.map(bar));
  };
  const cells = ends.slice(first, ticks).map(cell);
  return picture('The ticks and entries of this block', width, Math.ceil((ticks - first) / perRow) * CHAIN_ROW_HEIGHT, cells);
}

/** @param {PohBlock} block @returns {Content} A run of ticks takes one row. */
function entryTable({ entries, invalid }) {
  const isSoundTick = (/** @type {PohEntry} */ entry) => isTick(entry) && entry.index !== invalid?.entry;
  /** @type {PohEntry[][]} */
  const runs = [];
  for (const entry of entries) {
    const run = runs.at(-1);
    if (run && isSoundTick(run[0]) && isSoundTick(entry)) run.push(entry);
    else runs.push([entry]);
  }
  const row = (/** @type {PohEntry[]} */ run) => {
    const [first, last] = [run[0], run[run.length - 1]];
    const contents = isTick(first) ? counted(run.length, 'tick') : h('b', { class: first.transactions > 0 && 'good' }, entryContents(first));
    return [
      run.length > 1 ? `${first.index}–${last.index}` : first.index,
      [contents, first.index === invalid?.entry && [' ', badge('at fault', 'bad')]],
      figure(last.hash_count - first.hash_count + first.num_hashes),
      h('span', { class: 'key' }, last.hash),
    ];
  };
  return table('Entries', ['entry', 'holds', 'hashes', 'hash'], runs.map(row));
}

/** @param {Context} context @param {PohBlock} block @returns {Content} Nothing for a sound block on a live fork. */
function blockVerdict({ past }, { invalid, rejected_by: rejectedBy, standing, is_partial: isPartial }) {
  const rejection = rejectedBy.length > 0 && `Marked dead by ${rejectedBy.map((id) => past.node(id).name).sort().join(', ')}. `;
  if (!invalid) {
    const fate = standing === 'rolled-back' && 'This block was rolled back: the cluster chose another fork.';
    return (rejection || fate) && h('p', { class: 'warn' }, rejection, fate);
  }
  return h('div', { id: 'invalid', class: 'banner bad' },
    h('h3', {}, `✕ This block is invalid: ${invalid.why}`),
    h('p', {}, invalid.entry !== null && `Entry ${invalid.entry} is at fault. `, rejection, isPartial && 'Only part of the block was received.'));
}

/** @param {Context} context @param {PohBlock} block @returns {Content} */
function blockChain(context, block) {
  const leader = context.past.nodes.find(({ identity }) => identity === block.leader)?.name ?? 'its leader';
  const about = block.keeps_time
    ? ['Each hash is computed from the one before, and ticks mark the time. Mixing transactions into the chain fixes their order.',
      block.skipped_slots > 0 && ` It first ticked through ${counted(block.skipped_slots, 'skipped slot')}.`]
    : 'Alpenglow keeps time with timeouts, so this chain only orders the entries.';
  /** @type {[Content, string][]} */
  const keys = [[boxKey('soft grey'), 'tick'], [boxKey('good'), 'entry with transactions'], [boxKey('grey'), 'entry with only votes']];
  if (Number.isInteger(block.invalid?.entry)) keys.push([boxKey('bad'), 'entry at fault']);
  return [
    h('h3', {}, slotLink(block.slot, `Slot ${block.slot}`), `, led by ${leader}: ${counted(block.ticks, 'tick')} of Proof of History`),
    blockVerdict(context, block),
    remark(about),
    block.entries.length > 0 && [legend(...keys), chainPicture(block, context.width)],
  ];
}

/** @param {Context} context @returns {View} */
export function pohView(context) {
  const { past, moment, source } = context;
  const show = (/** @type {string | number} */ slot) => chooseSlot(context, slot);
  const blocks = moment.tree.slice(0, -1);
  const shown = shownSlot(context, blocks.at(-1)?.slot) ?? '';
  const jump = (/** @type {string} */ words, /** @type {{ slot: number } | undefined} */ block) =>
    button(words, () => block && show(rpcSlot(block.slot)), { disabled: !block });
  const head = question('Slot', shown, show,
    jump('Newest', blocks.at(-1)), jump('Newest with transactions', blocks.findLast(({ transactions }) => transactions > 0)));
  const events = past.blocks.between(0, Infinity).filter(({ transactions }) => transactions > 0).map(({ at, key: [slot], transactions }) =>
    nodeEvent(at, `${moment.leader(slot)?.name ?? 'the leader'} recorded ${counted(transactions, 'transaction')} in slot ${rpcSlot(slot)}`));
  const say = (/** @type {string} */ words) => ({ main: [head, h('p', {}, withCommands(words))], events });
  if (!shown) return say('No block has been built up to this moment.');
  if (!isSlot(shown)) return say('The slot must be a whole number, such as 40.');

  /** @type {Answer<PohBlock>[] | undefined} */
  const answers = source.ask(`explore/poh/${Number(shown)}`, Number(shown) > rpcSlot(moment.finalized));
  if (!answers) return say('Querying the nodes…');
  if (!answers.length) {
    return say(source.isLive ? `No running node has a block in slot ${shown}. It was skipped, is in the future, or was purged.`
      : `This file has no entries for slot ${shown}. ${source.whyMissing?.('The slot was skipped, or is far from any fault and from the end.')}`);
  }

  const block = answers[0].facts;
  return { main: [head, laterBlockRemark(context, shown), blockChain(context, block)], tables: entryTable(block), events };
}
