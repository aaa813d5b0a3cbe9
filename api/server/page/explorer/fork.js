// The fork that a rolled-back block was on, beside the fork that won.

import { box, h, label, line, picture } from '../elements.js';
import { ledgerSlot } from '../numbering.js';
import { slotLink } from './links.js';
import { card } from './viewpoint.js';
/** @import { Content, Context, LostFork } from './types.js' */

/** The blocks that are drawn of each fork. */
const FORK_BLOCKS_SHOWN = 4;

/** @param {LostFork} fork @param {number} width @returns {Content} */
function forkPicture({ base, lost, won }, width) {
  const step = Math.min(90, width / (FORK_BLOCKS_SHOWN + 1));
  const x = (/** @type {number} */ column) => step * (column + 0.5);
  const block = (/** @type {number | string} */ slot, /** @type {number} */ column, /** @type {number} */ y, /** @type {string} */ kind) =>
    [box([x(column) - step / 2 + 6, y - 12], step - 12, 24, kind), label(x(column), y, slot, kind ? 'middle' : 'middle inverse')];
  const losers = lost.length > FORK_BLOCKS_SHOWN ? [lost[0], '…', ...lost.slice(2 - FORK_BLOCKS_SHOWN)] : lost;
  const winners = won.slice(0, FORK_BLOCKS_SHOWN);
  return picture('Two forks. The text below says the same.', step * (FORK_BLOCKS_SHOWN + 1), 84,
    h('g', { class: 'bad' },
      line([[x(0), 16], [x(0), 60], [x(losers.length), 60]], 'line dotted'),
      losers.map((slot, index) => block(slot, index + 1, 60, index === losers.length - 1 ? '' : 'hollow'))),
    h('g', { class: 'good' },
      line([[x(0), 16], [x(winners.length), 16]], 'line'),
      [base, ...winners].map((slot, index) => block(slot, index, 16, 'hollow'))));
}

/** @param {Context} context @param {LostFork} fork @returns {Content} */
export function lostForkCard({ moment, width }, fork) {
  const { base, lost, won } = fork;
  const slot = lost[lost.length - 1];
  const leader = moment.leader(ledgerSlot(slot))?.name;
  return card('Abandoned fork',
    h('h3', {}, 'Abandoned fork'),
    forkPicture(fork, Math.min(width, 450)),
    h('p', {},
      leader ? `${leader} built slot ` : 'Slot ', slotLink(slot), leader ? '' : ' was', ' on a fork that branched off after slot ', slotLink(base), '. ',
      won.length > 0 && ['The cluster confirmed the fork of slot ', slotLink(won[0]), ' instead, so this block’s effects were undone.']));
}
