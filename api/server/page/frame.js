// What surrounds every view: the summary, the tabs and the controls of time.

/** The tabs. Their keys are in links, so they stay when a name changes. */
const VIEWS = new Map([
  ['time', ['Forks', timeView]],
  ['transaction', ['Transactions']],
  ['gulfstream', ['Gulf Stream', gulfStreamView]],
  ['poh', ['PoH', pohView]],
  ['turbine', ['Turbine', turbineView]],
  ['gossip', ['Gossip', gossipView]],
  ['towers', ['Towers', towersView]],
  ['network', ['Faults', networkView]],
  ['numbers', ['Metrics', numbersView]],
  ['features', ['Features']],
]);
const EXPLORER_PAGES = new Map([['transaction', transactionPage], ['block', blockPage], ['account', accountPage], ['features', featuresPage]]);
/** Alpenglow has no towers, so its certificates take their place. */
const ALPENGLOW_VIEWS = new Map(VIEWS).set('towers', ['Certificates', certificatesView]);
/** Nodes that are shown at a time. More could not be told apart. */
const NODES_SHOWN = 8;
/** Faults beyond these are shown on request. */
const FAULTS_SHOWN = 4;
const CONDITION_COLOURS = { healthy: 'good', degraded: 'warn', halted: 'bad' };

function summary(context) {
  const { past, moment } = context;
  const [slot, confirmed, finalized] = [moment.clock, moment.confirmed, moment.finalized].map(rpcSlot);
  // While a cheatcode has paused the clock, RPC's slot stands still although blocks go on.
  const clock = moment.pausedAt === undefined ? slot : [moment.pausedAt, ' ', badge('clock paused', 'warn')];
  const facts = { slot: clock, leader: moment.leader(moment.clock)?.name, confirmed: slotLink(confirmed), finalized: slotLink(finalized) };
  return h('header', {},
    h('div', { class: 'brand' }, h('h1', {}, 'Sundog'), h('span', { class: 'grey' }, past.about.title, past.protocol && ` · ${past.protocol}`)),
    searchBox(context),
    h('dl', {}, Object.entries(facts).map(([name, value]) => h('div', {}, h('dt', {}, name), h('dd', { id: name }, value ?? '–')))));
}

/** The server's diagnosis (validator/reports/src/telemetry/diagnosis). A live dashboard has none while it is cut off. */
function diagnosisAt({ past, moment, ui }) {
  const isStale = ui.trouble && moment.isLatest;
  return (!isStale && past.diagnoses.last(moment.at)) || { causes: [], fix: [] };
}

/** The diagnosis and the active faults. Folded, it has two lines, so that the view stays put while causes come and go. */
function statusBanner(context) {
  const { past, moment, source, ui, set } = context;
  const { state, since_slot: since, causes, fix, fix_if_gone: fixIfGone, starting } = diagnosisAt(context);
  const faults = moment.faults();
  // An injected fault already has its badge, unless there is nothing else to say.
  const ranked = causes.toSorted((a, b) => (a.cause === 'injected_fault') - (b.cause === 'injected_fault'));
  const lines = ranked.map(({ cause, text }) => [h('b', {}, `${cause.replaceAll('_', ' ')}: `), withCommands(text)]);
  if (state === 'halted' && !fix.length) lines.push('It may still recover by itself.');
  if (fixIfGone) lines.push(withCommands(`If that stake is gone for good, run \`${fixIfGone}\`.`));
  if (!lines.length) lines.push(state ? 'Blocks are being confirmed.' : 'There is no diagnosis for this moment.');
  const hidden = lines.length - 1 + Math.max(0, faults.length - FAULTS_SHOWN);
  const isOpen = Boolean(ui.isStatusOpen);
  const more = { class: 'link', 'aria-expanded': String(isOpen) };
  const toggle = hidden > 0 && button(isOpen ? 'less' : `${hidden} more`, () => set({ isStatusOpen: !isOpen }), more);
  const noFaults = source.isLive && !past.about.acts ? 'injected faults are not visible from one node' : 'no active faults';
  const headline = starting ? 'starting' : `${state ?? 'state unknown'}${Number.isInteger(since) ? ` since slot ${since}` : ''}`;
  const colour = (!starting && CONDITION_COLOURS[state]) || 'grey';
  return h('section', { id: 'diagnosis', class: `banner ${colour}`, 'aria-label': 'Diagnosis' },
    h('div', { class: 'row' },
      h('h2', {}, `Cluster ${headline}`),
      faults.slice(0, isOpen ? Infinity : FAULTS_SHOWN).map((fault) => badge(fault, 'fault warn')),
      !faults.length && h('span', { class: 'grey' }, noFaults),
      fix.length > 0 && fixControl(context, fix, ui.at === undefined)),
    h('p', {}, lines[0], ' ', toggle),
    isOpen && lines.slice(1).map((words) => h('p', {}, words)));
}

