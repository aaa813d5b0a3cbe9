// The buttons that change a localnet from the explorer and the banner, and when they are available.

import { button, h } from '../elements.js';
import { linked } from './links.js';
import { SOL_DECIMALS } from './values.js';
import { card, chosenNode } from './viewpoint.js';
/** @import { Answer, Content, Context, Result } from './types.js' */

/** @typedef {{ faults: boolean, engine_owns_processes: boolean, command: string }} Abilities */

const FIX_PREFIX = 'sundog localnet ';
/** @type {Result} */
const IN_PROGRESS = { ok: true, message: 'In progress…' };

/** @param {Context} context @returns {Abilities | undefined} */
function abilitiesOf({ past, source }) {
  /** @type {Answer<Abilities>[] | undefined} */
  const answers = source.isLive && past.about.acts ? source.ask('explore/abilities') : undefined;
  return answers?.[0]?.facts;
}

/** @param {Context} context @returns {string | undefined} Why no command can be sent. */
export function hindrance({ past, source }) {
  if (!source.isLive) return 'This is a recording, so nothing can be changed.';
  if (!past.about.acts) return 'This is a single node’s view. Run `sundog localnet dashboard` to change the localnet and see its faults.';
  if (!source.token) return 'The buttons need the link with the token: `sundog localnet dashboard` prints it.';
  return undefined;
}

/** @param {Context} context @returns {string | undefined} Why the network cannot be partitioned or slowed. */
export function faultHindrance(context) {
  const isOff = abilitiesOf(context)?.faults === false;
  const needs = engineOwnsProcesses(context) ? 'nodes with `--faults true` that accept this console’s key' : 'a localnet that was started with `--faults`';
  return hindrance(context) ?? (isOff ? `Partitions and link faults need ${needs}.` : undefined);
}

/** @param {Context} context @returns {boolean} Whether nodes cannot be killed, paused or restarted from here. */
export function engineOwnsProcesses(context) {
  return abilitiesOf(context)?.engine_owns_processes === true;
}

/** @param {string} text An amount of SOL. @returns {bigint | undefined} */
function lamportsOf(text) {
  const parts = /^(\d{0,10})(?:\.(\d{0,9}))?$/.exec(text.trim());
  const lamports = parts ? BigInt(parts[1] + (parts[2] ?? '').padEnd(SOL_DECIMALS, '0')) : 0n;
  return lamports > 0n ? lamports : undefined;
}

/** @param {Context} context @param {string} address @returns {Content} */
export function airdropCard(context, address) {
  const { source, ui, set } = context;
  const onsubmit = async (/** @type {SubmitEvent} */ event) => {
    event.preventDefault();
    const lamports = lamportsOf(/** @type {HTMLInputElement} */ (document.getElementById('amount')).value);
    if (!lamports) {
      set({ airdrop: { ok: false, message: 'Enter a positive amount of SOL with at most 9 decimals, such as 1.5.' } });
      return;
    }
    set({ airdrop: IN_PROGRESS });
    const result = await source.act({ verb: 'airdrop', address, lamports: String(lamports), node: chosenNode(context)?.place });
    if (ui.address === address) set({ airdrop: result });
  };
  const hindered = hindrance(context);
  return card('Airdrop',
    h('form', { class: 'row airdrop', onsubmit },
      h('h3', {}, 'Fund it'),
      h('input', { type: 'text', id: 'amount', inputmode: 'decimal', autocomplete: 'off', value: '1', 'aria-label': 'Amount in SOL' }),
      'SOL',
      h('button', { class: 'primary', disabled: Boolean(hindered) || ui.airdrop === IN_PROGRESS }, 'Airdrop')),
    h('div', { role: 'status', class: ui.airdrop?.ok === false ? 'bad' : 'grey' }, hindered ?? (ui.airdrop && linked(ui.airdrop.message))));
}

/**
 * The diagnosis's commands, with a button that runs them.
 * @param {Context} context
 * @param {string[]} commands
 * @param {boolean} isCurrent Whether the diagnosis is of the present.
 * @returns {Content}
 */
export function fixControl(context, commands, isCurrent) {
  const { source, ui, set } = context;
  const lines = commands.map((command) => command.slice(FIX_PREFIX.length));
  // After `down`, nothing is left to take the next command.
  const canRun = isCurrent && !hindrance(context) && !lines.includes('down');
  const run = async () => {
    set({ fix: IN_PROGRESS });
    for (const line of lines) {
      const result = await source.act({ verb: 'order', line });
      if (!result.ok) {
        set({ fix: result });
        return;
      }
    }
    set({ fix: undefined });
  };
  // A command that has to be typed needs this localnet's --dir.
  const template = canRun ? undefined : abilitiesOf(context)?.command;
  const shown = template ? lines.map((line) => template.replace(' VERB', ` ${line}`)) : commands;
  return h('span', { class: 'fix' },
    h('span', { class: 'grey' }, 'Fix: ', h('code', {}, shown.join(' && '))),
    canRun && button('Run the fix', run, { class: 'small-button', disabled: ui.fix === IN_PROGRESS }),
    ui.fix?.ok === false && h('span', { role: 'alert', class: 'bad' }, ui.fix.message));
}
