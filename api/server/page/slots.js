// The block that the PoH and Turbine tabs show: the newest at the moment on the slider, unless the reader has chosen one.

import { remark } from './elements.js';
import { rpcSlot } from './numbering.js';
/** @import { Content, Context } from './explorer/types.js' */

export const BLOCK_TABS = ['poh', 'turbine'];

/** @param {Context} context @param {number | undefined} newest A ledger slot. @returns {string | undefined} */
export function shownSlot({ source, ui, set }, newest) {
  if (ui.slot || newest === undefined) return ui.slot;

  // A live tab stays at the block that it opened on, because nobody can read two blocks a second.
  const slot = String(rpcSlot(newest));
  if (source.isLive && ui.at === undefined) set({ slot });
  return slot;
}

/** @param {Context} context @param {string | number} slot As the reader typed it. */
export function chooseSlot({ set }, slot) {
  set({ slot: String(slot).replace(/[\s,_']/g, ''), shred: undefined, followsTransfer: false });
}

/** @param {Context['ui']} ui Lets both tabs follow the slider again. */
export function forgetSlot(ui) {
  ui.transfer?.newToTabs.clear();
  if (BLOCK_TABS.includes(ui.view ?? '')) Object.assign(ui, { slot: undefined, shred: undefined, followsTransfer: false });
}

/** @param {Context} context @param {string} slot @returns {Content} */
export function laterBlockRemark({ moment }, slot) {
  return !moment.isLatest && Number(slot) > rpcSlot(moment.clock) && remark('This block was built after the moment on the slider.');
}
