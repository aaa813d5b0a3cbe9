// Certificates: under Alpenglow, the stake behind each certificate of the latest slots, and the path that finalized them.

import { badge, box, button, h, label, line, picture, remark, table } from './elements.js';
import { timeWords } from './events.js';
import { rpcSlot } from './numbering.js';
/** @import { Content, Context, Member, View } from './explorer/types.js' */

/**
 * @typedef {'notarize' | 'notarizeFallback' | 'finalize' | 'skip'} Certificate
 * @typedef {'open' | 'skipped' | 'notarized' | 'slow' | 'fast'} Outcome
 * @typedef {{ slot: number, outcome: Outcome } & Record<Certificate, number>} Round Shares are in thousandths of the stake.
 * @typedef {Member & {
 *   round: { latest(at: number, most: number): Round[] },
 *   state: { last(at: number): { at: number, finalized: number } | undefined },
 * }} Validator
 */

const ROUNDS_SHOWN = 16;
/** Every vote changes a round, so this many notes cover the slots that are shown. */
const ROUND_NOTES = 1000;
const METER_WIDTH = 110;
/** @type {[Certificate, string, number[]][]} Each with its name and the shares that complete it. */
const CERTIFICATES = [
  ['notarize', 'notarize', [600, 800]],
  ['finalize', 'finalize', [600]],
  ['notarizeFallback', 'with fallback', [600]],
  ['skip', 'skip', [600]],
];
/** @type {Record<Outcome, [string, string]>} */
const ROUND_OUTCOMES = {
  open: ['open', 'grey'],
  skipped: ['skipped', 'bad'],
  notarized: ['notarized', 'warn'],
  slow: ['finalized, slow path', 'good'],
  fast: ['finalized, fast path', 'good'],
};

/**
 * The latest state of each slot as a validator saw it, the newest first.
 * @param {Validator} node
 * @param {number} at
 * @returns {Round[]}
 */
function roundsOf(node, at) {
  const bySlot = new Map(node.round.latest(at, ROUND_NOTES).map((round) => [round.slot, round]));
  return [...bySlot.values()].sort((one, other) => other.slot - one.slot).slice(0, ROUNDS_SHOWN);
}

/**
 * @param {Context['moment']} moment
 * @param {Round} round
 * @param {number} finalized The newest slot that the node has finalized.
 * @returns {[string, string]} The label and its color.
 */
function outcomeOfRound(moment, { slot, outcome, notarize }, finalized) {
  // A certificate that finalizes a block decides every slot before it, whatever their own votes are.
  if (slot < finalized && outcome !== 'fast' && outcome !== 'slow') {
    const isAncestor = moment.versions(slot).some(({ fate }) => fate === 'finalized');
    return isAncestor ? ['finalized by a descendant', 'good'] : ROUND_OUTCOMES.skipped;
  }

  // A node reports `notarized` for any block that may be built on, even if that took fallback votes.
  return outcome === 'notarized' && notarize < 600 ? ['notarize fallback', 'warn'] : ROUND_OUTCOMES[outcome];
}

/**
 * A bar that fills with stake, and a mark at each threshold.
 * @param {number} share
 * @param {number[]} thresholds
 * @returns {Content}
 */
function stakeMeter(share, thresholds) {
  const x = (/** @type {number} */ thousandths) => (thousandths * (METER_WIDTH - 40)) / 1000;
  const words = `${Math.floor(share / 10)} %`;
  return picture(words, METER_WIDTH, 16,
    box([0, 3], x(1000), 10, 'grey soft'),
    box([0, 3], x(share), 10, share >= thresholds[0] ? 'good' : 'warn'),
    thresholds.map((threshold) => line([[x(threshold), 0], [x(threshold), 16]], 'line')),
    label(METER_WIDTH, 8, words, 'end small'));
}

/** @param {Context} context @returns {View} */
export function certificatesView(context) {
  const { past, moment, ui, set } = context;
  const nodes = /** @type {Validator[]} */ (context.nodes);
  const chosen = nodes.find(({ name }) => name === ui.tower) ?? nodes.find((node) => !moment.halted(node)) ?? nodes[0];
  const state = chosen?.state.last(moment.at);
  const halted = chosen && moment.halted(chosen);
  const choice = (/** @type {Validator} */ { name }) =>
    button(name, () => set({ tower: name }), { 'aria-pressed': String(name === chosen.name) });
  const row = (/** @type {Round} */ round) => [
    rpcSlot(round.slot),
    badge(...outcomeOfRound(moment, round, state?.finalized ?? 0)),
    ...CERTIFICATES.map(([key, , thresholds]) => stakeMeter(round[key], thresholds)),
  ];
  const heads = ['slot', 'outcome', ...CERTIFICATES.map(([, name]) => name)];
  return {
    main: [
      remark('A certificate takes 60 % of the stake. Notarize votes of 80 % finalize a block at once, on the fast path. '
        + 'The slow path takes a notarize and a finalize certificate.'),
      h('div', { class: 'row' }, nodes.map(choice)),
      halted && state && h('p', { class: 'warn' }, `${chosen.name} is ${halted}. This is what it had seen by ${timeWords(past, state.at)}.`),
      chosen && table(`The certificates of ${chosen.name}`, heads, roundsOf(chosen, moment.at).map(row)),
    ],
  };
}
