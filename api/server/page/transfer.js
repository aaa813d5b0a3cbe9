// The button that sends a transfer, and what each mechanism does with that transfer.

import { button, h, remark } from './elements.js';
import { hindrance } from './explorer/actions.js';
import { hrefOf, isSignature } from './explorer/links.js';
import { standingRank } from './explorer/rows.js';
import { card } from './explorer/viewpoint.js';
import { sectionsOf, stepList } from './timeline.js';
/** @import { Answer, Content, Context, Trace } from './explorer/types.js' */

/** @type {Record<string, { mechanisms: string[], invitation: string } | undefined>} Each tab's part of a timeline. */
const LESSONS = {
  gulfstream: { mechanisms: ['gulfstream'], invitation: 'Watch a node forward it to the upcoming leaders.' },
  poh: { mechanisms: ['poh', 'entries'], invitation: 'Watch the leader record it in an entry.' },
  turbine: { mechanisms: ['turbine'], invitation: 'Watch its shred reach every node.' },
  gossip: { mechanisms: ['gossip', 'votes'], invitation: 'Watch the votes for its block spread.' },
  towers: { mechanisms: ['tower', 'alpenglow'], invitation: 'Watch the votes confirm and finalize its block.' },
};

/** @param {Context} context @returns {Content} The button, and the reason if it fails. */
export function transferButton(context) {
  const { source, ui, set, open } = context;
  const send = async () => {
    set({ at: undefined, plays: true, followsTransfer: true, transfer: { isSending: true } });
    const { ok, message } = await source.act({ verb: 'transfer' });
    const signature = message.split(' ').find(isSignature);
    set({ transfer: ok ? { signature } : { problem: message } });
    if (ok && ui.view === 'transaction') open({ view: 'transaction', signature });
  };
  const hindered = hindrance(context);
  return [
    button('Send a transfer', send, { class: 'primary', disabled: Boolean(hindered || ui.transfer?.isSending), title: hindered }),
    h('span', { role: 'status', class: 'bad' }, ui.transfer?.problem),
  ];
}

/**
 * Turns PoH and Turbine to the transfer's block, unless the reader has chosen another.
 * @param {Context} context
 */
export function followTransfer({ source, ui, set }) {
  const { transfer, view } = ui;
  if (!transfer?.signature || (view !== 'poh' && view !== 'turbine')) return;

  /** @type {Answer<Trace>[]} */
  const answers = source.ask(`transaction/${transfer.signature}`) ?? [];
  const blocks = answers.flatMap(({ facts }) => facts.blocks).filter(({ standing, shred }) => standing !== 'rolled-back' && shred !== null);
  const [best] = blocks.sort((a, b) => standingRank(b.standing) - standingRank(a.standing));
  if (!ui.slot) ui.followsTransfer = true;
  if (best && ui.followsTransfer && ui.slot !== String(best.slot)) set({ slot: String(best.slot), shred: `data ${best.shred}` });
}

/** @param {Context} context @returns {Content} The button, and the steps of the last transfer that belong to this tab. */
export function transferCard(context) {
  const { source, moment, ui } = context;
  const lesson = LESSONS[ui.view ?? ''];
  if (!lesson || !source.isLive) return undefined;

  const signature = ui.transfer?.signature;
  const head = h('div', { class: 'row' },
    transferButton(context),
    h('span', { class: 'grey wide' }, hindrance(context) ?? lesson.invitation),
    signature && h('a', { href: hrefOf({ view: 'transaction', signature }), title: signature }, 'Its whole timeline'));
  if (!signature) return card('Your transfer', head);

  const steps = sectionsOf(context, signature).flatMap((section) => section.steps).filter(({ at }) => (at ?? 0) <= moment.at);
  const own = steps.filter(({ mechanism }) => lesson.mechanisms.includes(mechanism));
  const last = steps.at(-1);
  return card('Your transfer', head,
    own.length ? h('div', { class: 'across' }, stepList(own)) : remark(['It has not reached this stage.', last && ` Its last step: ${last.text}.`]));
}
