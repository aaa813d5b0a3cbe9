// The search box: a signature, an address or a slot, also inside a pasted link or log line.

import { h } from '../elements.js';
import { isAddress, isSignature, isSlot } from './links.js';
/** @import { Content, Context, Member, Place } from './types.js' */

const SEARCH_PROBLEM = 'That is not a signature, an address or a slot. '
  + 'A signature has about 88 letters and digits, and an address about 44.';

/**
 * @param {string} text
 * @param {Member[]} members
 * @returns {Place | undefined}
 */
function placeOf(text, members) {
  // A link to one of our own pages has parameters besides its subject.
  const own = Object.fromEntries(new URLSearchParams(/#(view=\S*)/.exec(text)?.[1]));
  if (own.view) return own;

  const words = text.split(/[^A-Za-z0-9]+/);
  const signature = words.find(isSignature);
  if (signature) return { view: 'transaction', signature };
  const address = words.find(isAddress) ?? members.find(({ name }) => name === text)?.identity;
  if (address) return { view: 'account', address };
  const slot = /(?:\bblock[/ ]|\bslot[= ])(\d[\d,_]*)/i.exec(text)?.[1] ?? text;
  const digits = slot.replace(/[\s,_']/g, '');
  return isSlot(digits) ? { view: 'block', slot: Number(digits) } : undefined;
}

/** @param {Context} context @returns {Content} */
export function searchBox({ past, ui, set, open }) {
  const onsubmit = (/** @type {SubmitEvent} */ event) => {
    event.preventDefault();
    const field = /** @type {HTMLInputElement} */ (document.getElementById('search'));
    const place = placeOf(field.value.trim(), past.nodes);
    if (!place) {
      set({ searchProblem: SEARCH_PROBLEM });
      return;
    }
    field.value = '';
    // This puts a phone's keyboard away.
    field.blur();
    open(place);
  };
  const field = {
    type: 'text', id: 'search', class: 'wide', autocomplete: 'off', spellcheck: 'false', enterkeyhint: 'search',
    placeholder: 'Signature, address or slot', 'aria-label': 'Signature, address or slot',
    oninput: () => set({ searchProblem: undefined }),
  };
  return h('form', { role: 'search', onsubmit },
    h('input', field),
    h('button', {}, 'Search'),
    ui.searchProblem && h('p', { role: 'alert', class: 'bad' }, ui.searchProblem));
}
