// A transaction's timeline: the steps that `sundog trace` prints (validator/reports/src/telemetry/trace).

import { button, figure, h } from './elements.js';
import { card, chosenNode } from './explorer/viewpoint.js';
/** @import { Answer, Content, Context, Section, Step, Trace, TransactionPage } from './explorer/types.js' */

const TONE_COLOURS = { plain: 'grey', good: 'good', waiting: 'warn', bad: 'bad' };
const FORK_COLOURS = { won: 'good', lost: 'bad', open: 'warn' };

/** @param {Context} context @param {string} signature @returns {TransactionPage | undefined} */
export function askTransaction({ source }, signature) {
  /** @type {Answer<TransactionPage>[] | undefined} */
  const answers = source.ask(`trace/${signature}`);
  return answers?.[0]?.facts;
}

/** @param {Step[]} steps @returns {Content} */
export function stepList(steps) {
  return h('ol', { class: 'steps' }, steps.map(({ ms, text, detail, tone, retry }) => h('li', { class: `${TONE_COLOURS[tone]} ${retry ? 'retry' : ''}` },
    ms !== null && h('time', {}, `${figure(ms)} ms`), ' ', h('span', {}, text, detail && h('small', {}, detail)))));
}

/**
 * A column for each mechanism, or for each fork if the transaction was on several.
 * @param {Context} context @param {Section[]} all @param {Trace['blocks']} blocks @returns {Content}
 */
export function timelineCard(context, all, blocks) {
  const chosen = chosenNode(context);
  const sections = all
    .map((section) => ({ ...section, steps: section.steps.filter(({ nodes }) => !chosen || nodes.includes(chosen.id)) }))
    .filter(({ steps }) => steps.length);
  if (!sections.length) return undefined;

  const column = (/** @type {Section} */ { heading: [name, purpose], steps, fork }) =>
    h('div', {}, h('h4', { class: fork ? FORK_COLOURS[fork.outcome] : undefined }, name, h('span', { class: 'grey' }, ` ${purpose}`)), stepList(steps));
  const links = blocks.map(({ slot, shred }) => shred !== null && [
    button(`Entries of slot ${slot}`, () => context.open({ view: 'poh', slot }), { class: 'small-button' }),
    button(`Follow shred ${shred} of slot ${slot}`, () => context.open({ view: 'turbine', slot, shred: `data ${shred}` }), { class: 'small-button' }),
  ]);
  return card('Timeline',
    h('div', { class: 'row spread' }, h('h3', {}, 'Timeline'), links),
    h('div', { class: 'stages' }, sections.map(column)));
}
