// A flame graph of compute units, with callers above their callees.

import { box, boxKey, button, figure, h, label, legend } from '../elements.js';
/** @import { Content, Context, Flame, Profile } from './types.js' */

const FLAME_ROW = 22;
/** The width of a letter of a label, in pixels. */
const FLAME_LETTER = 7.3;
const FLAME_COLORS = { program: 'node-1', function: 'node-0', syscall: 'node-2', overhead: 'grey' };
/** @type {WeakMap<Profile, Flame>} The page redraws five times a second, and a profile can have 20,000 stacks. */
const flameTrees = new WeakMap();

/** @param {number} units @param {number} total @returns {string} */
export const unitShare = (units, total) => `${((100 * units) / (total || 1)).toFixed(1)}%`;

/** @param {Profile} profile @param {Set<string>} programs Their names. @returns {Flame} The folded stacks as a tree. */
function flameTree({ stacks, units: total }, programs) {
  /** @type {Flame} */
  const top = { name: 'transaction', kind: 'overhead', units: total, path: [], children: new Map() };
  for (const { frames, kind, units } of stacks) {
    let parent = top;
    for (const name of frames) {
      /** @type {Flame} */
      const flame = parent.children.get(name)
        ?? { name, kind: programs.has(name) ? 'program' : 'function', units: 0, path: [...parent.path, name], children: new Map() };
      flame.units += units;
      parent.children.set(name, flame);
      parent = flame;
    }
    parent.kind = kind;
  }
  return top;
}

/** @param {string} name @param {number} width @returns {string} The end of a Rust path, which says the most. */
function flameLabel(name, width) {
  const letters = Math.floor((width - 8) / FLAME_LETTER);
  const segments = name.split('::');
  while (segments.length > 1 && segments.join('::').length > letters) segments.shift();
  return letters < 3 ? '' : segments.join('::');
}

/**
 * @param {Context} context
 * @param {Profile} profile
 * @param {Set<string>} programs Their names.
 * @returns {Content}
 */
export function flameGraph({ width, ui, set }, profile, programs) {
  const zoom = ui.flamePath ?? [];
  /** @type {Content[]} */
  const bars = [];
  let rows = 0;

  const draw = (/** @type {Flame} */ { name, kind, units, path, children }, /** @type {number} */ x, /** @type {number} */ span) => {
    if (!(span >= 1)) return;
    const [y, words] = [path.length * FLAME_ROW, `${name}: ${figure(units)} units, ${unitShare(units, profile.units)}`];
    const onclick = () => set({ flamePath: path });
    const onkeydown = (/** @type {KeyboardEvent} */ event) => {
      if (event.key !== 'Enter' && event.key !== ' ') return;
      event.preventDefault();
      onclick();
    };
    const text = flameLabel(name, span);
    rows = Math.max(rows, path.length + 1);
    bars.push(h('g', { role: 'button', tabindex: text ? 0 : -1, 'aria-label': words, onclick, onkeydown },
      h('title', {}, words),
      box([x, y], Math.max(1, span - 1), FLAME_ROW - 1, path.length ? `soft ${FLAME_COLORS[kind]}` : 'hollow thin grey'),
      // An inner `svg` clips a label that is still too long.
      text && h('svg', { x, y, width: span - 4, height: FLAME_ROW }, label(4, FLAME_ROW / 2, text))));

    // The frame that was zoomed into and its callers take the whole width.
    const zoomed = children.get(zoom[path.length]);
    if (zoomed) {
      draw(zoomed, x, span);
      return;
    }
    let left = x;
    for (const child of [...children.values()].sort((a, b) => b.units - a.units)) {
      draw(child, left, (span * child.units) / units);
      left += (span * child.units) / units;
    }
  };
  const tree = flameTrees.get(profile) ?? flameTree(profile, programs);
  flameTrees.set(profile, tree);
  draw(tree, 0, width);

  /** @type {[Content, string][]} */
  const keys = Object.entries(FLAME_COLORS).map(([kind, color]) => [boxKey(`soft ${color}`), kind]);
  return [
    h('div', { class: 'row spread' }, legend(...keys), zoom.length
      ? button('Reset zoom', () => set({ flamePath: undefined }), { class: 'small-button' })
      : h('span', { class: 'grey' }, 'Select a frame to zoom in.')),
    h('svg', { class: 'flame', role: 'group', 'aria-label': 'Flame graph', width, height: rows * FLAME_ROW }, bars),
  ];
}
