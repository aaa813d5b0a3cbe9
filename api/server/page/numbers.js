// Metrics: the last two minutes, a line for each node.

const CHART_MS = 120_000;
/** A line has a gap where a node told nothing for this long. */
const GAP_MS = 5000;
const DASHES = ['solid', 'dashed', 'dotted'];
const CHARTS = [
  ['Transactions per second, including votes', 'TPS', 'pace', (pace) => pace.tps + (pace.tps_hundredths ?? 0) / 100],
  ['Time from slot start to confirmation, ms', 'latency ms', 'pace', (pace) => pace.latency_ms],
  ['Skipped slots, %', 'skipped %', 'pace', (pace) => (pace.is_stalled ? null : pace.skipped_percent)],
  ['CPU, % of a core', 'CPU %', 'usage', (usage) => usage.cpu_percent],
  ['Memory, MiB', 'memory MiB', 'usage', (usage) => usage.memory_bytes / 2 ** 20],
  ['Disk, MiB', 'disk MiB', 'usage', (usage) => usage.disk_bytes / 2 ** 20],
];

const dashOf = ({ place }) => DASHES[(place + Math.floor(place / COLOURS.length)) % DASHES.length];

function samplesOf({ at }, node, [, , kind, read]) {
  return node[kind].between(at - CHART_MS, at).map((item) => [item.at, read(item)]);
}

function chart({ past, moment, nodes, width: room }, measure) {
  // Alpenglow's votes are not transactions.
  const [title, width] = [past.isAlpenglow ? measure[0].replace(', including votes', '') : measure[0], tileWidth(room, 330, 3)];
  const lines = nodes.map((node) => samplesOf(moment, node, measure).filter(([, value]) => value !== null));
  const highest = Math.max(1, ...lines.flat().map(([, value]) => value));
  const top = [1, 2, 4, 6, 10].map((step) => step * 10 ** Math.floor(Math.log10(highest))).find((round) => round >= highest);
  const span = Math.max(10_000, Math.min(CHART_MS, moment.at - past.first));
  const [x, y] = [(at) => width - ((width - 50) * Math.min(span, moment.at - at)) / span, (value) => 130 - (120 * value) / top];
  const path = (samples, place) => {
    const point = ([at, value], index) => `${at - samples[index - 1]?.[0] < GAP_MS ? 'L' : 'M'}${x(at)},${y(value)}`;
    return h('path', { d: samples.map(point).join(''), class: `line ${nodes[place].colour} ${dashOf(nodes[place])}` });
  };
  const level = (value) => [line([[50, y(value)], [width, y(value)]], 'grid'), label(44, y(value), figure(value), 'grey end')];
  return lines.some(({ length }) => length) && h('section', {}, h('h3', {}, title), picture(title, width, 154,
    [0, top / 2, top].map(level),
    label(50, 144, `${Math.round(span / 1000)} s before`, 'grey'),
    label(width, 144, 'this moment', 'grey end'),
    lines.map(path)));
}

function numbersView(context) {
  const { moment, nodes } = context;
  const cell = (samples) => {
    if (!samples.length) return undefined;
    const [at, last] = samples.at(-1);
    const peak = Math.max(...samples.map(([, value]) => value ?? 0));
    return `${moment.at - at < GAP_MS && last !== null ? figure(last) : '–'} (${figure(peak)})`;
  };
  const row = (node) => [nodeName(node), ...CHARTS.map((measure) => cell(samplesOf(moment, node, measure)))];
  const key = (node) => [lineKey(`${node.colour} ${dashOf(node)}`), node.name];
  return {
    main: [legend(...nodes.map(key)), h('div', { class: 'tiles' }, CHARTS.map((measure) => chart(context, measure)))],
    tables: table('Current (and peak)', ['node', ...CHARTS.map(([, head]) => head)], nodes.map(row)),
  };
}
