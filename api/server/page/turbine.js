// Turbine: how the shreds of one slot reached each node.

const WAYS = {
  own: { colour: 'grey', shape: '', words: 'made' },
  turbine: { colour: 'good', shape: '', words: 'by Turbine' },
  recovered: { colour: 'good', shape: 'soft', words: 'recovered' },
  repair: { colour: 'warn', shape: '', words: 'repaired' },
  synced: { colour: 'warn', shape: 'soft', words: 'by bulk sync' },
  stored: { colour: 'grey', shape: 'soft', words: 'from disk' },
  padding: { colour: 'grey', shape: 'pale', words: 'padding' },
};
const ROUTES_MAX = 40;
const spreads = new WeakMap();

const shredName = ({ kind, index }) => `${kind} ${index}`;
/**
 * Only data shreds can be compared between nodes. Until a slot is rooted, a node's record ends at its last data shred,
 * so it lacks some coding shreds: on the leader, all those of the last FEC set.
 */
const dataOf = (arrivals) => arrivals.filter(({ kind }) => kind === 'data');

/** What all nodes say of a slot, on one clock, and for each shred who got it from whom. */
function spreadOf(past, answers) {
  if (spreads.has(answers)) return spreads.get(answers);
  const names = new Map(past.nodes.map(({ identity, name }) => [identity, name]));
  const start = Math.min(...answers.map(({ facts }) => facts.first_unix_ms));
  const nodes = answers.map(({ node: id, facts }) => {
    const [node, offset] = [past.node(id), facts.first_unix_ms - start];
    const arrivals = facts.arrivals.map((arrival) =>
      ({ ...arrival, to: node.name, from: names.get(arrival.from) ?? arrival.from, ms: offset + arrival.at_ms }));
    return { ...facts, node, arrivals, whole: facts.complete_ms === null ? undefined : offset + facts.complete_ms };
  });
  const shreds = Map.groupBy(nodes.flatMap(({ arrivals }) => arrivals), shredName);
  const route = (hops) => hops.filter(({ how }) => how === 'turbine').sort((a, b) => a.layer - b.layer)
    .map(({ from, to }) => `${from} → ${to}`).join(', ');
  const dataShreds = [...shreds].filter(([, hops]) => dataOf(hops).length);
  const routes = [...Map.groupBy(dataShreds, ([, hops]) => route(hops))].filter(([words]) => words);
  routes.sort(([, some], [, others]) => others.length - some.length);
  return spreads.set(answers, { nodes, shreds, routes, leader: names.get(nodes[0].leader) ?? 'the leader' }).get(answers);
}

function sharePicture(rows, width) {
  const data = rows.map(({ arrivals }) => dataOf(arrivals));
  const most = Math.max(1, ...data.map(({ length }) => length));
  const end = 1.15 * Math.max(10, ...data.map((arrivals) => arrivals.at(-1)?.ms ?? 0));
  const x = (ms) => MARGIN + (ms * (width - MARGIN)) / end;
  const layers = (arrivals, floor) => Object.entries(WAYS).map(([how, { colour, shape }], place) => {
    if (!arrivals.some((arrival) => arrival.how === how)) return undefined;
    const below = arrivals.filter((arrival) => Object.keys(WAYS).indexOf(arrival.how) <= place);
    const steps = [...new Map(below.map(({ ms }, count) => [ms, count + 1]))];
    const path = steps.map(([ms, count]) => `H${x(ms)}V${floor - (56 * count) / most}`).join('');
    return h('path', { d: `M${MARGIN},${floor}${path}H${width}V${floor}Z`, class: `${colour} ${shape}` });
  }).reverse();
  const row = ({ node }, place) => {
    const floor = 66 * (place + 1);
    return h('g', {},
      label(0, floor - 28, node.name, node.colour), box([MARGIN, floor - 56], width, 56, 'faint grey'), layers(data[place], floor));
  };
  const tick = (part) => label(x((end * part) / 4), 66 * rows.length + 12, `${figure(Math.round((end * part) / 4))} ms`, 'grey');
  return picture('The share of the block that each node had over time', width, 66 * rows.length + 24, rows.map(row), range(4).map(tick));
}

/** The way of one shred: each node stands below the one that sent it. */
function treePicture(leader, hops, width) {
  const from = new Map(hops.map((hop) => [hop.to, hop.from]));
  const depth = (name, most = 5) => (name === leader ? 0 : most && from.get(name) ? 1 + depth(from.get(name), most - 1) : 1);
  const names = [...new Set([leader, ...hops.flatMap((hop) => [hop.to, hop.from ?? leader])])];
  const layers = Map.groupBy(names, (name) => depth(name));
  const place = (name) => {
    const layer = layers.get(depth(name));
    return [(width * (layer.indexOf(name) + 0.5)) / layer.length, 22 + 78 * depth(name)];
  };
  const node = (name) => {
    const [[x, y], hop] = [place(name), hops.find(({ to }) => to === name)];
    const room = Math.min(150, width / layers.get(depth(name)).length - 4);
    const words = hop && (room > 120 ? `${WAYS[hop.how].words}, ${figure(hop.ms)} ms` : room > 44 && `${hop.ms} ms`);
    return h('g', { class: WAYS[hop?.how ?? 'own'].colour }, box([x - room / 2, y - 20], room, 40, 'hollow'),
      label(x, y - 7, room > 56 ? name : name.replace('node-', ''), 'middle'), label(x, y + 9, words, 'middle small'));
  };
  const edges = hops.filter((hop) => hop.from).map((hop) => line([place(hop.from), place(hop.to)], `line ${WAYS[hop.how].colour}`));
  return picture('The path of this shred', width, 46 + 78 * Math.max(...layers.keys()), edges, names.map(node));
}

