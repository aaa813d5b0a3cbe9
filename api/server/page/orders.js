// The commands that buttons send, and how long their results stay on the page.

import { button } from './elements.js';
/** @import { Content, Context, Result } from './explorer/types.js' */

/** The effects of a command reach the page within this time. */
const SETTLED_MS = 1500;

/**
 * Sends commands in turn, until one fails. Their result replaces that of any other button.
 * @param {Context} context
 * @param {string} name The place on the page that shows the result.
 * @param {object[]} commands
 * @returns {Promise<Result>}
 */
export async function give({ source, ui, set }, name, ...commands) {
  const pending = { name, ok: true, message: 'In progress…' };
  set({ order: pending });

  let result = { ok: true, message: '' };
  for (const command of commands) {
    result = await source.act(command);
    if (!result.ok) break;
  }

  // The reader may have gone to another page, or pressed another button.
  if (ui.order === pending) set({ order: { name, ...result, endedAt: Date.now() } });
  return result;
}

/** @param {Context} context @param {string} name @returns {boolean} */
export const isInProgress = ({ ui }, name) => ui.order?.name === name && !ui.order.endedAt;

/**
 * A failure, such as "node-0 is already paused", holds until the faults change.
 * @param {Context} context
 * @param {string} name
 * @param {number} [successMs] How long a success is shown, if it may stop being true.
 * @returns {Result | undefined}
 */
export function resultOf({ past, ui: { order } }, name, successMs = Infinity) {
  if (order?.name !== name) return undefined;
  const age = Date.now() - (order.endedAt ?? Infinity);
  if (order.ok) return age < successMs ? order : undefined;

  const network = past.networks.last(Infinity);
  if (age < SETTLED_MS) order.network = network;
  return order.network === network ? order : undefined;
}

/**
 * A button that acts once on a double click, even if its command ends between the two clicks.
 * @param {Content} words @param {() => void} act @param {Record<string, unknown>} [more] @returns {Content}
 */
export function orderButton(words, act, more) {
  return button(words, ({ detail: clicks }) => clicks < 2 && act(), more);
}
