// Slot numbers after time travel.
//
// Notes count ledger slots, which have no gaps and so suit the axis of a chart. Everything that the reader sees, and
// every link, question and answer, has the number that RPC gives.

/** @typedef {{ slot: number, offset: number }} Jump From this ledger slot on, RPC's numbers are higher by the offset. */

/** @type {Jump[]} */
let slotJumps = [];

/** @param {{ jumps: Jump[] } | null | undefined} numbering */
export function setNumbering(numbering) {
  slotJumps = numbering?.jumps ?? [];
}

/** @param {number} slot A ledger slot. An undefined one stays undefined. @returns {number} */
export function rpcSlot(slot) {
  const jump = slotJumps.findLast((each) => each.slot <= slot);
  return jump ? slot + jump.offset : slot;
}

/** @param {number} number @returns {number} Its ledger slot, or NaN if time travel jumped over it. */
export function ledgerSlot(number) {
  const candidates = [number, ...slotJumps.map(({ offset }) => number - offset)];
  return candidates.findLast((slot) => rpcSlot(slot) === number) ?? NaN;
}