function turbineTables({ routes }, rows, hops, set) {
  const arrivalRow = ({ node, arrivals, whole, left_out: more }) => {
    const data = dataOf(arrivals);
    const ways = Map.groupBy(data, ({ how, from }) => WAYS[how].words + (from ? ` from ${from}` : ''));
    const words = [...ways].map(([way, { length }]) => `${length} ${way}`).join('; ');
    const count = more ? `at least ${data.length}` : data.length;
    return [nodeName(node), arrivals[0]?.ms, data[(data.length - 1) >> 1]?.ms, whole ?? 'never', count, words];
  };
  const routeRow = ([words, shreds]) => [shreds.length, words, button(shreds[0][0], () => set({ shred: shreds[0][0] }), { class: 'link' })];
  return [
    table('Arrivals, in ms', ['node', 'first', 'half', 'complete', 'data shreds', 'source'], rows.map(arrivalRow)),
    table('The most common paths', ['data shreds', 'hops', 'example'], routes.slice(0, ROUTES_MAX).map(routeRow)),
    table('This shred', ['node', 'how', 'from', 'ms'], hops.map(({ to, how, from, ms }) => [to, WAYS[how].words, from, ms])),
  ];
}

/** When a node began to repair the block that is shown, and when it had all of it. */
function shredEvents(slot, { node, arrivals, first_unix_ms: first, complete_ms: complete }) {
  const repaired = arrivals.filter(({ how }) => how === 'repair');
  const verb = arrivals[0]?.how === 'own' ? 'broadcast the last shred of' : 'had every data shred of';
  return [
    repaired.length > 0 && nodeEvent(first + repaired[0].at_ms, `${node.name} repaired ${counted(repaired.length, 'shred')} of slot ${slot}`),
    complete !== null && nodeEvent(first + complete, `${node.name} ${verb} slot ${slot}`),
  ].filter(Boolean);
}

function turbineRemark({ nodes }) {
  const padding = Math.max(...nodes.map((node) => node.padding_shreds));
  return remark([
    nodes.every(({ direct }) => direct)
      ? 'On an instant chain, the leader sends every shred straight to every node, so there is no tree.'
      : 'Each shred travels down its own tree, and any 32 of an FEC set’s 64 shreds recover the rest. This tab counts only data shreds.',
    padding > 0 && ` This block is padded with ${counted(padding, 'empty data shred')}; rebuilding those is no sign of loss.`,
  ]);
}

function turbineView(context) {
  const { past, moment, source, nodes, width, ui, set } = context;
  const show = (slot) => chooseSlot(context, slot);
  const newest = moment.tree.findLast(({ slot }) => slot < moment.confirmed)?.slot;
  const slot = shownSlot(context, newest) ?? '';
  const head = question('Slot', slot, show, button('Newest', () => show(rpcSlot(newest) ?? '')));
  const say = (words) => ({ main: [head, h('p', {}, withCommands(words))] });
  if (!slot) return say('No block has been confirmed up to this moment.');
  if (!/^\d{1,15}$/.test(slot)) return say('The slot must be a whole number, such as 40.');
  const isSpreading = nodes.some((node) => !moment.halted(node) && rpcSlot(node.state.last(past.last - 2 * FRESH_MS)?.tip) < Number(slot));
  const answers = source.ask(`shreds/${Number(slot)}`, isSpreading);
  if (!answers) return say('Querying the nodes…');
  if (!answers.length) {
    return say(source.isLive ? `No running node has shreds for slot ${slot}. It was skipped, is in the future, or was purged.`
      : `This file has no shreds for slot ${slot}. ${source.whyMissing('The slot was skipped, or is too old.')}`);
  }
  const spread = spreadOf(past, answers);
  const [rows, all] = [spread.nodes.filter(({ node }) => nodes.includes(node)), [...spread.shreds.keys()]];
  const shred = spread.shreds.has(ui.shred) ? ui.shred : all[0];
  const hops = spread.shreds.get(shred) ?? [];
  const step = (words, by) => button(words, () => set({ shred: all.at((all.indexOf(shred) + by) % all.length) }));
  const key = legend(...Object.values(WAYS).map(({ colour, shape, words }) => [boxKey(`${colour} ${shape}`), words]));
  const half = tileWidth(width, 420, 2);
  const tiles = h('div', { class: 'tiles' },
    h('section', {}, h('h3', {}, `The block of ${spread.leader}: data shreds over time`), sharePicture(rows, half)),
    h('section', {},
      h('div', { class: 'row' }, h('h3', { class: 'wide' }, `The path of ${shred?.replace(' ', ' shred ')}`), step('Previous', -1), step('Next', 1)),
      treePicture(spread.leader, hops, half)));
  return { main: [head, laterBlockRemark(context, slot), turbineRemark(spread), key, tiles], tables: turbineTables(spread, rows, hops, set), events: rows.flatMap((row) => shredEvents(slot, row)) };
}
