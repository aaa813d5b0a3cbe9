// Views describe elements, and `patch` changes only what differs, so that focus and selection outlive an update.
// Text becomes text nodes, never markup.

const h = (tag, attributes = {}, ...children) => ({
  tag,
  attributes,
  children: children.flat(Infinity).filter((child) => child !== undefined && child !== null && child !== false),
});

/** An element with a `key` keeps its node wherever it moves, and never passes it on. The others are matched in order. */
function patch(parent, children) {
  const keyOf = (element) => element?.described?.key;
  const wanted = new Set(children.map((child) => child.attributes?.key));
  const keyed = new Map();
  for (const element of [...parent.children].filter(keyOf)) {
    if (wanted.has(keyOf(element))) keyed.set(keyOf(element), element);
    else element.remove();
  }

  let present = parent.firstChild;
  for (const child of children) {
    const key = child.attributes?.key;
    let element = key ? keyed.get(key) : present;
    if (!element || element.localName !== child.tag || keyOf(element) !== key) {
      element = create(parent, child.tag);
      if (present && !key && !keyOf(present)) {
        present.replaceWith(element);
        present = element;
      }
    }
    if (element !== present) parent.insertBefore(element, present);
    if (child.tag) {
      setAttributes(element, child.attributes);
      patch(element, child.children);
      // A value can be chosen only once its option exists.
      if (child.tag === 'select' && element.value !== child.attributes.value) element.value = child.attributes.value;
    } else if (element.data !== String(child)) {
      element.data = child;
    }
    present = element.nextSibling;
  }
  while (parent.childNodes.length > children.length) parent.lastChild.remove();
}

function create(parent, tag) {
  if (!tag) return document.createTextNode('');
  return document.createElementNS(tag === 'svg' ? 'http://www.w3.org/2000/svg' : parent.namespaceURI, tag);
}

function setAttributes(element, attributes) {
  const before = element.described ?? {};
  for (const name of Object.keys({ ...attributes, ...before })) {
    const value = attributes[name];
    if (value === before[name] || name === 'key') continue;
    if (name.startsWith('on') || name === 'value' || name === 'checked') element[name] = value ?? null;
    else if (value === undefined || value === false) element.removeAttribute(name);
    else element.setAttribute(name, value);
  }
  element.described = attributes;
}

const range = (length, from = 0) => Array.from({ length }, (_, index) => from + index);
const sum = (numbers) => numbers.reduce((all, number) => all + number, 0);
const figure = new Intl.NumberFormat('en', { maximumFractionDigits: 1 }).format;

const button = (words, onclick, more) => h('button', { type: 'button', onclick, ...more }, words);
/** A text with its `commands` as code. `plain` may turn the rest into links. */
const withCommands = (text, plain = String) => text.split('`').map((part, index) => (index % 2 ? h('code', {}, part) : plain(part)));
const remark = (words) => h('p', { class: 'grey' }, typeof words === 'string' ? withCommands(words) : words);
const badge = (words, kind) => h('span', { class: `badge ${kind}` }, words);
const picture = (about, width, height, ...parts) => h('svg', { role: 'img', 'aria-label': about, width, height }, parts);
const label = (x, y, words, kind) => h('text', { x, y, class: kind }, words);
const box = ([x, y], width, height, kind) => h('rect', { x, y, width: Math.max(0, width), height, rx: 2, class: kind });
const line = (points, kind) => h('path', { d: `M${points.join('L')}`, class: kind });

const lineKey = (kind) => line([[0, 10], [20, 10]], `line ${kind}`);
const boxKey = (kind) => box([2, 4], 16, 12, kind);

/** Each entry is a symbol, drawn in a square of 20 pixels, and its meaning. */
function legend(...entries) {
  const entry = ([symbol, words]) => h('span', {}, h('svg', { width: 20, height: 20, 'aria-hidden': 'true' }, symbol), words);
  return h('div', { class: 'legend', role: 'group', 'aria-label': 'Legend' }, entries.map(entry));
}

/** The first cell of a row names it. A list that grows at the top needs `keys`, or the focus would move to another row. */
function table(caption, heads, rows, keys = []) {
  const cell = (content, column) => h('td', { 'data-head': heads[column + 1] }, content === '' ? [] : content ?? '–');
  const row = ([name, ...cells], index) => h('tr', { key: keys[index] }, h('th', { scope: 'row' }, name), cells.map(cell));
  const head = h('thead', {}, h('tr', {}, heads.map((name) => h('th', { scope: 'col' }, name))));
  const whole = h('table', { class: heads.length > 3 && 'wraps' }, h('caption', {}, caption), head, h('tbody', {}, rows.map(row)));
  return h('div', { class: 'table scrolls', tabindex: 0, role: 'group', 'aria-label': caption }, whole);
}

/** A field with a button. */
function question(name, value, submit, ...more) {
  const onsubmit = (event) => {
    event.preventDefault();
    submit(event.target.elements.asked.value.trim());
  };
  const field = h('input', { type: 'text', id: 'asked', class: 'wide', autocomplete: 'off', spellcheck: 'false', value });
  return h('form', { class: 'row', onsubmit }, h('label', { for: 'asked' }, name), field, h('button', {}, 'Show'), more);
}

/** The width of each of as many tiles as fit into a row. */
function tileWidth(width, least, most) {
  const count = Math.max(1, Math.min(most, Math.floor(width / least)));
  return Math.floor((width - 16 * (count - 1)) / count);
}

export { badge, box, boxKey, button, figure, h, label, legend, line, lineKey, picture, question, remark, table, withCommands };
