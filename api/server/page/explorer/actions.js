// The buttons that change a localnet from the explorer and the banner, and when they are available.

import { h, withCommands } from '../elements.js';
import { give, isInProgress, orderButton, resultOf } from '../orders.js';
import { linked } from './links.js';
import { SOL_DECIMALS } from './values.js';
import { card, chosenNode } from './viewpoint.js';
/** @import { Answer, Content, Context } from './types.js' */

/** @typedef {{ faults: boolean, engine_owns_processes: boolean, command: string }} Abilities */

const FIX_PREFIX = 'sundog localnet ';

/** @param {Context} context @returns {Abilities | undefined} */
function abilitiesOf({ past, source }) {
  /** @type {Answer<Abilities>[] | undefined} */
  const answers = source.isLive && past.about.acts ? source.ask('explore/abilities') : undefined;
  return answers?.[0]?.facts;
}

/** @param {Context} context @returns {string | undefined} Why no command can be sent. */
export function hindrance({ past, source, ui }) {
  if (!source.isLive) return 'This is a recording, so nothing can be changed.';
  if (!past.about.acts) return 'This is a single node’s view. Run `sundog localnet dashboard` to change the localnet and see its faults.';
  if (ui.trouble) return 'The buttons need a running cluster.';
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
  const onsubmit = (/** @type {SubmitEvent} */ event) => {
    event.preventDefault();
    if (isInProgress(context, 'airdrop')) return;
    const lamports = lamportsOf(/** @type {HTMLInputElement} */ (document.getElementById('amount')).value);
    if (!lamports) {
      const message = 'Enter a positive amount of SOL with at most 9 decimals, such as 1.5.';
      context.set({ order: { name: 'airdrop', ok: false, message, endedAt: Date.now() } });
      return;
    }
    give(context, 'airdrop', { verb: 'airdrop', address, lamports: String(lamports), node: chosenNode(context)?.place });
  };
  const hindered = hindrance(context);
  const result = resultOf(context, 'airdrop');
  const submit = () => /** @type {HTMLFormElement} */ (document.querySelector('form.airdrop')).requestSubmit();
  return card('Airdrop',
    h('form', { class: 'row airdrop', key: address, onsubmit },
      h('h3', {}, 'Fund it'),
      h('input', { type: 'text', id: 'amount', inputmode: 'decimal', autocomplete: 'off', value: '1', 'aria-label': 'Amount in SOL', disabled: Boolean(hindered) }),
      'SOL',
      orderButton('Airdrop', submit, { class: 'primary', disabled: Boolean(hindered) || isInProgress(context, 'airdrop') })),
    h('div', { role: 'status', class: result?.ok === false ? 'bad' : 'grey' }, withCommands(hindered ?? result?.message ?? '', linked)));
}

/**
 * The diagnosis's commands, with a button that runs them.
 * @param {Context} context
 * @param {string[]} commands
 * @param {boolean} isCurrent Whether the diagnosis is of the present.
 * @returns {Content}
 */
export function fixControl(context, commands, isCurrent) {
  const lines = commands.map((command) => command.slice(FIX_PREFIX.length));
  // After `stop`, nothing is left to take the next command.
  const canRun = isCurrent && !hindrance(context) && !lines.includes('stop');
  const run = () => give(context, 'fix', ...lines.map((line) => ({ verb: 'order', line })));
  const result = resultOf(context, 'fix');
  // A command that has to be typed needs this localnet's --dir.
  const template = canRun ? undefined : abilitiesOf(context)?.command;
  const shown = template ? lines.map((line) => template.replace(' VERB', ` ${line}`)) : commands;
  return h('span', { class: 'fix' },
    h('span', { class: 'grey' }, 'Fix: ', h('code', {}, shown.join(' && '))),
    canRun && orderButton('Run the fix', run, { class: 'small-button', disabled: isInProgress(context, 'fix') }),
    result?.ok === false && h('span', { role: 'alert', class: 'bad' }, withCommands(result.message)));
}
