// The button that sends a transfer, and what each mechanism does with that transfer.

import { h, remark, withCommands } from './elements.js';
import { hindrance } from './explorer/actions.js';
import { hrefOf, isSignature } from './explorer/links.js';
import { card, chosenNode } from './explorer/viewpoint.js';
import { give, isInProgress, orderButton, resultOf } from './orders.js';
import { BLOCK_TABS } from './slots.js';
import { askTransaction, stepList } from './timeline.js';
/** @import { Content, Context } from './explorer/types.js' */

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
  const { ui, set, open } = context;
  const send = async () => {
    set({ at: undefined, plays: true, transfer: undefined });
    // The mechanisms' tabs have no choice of node, although their links keep the explorer's.
    const node = ui.view === 'transaction' ? chosenNode(context)?.place : undefined;
    const { ok, message } = await give(context, 'transfer', { verb: 'transfer', node });
    if (!ok) return;

    const signature = message.split(' ').find(isSignature);
    set({ transfer: { signature, newToTabs: new Set(BLOCK_TABS.filter((tab) => tab !== ui.view)) }, followsTransfer: true });
    if (ui.view === 'transaction') open({ view: 'transaction', signature });
  };
  const hindered = hindrance(context);
  const result = resultOf(context, 'transfer');
  const disabled = Boolean(hindered) || isInProgress(context, 'transfer');
  return [
    orderButton('Send a transfer', send, { class: 'primary', disabled, title: hindered?.replaceAll('`', '') }),
    h('span', { role: 'status', class: 'bad' }, result?.ok === false && withCommands(result.message)),
  ];
}

/**
 * Turns PoH and Turbine to the transfer's block, the first time that each is open.
 * @param {Context} context
 */
export function followTransfer(context) {
  const { ui, set } = context;
  const { transfer, view = '' } = ui;
  if (!transfer || !BLOCK_TABS.includes(view)) return;
  if (transfer.newToTabs.delete(view) && !ui.slot) ui.followsTransfer = true;
  if (!ui.followsTransfer) return;

  const page = askTransaction(context, transfer.signature);
  const slot = page?.outcome.slot;
  const block = page?.nodes.flatMap(({ facts }) => facts.blocks).find((each) => each.slot === slot && each.shred !== null);
  if (block && ui.slot !== String(slot)) set({ slot: String(slot), shred: `data ${block.shred}` });
}

/** @param {Context} context @returns {Content} The button, and the steps of the last transfer that belong to this tab. */
export function transferCard(context) {
  const { source, moment, ui } = context;
  const lesson = LESSONS[ui.view ?? ''];
  if (!lesson || !source.isLive) return undefined;

  const signature = ui.transfer?.signature;
  const head = h('div', { class: 'row' },
    transferButton(context),
    h('span', { class: 'grey wide' }, withCommands(hindrance(context) ?? lesson.invitation)),
    signature && h('a', { href: hrefOf({ view: 'transaction', signature }), title: signature }, 'Its whole timeline'));
  if (!signature) return card('Your transfer', head);

  // A step without a time belongs to the one before it.
  const all = (askTransaction(context, signature)?.sections ?? []).flatMap((section) => section.steps);
  const steps = all.filter((_, index) => (all.slice(0, index + 1).findLast(({ at }) => at)?.at ?? 0) <= moment.at);
  const own = steps.filter(({ mechanism }) => lesson.mechanisms.includes(mechanism));
  const last = steps.at(-1);
  return card('Your transfer', head,
    own.length ? h('div', { class: 'across' }, stepList(own)) : remark(['It has not reached this stage.', last && ` Its last step: ${last.text}.`]));
}
