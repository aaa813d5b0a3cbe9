// Proof of History: the ticks of one block, and the entries between them.

import { box, boxKey, button, figure, h, label, legend, line, picture, question, remark, table } from './elements.js';
import { isSlot, slotLink } from './explorer/links.js';
import { counted } from './explorer/values.js';
/** @import { Answer, Content, Context, PohBlock, PohEntry, View } from './explorer/types.js' */

const CHAIN_ROW_HEIGHT = 96;
/** A block after skipped slots begins with their ticks. Only the last ones are drawn. */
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
function chainPicture({ entries, ticks }, width) {
  const first = Math.max(0, ticks - TICKS_DRAWN);
  const perRow = Math.min(ticks, width < 700 ? 16 : ticks > 64 ? 64 : 32);
  const step = width / perRow;
  const most = Math.max(...entries.map(({ transactions, votes }) => transactions + votes));

  const cell = (/** @type {PohEntry} */ { tick, hash_count: count }) => {
    const x = ((tick - first - 1) % perRow) * step;
    const y = Math.floor((tick - first - 1) / perRow) * CHAIN_ROW_HEIGHT + 56;
    const during = entries.filter((entry) => !isTick(entry) && entry.tick === tick - 1);
    const room = Math.min(60, (step - 3) / during.length);
    const bar = (/** @type {PohEntry} */ entry, /** @type {number} */ index) => {
      const size = entry.transactions + entry.votes;
      const height = 10 + (24 * size) / most;
      return h('g', { class: entry.transactions ? 'entry good' : 'entry grey' },
        h('title', {}, `Entry ${entry.index}: ${entryContents(entry)}`),
        box([x + index * room, y - 3 - height], Math.max(1, room - 1), height),
        room > 11 && label(x + (index + 0.5) * room, y - 11 - height, size, 'middle small'));
    };
    return h('g', {},
      line([[x, y + 10], [x + step, y + 10]], 'line grey'),
      box([x, y], step - 4, 20, 'tick soft grey'),
      (step > 24 || tick < 100 || tick % 4 === 0) && label(x + step / 2 - 2, y + 10, tick, 'middle small'),
      (tick % 8 === 0 || tick === ticks) && label(x + step - 4, y + 30, `hash ${figure(count)}`, 'end small grey'),
      during.map(bar));
  };
  const cells = entries.filter((entry) => isTick(entry) && entry.tick > first).map(cell);
  return picture('The ticks and entries of this block', width, Math.ceil((ticks - first) / perRow) * CHAIN_ROW_HEIGHT, cells);
}

/** @param {PohBlock} block @returns {Content} A run of ticks takes one row. */
function entryTable({ entries }) {
  /** @type {PohEntry[][]} */
  const runs = [];
  for (const entry of entries) {
    const run = runs.at(-1);
    if (run && isTick(run[0]) && isTick(entry)) run.push(entry);
    else runs.push([entry]);
  }
  const row = (/** @type {PohEntry[]} */ run) => {
    const [first, last] = [run[0], run[run.length - 1]];
    return [
      run.length > 1 ? `${first.index}–${last.index}` : first.index,
      isTick(first) ? counted(run.length, 'tick') : h('b', { class: first.transactions > 0 && 'good' }, entryContents(first)),
      figure(last.hash_count - first.hash_count + first.num_hashes),
      h('span', { class: 'key' }, last.hash),
    ];
  };
  return table('Entries', ['entry', 'holds', 'hashes', 'hash'], runs.map(row));
}

/** @param {Context} context @returns {View} */
export function pohView({ past, moment, source, width, ui, set }) {
  const show = (/** @type {string | number} */ slot) => set({ slot: String(slot).replace(/[\s,_']/g, '') });
  const blocks = moment.tree.slice(0, -1);
  if (!ui.slot && blocks.length) show(blocks[blocks.length - 1].slot);
  const jump = (/** @type {string} */ words, /** @type {{ slot: number } | undefined} */ block) =>
    button(words, () => block && show(block.slot), { disabled: !block });
  const head = question('Slot', ui.slot ?? '', show,
    jump('Newest', blocks.at(-1)), jump('Newest with transactions', blocks.findLast(({ transactions }) => transactions > 0)));
  const say = (/** @type {string} */ words) => ({ main: [head, h('p', {}, words)] });
  if (!isSlot(ui.slot)) return say('The slot must be a whole number, such as 40.');

  /** @type {Answer<PohBlock>[] | undefined} */
  const answers = source.ask(`explore/poh/${Number(ui.slot)}`);
  if (!answers) return say('Querying the nodes…');
  if (!answers.length) {
    return say(source.isLive ? `No running node has a block in slot ${ui.slot}. It was skipped, is in the future, or was purged.`
      : `This file has no entries for slot ${ui.slot}. It keeps only the newest blocks; chaos runs need --whole.`);
  }

  const block = answers[0].facts;
  const skipped = block.slot - block.parent - 1;
  const leader = past.nodes.find(({ identity }) => identity === block.leader)?.name ?? 'its leader';
  const about = block.keeps_time
    ? ['Each hash is computed from the one before, and ticks mark the time. Mixing transactions into the chain fixes their order.',
      skipped > 0 && ` It first ticked through ${counted(skipped, 'skipped slot')}.`]
    : 'Alpenglow keeps time with timeouts, so this chain only orders the entries.';
  return {
    main: [
      head,
      h('h3', {}, slotLink(block.slot, `Slot ${block.slot}`), `, led by ${leader}: ${counted(block.ticks, 'tick')} of Proof of History`),
      remark(about),
      legend([boxKey('soft grey'), 'tick'], [boxKey('good'), 'entry with transactions'], [boxKey('grey'), 'entry with only votes']),
      chainPicture(block, width),
    ],
    tables: entryTable(block),
  };
}
