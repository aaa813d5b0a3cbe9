// What surrounds every view: the summary, the controls of time, and the events.

const VIEWS = new Map([
  ['time', ['Time', timeView]],
  ['towers', ['Towers', towersView]],
  ['turbine', ['Turbine', turbineView]],
  ['gossip', ['Gossip', gossipView]],
  ['network', ['Network', networkView]],
  ['transaction', ['Transaction', transactionView]],
  ['numbers', ['Numbers', numbersView]],
]);
/** Nodes that are shown at a time. More could not be told apart. */
const NODES_SHOWN = 8;
const EVENTS_SHOWN = 50;

function timeWords({ about }, at) {
  const tenths = Math.max(0, Math.floor((at - about.began) / 100));
  return `${Math.floor(tenths / 600)}:${((tenths % 600) / 10).toFixed(1).padStart(4, '0')}`;
}

function summary({ past, moment }) {
  const cluster = past.diagnoses.last(moment.at)?.state;
  const facts = { cluster, slot: moment.clock, leader: moment.leader(moment.clock)?.name, confirmed: moment.confirmed, finalized: moment.finalized };
  return h('header', {},
    h('div', {}, h('h1', {}, 'Sundog'), h('span', { class: 'grey' }, past.about.title)),
    h('dl', {}, Object.entries(facts).map(([name, value]) => h('div', {}, h('dt', {}, name), h('dd', { id: name }, value ?? '–')))));
}

/** The server's diagnosis (src/diagnosis). It stands below the controls, so that they do not move when it changes. */
function diagnosisCard({ past, moment }) {
  const { state = 'healthy', since_slot: since, causes, fix } = past.diagnoses.last(moment.at) ?? {};
  return state !== 'healthy' && h('section', { id: 'diagnosis', class: state === 'halted' ? 'card alarm' : 'card' },
    h('h2', {}, `The cluster has been ${state} since slot ${since}`),
    causes.slice(0, NODES_SHOWN).map(({ cause, text }) => h('p', {}, h('b', {}, `${cause.replaceAll('_', ' ')}: `), text)),
    fix.length > 0 && h('p', {}, 'Fix: ', h('code', {}, fix.join(' && '))),
    !fix.length && state === 'halted' && guide('It may still recover by itself.'));
}

function timeControls({ past, moment, source, ui, set, go }) {
  const back = (series) => () => go(series.last(moment.at - 1)?.at ?? past.first);
  const on = (series) => () => go(series.items[series.count(moment.at)]?.at ?? past.last);
  const play = () => set({ plays: true, at: !source.isLive && moment.at >= past.last ? past.first : moment.at });
  const share = () => {
    go(moment.at);
    const copied = navigator.clipboard?.writeText(location.href) ?? Promise.reject();
    copied.then(() => 'Link copied.', () => 'The link is in the address bar.').then((hint) => set({ hint }));
  };
  const slider = {
    type: 'range', min: 0, max: Math.ceil((past.last - past.first) / 200), value: Math.ceil((moment.at - past.first) / 200),
    'aria-label': 'Moment', 'aria-valuetext': ui.plays ? 'playing' : `slot ${moment.clock}`,
    oninput: ({ target }) => go(past.first + 200 * target.value),
  };
  return h('div', { class: 'row', role: 'group', 'aria-label': 'Move in time' },
    ui.plays ? button('Pause', () => go(moment.at)) : button('Play', play),
    button('‹ event', back(past.events), { 'aria-label': 'Previous event' }),
    button('‹ block', back(past.blocks), { 'aria-label': 'Previous block' }),
    button('block ›', on(past.blocks), { 'aria-label': 'Next block' }),
    button('event ›', on(past.events), { 'aria-label': 'Next event' }),
    h('input', slider),
    h('time', {}, timeWords(past, moment.at)),
    source.isLive && button('Live', () => set({ at: undefined, plays: true }), { 'aria-pressed': String(ui.at === undefined) }),
    button('Copy link', share),
    h('span', { role: 'status' }, !ui.plays && ui.hint));
}

function pager({ past: { nodes }, ui, set }) {
  const pages = Math.ceil(nodes.length / NODES_SHOWN);
  const turn = (words, by) => button(words, () => set({ page: (ui.page + by + pages) % pages }));
  return pages > 1 && h('div', { class: 'row' },
    turn('Previous nodes', -1), turn('Next nodes', 1), `${nodes.length} nodes: page ${ui.page + 1} of ${pages}`);
}

function eventList({ past, moment, go }) {
  const events = past.events.latest(moment.at, EVENTS_SHOWN).reverse();
  const item = (event) =>
    h('li', { class: event === past.broken && 'red' }, button(timeWords(past, event.at), () => go(event.at)), event.words);
  return h('section', { class: 'card', 'aria-label': 'Events' },
    h('h2', {}, 'Events'),
    h('p', { class: 'unseen', 'aria-live': 'polite' }, events[0]?.words),
    events.length ? h('ol', { class: 'scrolls' }, events.map(item)) : guide('Nothing unusual so far.'));
}

function frame(context) {
  const { past, ui, set, go } = context;
  const alarm = (...parts) => h('div', { class: 'card alarm', role: 'alert' }, parts);
  const alarms = h('div', {},
    ui.trouble && alarm(ui.trouble),
    past.broken && alarm(h('p', {}, past.broken.words), button('Go to that moment', () => go(past.broken.at))));
  if (past.first > past.last) return [summary(context), alarms, h('main', {}, guide('Waiting for the first slot…'))];
  const nodes = past.nodes.slice(ui.page * NODES_SHOWN, (ui.page + 1) * NODES_SHOWN);
  const [title, view] = VIEWS.get(ui.view);
  const { main, tables } = view({ ...context, nodes });
  const tab = ([name, [words]]) => button(words, () => set({ view: name }), { 'aria-current': String(name === ui.view) });
  return [summary(context), alarms, h('main', {},
    timeControls(context),
    h('nav', { 'aria-label': 'Views' }, [...VIEWS].map(tab)),
    h('section', { class: 'card' }, h('h2', { class: 'unseen' }, title), main),
    h('div', {}, pager(context)),
    h('div', { class: tables && 'columns' }, tables && h('div', { class: 'card' }, tables), h('div', {}, h('div', {}, diagnosisCard(context)), eventList(context))))];
}
