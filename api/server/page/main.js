// The state of the page, its address, and the loop that keeps it up to date.

const TICK_MS = 200;
/** How far a live page can go back. */
const KEPT_MS = 30 * 60_000;
/** A node's notes can reach the server this late, and still change the diagnosis of their second. */
const LATE_NOTES_MS = 5000;
/** The part of the state that a link holds. */
const LINKED = ['view', 'at', 'slot', 'shred', 'signature', 'address', 'node', 'commitment', 'outcome', 'program', 'before', 'skip', 'votes'];
/** The part that is about one page, and ends with it. */
const PASSING = ['searchProblem', 'order', 'copied', 'followsTransfer', 'showsAllEvents', 'flamePath'];

/** `at` is the moment that is shown; without it, the newest. */
const ui = { view: 'time', plays: true, page: 0, link: [0, 1], oneWay: false, protocol: '', failures: 'all' };
const root = document.getElementById('page');
const packed = document.getElementById('recording').textContent;
const source = packed ? await Recording.unpack(packed) : new Server(redraw);
let past = new Past();
let isDue = false;
let revealedTab;
/** The moment of the last frame. */
let shownAt;

const within = (at) => Math.min(past.last, Math.max(past.first, at));

/** Pauses at a moment. Without one, follows the present. */
function go(at) {
  const target = at === undefined ? undefined : within(at);
  if (target !== ui.at && target !== shownAt) forgetSlot(ui);
  set({ at: target, plays: target === undefined, hint: undefined, order: undefined });
}

function set(changes) {
  Object.assign(ui, changes);
  const linked = LINKED.filter((name) => ui[name] && !(name === 'at' && ui.plays));
  redraw();
  try {
    // A paused feed belongs to its entry in the browser's history, so that the back button returns to it.
    history.replaceState({ heldFeed: ui.heldFeed }, '', `#${new URLSearchParams(linked.map((name) => [name, ui[name]]))}`);
  } catch {
    // Some browsers refuse that while the slider is dragged.
  }
}

/** Follows a link. Its token leaves the address, so that links to moments can be passed on. */
function readAddress() {
  const named = Object.fromEntries(new URLSearchParams(location.hash.slice(1)));
  // Other tabs need it too. It is valid only for this run, and only pages from this port can read it.
  if (named.token) localStorage.setItem('token', named.token);
  const at = Number(named.at) || (source.isLive ? undefined : past.last);
  const view = VIEWS.has(named.view) || EXPLORER_PAGES.has(named.view) ? named.view : 'time';
  if (view !== ui.view || ['signature', 'address'].some((name) => named[name] !== ui[name])) scrollTo(0, 0);
  for (const name of PASSING) ui[name] = undefined;
  set({ ...Object.fromEntries(LINKED.map((name) => [name, named[name]])), view, at, plays: !at, heldFeed: history.state?.heldFeed });
}

/** Goes to another page, so that the browser's back button returns to this one. */
function openPlace(place) {
  history.pushState(null, '', hrefOf(place));
  readAddress();
}

/** The browser's history lists pages by their titles. */
function nameWindow() {
  const page = [root.querySelector('.title h2, .view h2')?.textContent, (ui.signature ?? ui.address)?.slice(0, 8)].filter(Boolean);
  const title = page.length ? `${page.join(' ')} · Sundog` : 'Sundog';
  if (document.title !== title) document.title = title;
}

/** On a phone, the tabs scroll sideways. */
function revealTab(width) {
  const tab = root.querySelector('nav [aria-current=true]');
  if (!tab || revealedTab === `${ui.view} ${width}`) return;
  revealedTab = `${ui.view} ${width}`;
  tab.parentElement.scrollLeft = tab.offsetLeft + tab.offsetWidth - width;
}

/** A past moment shows the server's diagnosis of it, so that every tab, link and saved file has the same. */
function recallDiagnoses() {
  const diagnoses = source.ask('diagnoses', shownAt > past.diagnosedUntil - LATE_NOTES_MS)?.[0]?.facts;
  if (diagnoses) past.takeDiagnoses(diagnoses);
}

function redraw() {
  if (isDue) return;
  isDue = true;
  requestAnimationFrame(() => {
    isDue = false;
    shownAt = within(ui.at ?? Infinity);
    if (source.isLive && ui.at !== undefined) recallDiagnoses();
    const moment = new Moment(past, shownAt);
    // The padding of the page and of a card, and its border.
    const width = root.clientWidth - 50;
    // A recording stays at its moment. A live explorer always shows the present.
    prepareLinks({ node: ui.node, commitment: ui.commitment, at: source.isLive ? undefined : ui.at }, past.nodes);
    patch(root, frame({ past, moment, source, width, ui, set, go, open: openPlace }));
    nameWindow();
    revealTab(width);
  });
}

function play() {
  if (!ui.plays || ui.at === undefined) return;
  ui.at += TICK_MS;
  if (ui.at < past.last) redraw();
  else if (source.isLive) set({ at: undefined });
  else go(past.last);
}

async function follow(next) {
  let batch;
  try {
    batch = await source.notes(next);
    if (batch.about.began !== past.about.began) {
      past = new Past();
      source.startOver();
    }
    past.take(batch);
    setNumbering(batch.numbering);
    if (!batch.more) past.diagnoses.add({ at: past.last, ...(await source.diagnosis()) });
    past.forget(past.last - KEPT_MS);
    if (ui.trouble) Object.assign(ui, { trouble: undefined, order: undefined });
  } catch {
    ui.trouble = 'The cluster is not responding. The dashboard shows the last known state and keeps retrying.';
  }
  if (!batch?.more) redraw();
  setTimeout(() => follow(batch?.next ?? next), batch ? (batch.more ? 0 : TICK_MS) : 10 * TICK_MS);
}

setNumbering(source.numbering);
if (source.isLive) {
  follow(0);
} else {
  past.take(source.batch);
  past.takeDiagnoses(source.diagnoses);
}
readAddress();
addEventListener('hashchange', readAddress);
new ResizeObserver(redraw).observe(root);
setInterval(play, TICK_MS);