function timeControls({ past, moment, source, ui, set, go }, events) {
  const back = (items) => () => go(items.findLast(({ at }) => at < moment.at)?.at ?? past.first);
  const on = (items) => () => go(items.find(({ at }) => at > moment.at)?.at ?? past.last);
  const play = () => set({ plays: true, at: !source.isLive && moment.isLatest ? past.first : moment.at });
  const share = () => {
    go(moment.at);
    const copied = navigator.clipboard?.writeText(location.href) ?? Promise.reject();
    copied.then(() => 'Link copied.', () => 'The link is in the address bar.').then((hint) => set({ hint }));
  };
  const slider = {
    type: 'range', min: 0, max: Math.ceil((past.last - past.first) / 200), value: Math.ceil((moment.at - past.first) / 200),
    'aria-label': 'Moment', 'aria-valuetext': ui.plays ? 'playing' : `slot ${rpcSlot(moment.clock)}`,
    oninput: ({ target }) => go(past.first + 200 * target.value),
  };
  return h('div', { class: 'row time-controls', role: 'group', 'aria-label': 'Move in time' },
    ui.plays ? button('Pause', () => go(moment.at)) : button('Play', play),
    button('‹ event', back(events), { 'aria-label': 'Previous event' }),
    button('‹ block', back(past.blocks.items), { 'aria-label': 'Previous block' }),
    button('block ›', on(past.blocks.items), { 'aria-label': 'Next block' }),
    button('event ›', on(events), { 'aria-label': 'Next event' }),
    h('input', slider),
    h('time', {}, timeWords(past, moment.at)),
    source.isLive && button('Live', () => go(undefined), { 'aria-pressed': String(ui.at === undefined) }),
    button('Copy link', share),
    h('span', { role: 'status' }, !ui.plays && ui.hint));
}

function pager({ past: { nodes }, ui, set }) {
  const pages = Math.ceil(nodes.length / NODES_SHOWN);
  const turn = (words, by) => button(words, () => set({ page: (ui.page + by + pages) % pages }));
  return pages > 1 && h('div', { class: 'row' },
    turn('Previous nodes', -1), turn('Next nodes', 1), `${nodes.length} nodes: page ${ui.page + 1} of ${pages}`);
}

/** A tab's `content`, and its `events`. */
function clusterView(context, [title, view]) {
  followTransfer(context);
  const { main, tables, events: own } = view(context);
  const events = tabEvents(context, own);
  const content = [
    h('div', {}, transferCard(context)),
    h('section', { class: 'card view' }, h('h2', { class: 'unseen' }, title), main),
    h('div', {}, pager(context)),
    h('div', { class: tables && 'columns' }, tables && h('div', { class: 'card' }, tables), eventList(context, title, events)),
  ];
  return { content, events };
}

/** What the page cannot show of the moment that the reader has asked for. */
function momentRemark({ past, moment, source, ui }) {
  if (ui.at < past.first - TICK_MS) return remark('That moment is no longer kept, or is of an earlier run. This is the oldest one.');
  const isOfMoment = !EXPLORER_PAGES.has(ui.view) || (!source.isLive && ui.view === 'transaction' && !ui.signature);
  return !isOfMoment && !moment.isLatest && remark(`This page shows ${latestWords(source)}, not the moment on the slider.`);
}

function frame(context) {
  const { past, source, ui, set, go, open } = context;
  const alarm = (...parts) => h('div', { class: 'card alarm', role: 'alert' }, parts);
  const alarms = h('div', {},
    ui.trouble && alarm(ui.trouble),
    past.broken && alarm(h('p', {}, past.broken.words), button('Go to that moment', () => go(past.broken.at))));
  if (past.first > past.last) return [summary(context), alarms, h('main', {}, remark('Waiting for the first slot…'))];
  const nodes = past.nodes.slice(ui.page * NODES_SHOWN, (ui.page + 1) * NODES_SHOWN);
  const views = past.isAlpenglow ? ALPENGLOW_VIEWS : VIEWS;
  const tab = ([name, [words]]) => {
    const show = () => {
      const { plays } = ui;
      open({ view: name, at: source.isLive && EXPLORER_PAGES.has(name) ? undefined : ui.at });
      if (plays) set({ plays });
    };
    return button(words, show, { 'aria-current': String(name === ui.view) });
  };
  const explorerPage = EXPLORER_PAGES.get(ui.view);
  const { content, events } = explorerPage
    ? { content: h('article', {}, explorerPage({ ...context, nodes }), pager(context)), events: past.events.items }
    : clusterView({ ...context, nodes }, views.get(ui.view));
  // The content has asked its questions by now.
  const silent = source.takeSilent().map(({ name, why }) => `${name} ${why}`);
  const showsPresent = explorerPage && source.isLive && ui.at === undefined;
  return [summary(context), alarms, h('main', {},
    h('nav', { 'aria-label': 'Views' }, [...views].map(tab)),
    h('div', {}, !showsPresent && timeControls(context, events)),
    statusBanner(context),
    h('div', {}, momentRemark(context), silent.length > 0 && remark(`Some details are missing: ${silent.join('; ')}.`)),
    content)];
}
