// Time: slots with their leaders, blocks as branches, the waves of confirmation, and each validator's votes.

const COLUMN = 28;
const MARGIN = 68;
const LANE = 32;
const FATES = {
  open: { kind: 'hollow', mark: '' },
  confirmed: { kind: 'blue', mark: '✓' },
  finalized: { kind: 'green', mark: 'F' },
  abandoned: { kind: 'hollow red', mark: '×' },
};

const forkName = (lane) => String.fromCharCode(65 + (lane % 26));

function timeView({ moment, nodes, width }) {
  const columns = Math.max(4, Math.floor((width - MARGIN) / COLUMN));
  const first = Math.max(0, moment.clock + Math.ceil(columns / 8) - columns + 1);
  const slots = range(columns, first);
  const x = (slot) => MARGIN + (Math.max(slot - first, -0.5) + 0.5) * COLUMN;
  const lanes = layLanes(moment, first);
  const top = 62 + lanes * LANE;
  const height = top + 54 + nodes.length * 24;
  const drawn = picture('Slots, forks and votes. The tables below show the same data.', width, height,
    box([x(moment.clock) - COLUMN / 2, 0], COLUMN, height, 'faint'),
    h('g', {}, leaderBand(moment, slots, x)),
    h('g', {}, range(lanes).map((lane) => label(0, laneY(lane), `fork ${forkName(lane)}`, 'grey'))),
    h('g', {}, branches(moment, slots, x)),
    h('g', {}, ['confirmed', 'finalized'].map((fate, row) => wave(fate, moment[fate], x, top + 10 + row * 20))),
    nodes.map((node, row) => h('g', { class: node.colour }, voteRow(moment, node, x, top + 62 + row * 24))));
  return {
    main: [
      guide('A leader produces blocks for four consecutive slots. Validators vote for blocks; the letter in a vote is its',
        'fork. A block is open (hollow) until two thirds of the stake vote for it. Then it is confirmed (blue ✓), and 31',
        'votes later finalized (green F). A block on a fork that lost is abandoned (red ×). A dash is a skipped slot.'),
      drawn,
    ],
    tables: [validatorTable(moment, nodes), slotTable(moment, slots)],
  };
}

const laneY = (lane) => 74 + lane * LANE;

/** Gives each block that is shown a lane: that of its parent if it is the heaviest child. Returns how many there are. */
function layLanes({ tree }, first) {
  const starts = tree.filter((block) => block.below?.heir !== block && block.end >= first);
  const lanes = [[], []];
  for (const start of starts.sort((a, b) => b.share - a.share || a.slot - b.slot)) {
    const isFree = (taken) => taken.every((other) => other.end <= start.parent[0] || start.end <= other.parent[0]);
    if (!lanes.some(isFree)) lanes.push([]);
    const lane = lanes.findIndex(isFree);
    lanes[lane].push(start);
    for (let block = start; block; block = block.heir) block.lane = lane;
  }
  return lanes.length;
}

function leaderBand(moment, slots, x) {
  const turn = (slot) => {
    const [leader, length] = [moment.leader(slot), Math.min(4 - (slot % 4), slots.at(-1) - slot + 1)];
    const left = x(slot) - COLUMN / 2;
    return leader && h('g', { class: leader.colour },
      box([left + 1, 24], length * COLUMN - 2, 24),
      label(left + (length * COLUMN) / 2, 36, length > 2 ? leader.name : leader.short, 'inverse middle'));
  };
  const every = slots.at(-1) < 1000 ? 1 : 4;
  return [
    label(0, 11, 'slot', 'grey'),
    label(0, 36, 'leader', 'grey'),
    slots.filter((slot) => slot % every === 0).map((slot) => label(x(slot), 11, slot, 'grey middle small')),
    slots.filter((slot, index) => index === 0 || slot % 4 === 0).map(turn),
  ];
}

const isSkipped = (moment, slot) => moment.tree[0]?.slot < slot && slot < moment.tip && !moment.versions(slot).length;

function branches(moment, slots, x) {
  const blocks = slots.flatMap((slot) => moment.versions(slot));
  const edge = ({ slot, parent, lane, below, fate }) => {
    const [from, y] = [x(parent[0]), laneY(lane)];
    const bend = parent[0] < slots[0] ? y : laneY(below?.lane ?? lane);
    return line([[from, bend], [from + COLUMN / 2, y], [x(slot), y]], fate === 'abandoned' ? 'line red dotted' : 'line grey');
  };
  const mark = ({ slot, lane, fate, share, transactions }) => h('g', {},
    h('title', {}, `slot ${slot}: ${fate}, ${transactions} transactions, ${figure(share)} % of the stake behind it`),
    box([x(slot) - 9, laneY(lane) - 9], 18, 18, FATES[fate].kind),
    label(x(slot), laneY(lane), FATES[fate].mark, fate === 'abandoned' ? 'middle red' : 'middle inverse'));
  const skipped = slots.filter((slot) => isSkipped(moment, slot)).map((slot) => box([x(slot) - 6, 54], 12, 3, 'red'));
  return [blocks.map(edge), blocks.map(mark), skipped, brokenMark(moment, x)].map((parts) => h('g', {}, parts));
}

function brokenMark({ past, at, clock }, x) {
  const right = x(clock) + COLUMN / 2;
  const words = label(right - 4, 56, 'invariant violated', 'red end');
  return past.broken?.at <= at && [line([[right, 0], [right, 1000]], 'line red'), words];
}

function wave(fate, slot, x, y) {
  const end = x(slot) > MARGIN ? x(slot) + COLUMN / 2 : MARGIN;
  return h('g', { class: FATES[fate].kind },
    label(0, y, fate), box([MARGIN, y - 3], end - MARGIN, 6), label(end + 5, y, end > MARGIN ? slot : `← ${slot}`));
}

function voteRow(moment, node, x, y) {
  const arrived = new Map(node.arrival.latest(moment.at, 80).map(({ block, at }) => [block[0], at]));
  const dot = ({ block: key }) => {
    const block = moment.block(key);
    const late = arrived.has(key[0]) && block ? `, seen ${Math.max(0, arrived.get(key[0]) - block.at)} ms after the block` : '';
    return h('g', {},
      h('title', {}, `${node.name} voted for ${key[0]}${late}`),
      h('circle', { cx: x(key[0]), cy: y, r: 8, class: block?.lane ? 'hollow' : '' }),
      label(x(key[0]), y, block ? forkName(block.lane) : '?', `middle small ${block?.lane ? '' : 'inverse'}`));
  };
  const votes = votesOf(node).latest(moment.at, 60).filter(({ block }) => x(block[0]) > MARGIN);
  return [label(0, y, node.name), line([[MARGIN, y], [x(moment.clock), y]], 'grid'), votes.map(dot)];
}

function validatorTable(moment, nodes) {
  const row = (node) => {
    const [state, vote, arrival] = [node.state, votesOf(node), node.arrival].map((series) => series.last(moment.at));
    const block = arrival && moment.block(arrival.block);
    const late = block && `${figure(Math.max(0, arrival.at - block.at))} ms`;
    const colour = h('span', { class: node.colour }, node.colour);
    return [node.name, moment.condition(node), `${figure(node.share)} %`, state?.tip, vote?.block[0], late, vote?.root, colour];
  };
  const heads = ['validator', 'state', 'stake', 'slot', 'last vote', 'vote latency', 'root', 'color'];
  return table('Validators', heads, nodes.map(row));
}

function slotTable(moment, slots) {
  const voters = Map.groupBy(moment.past.nodes.flatMap((node) => votesOf(node).latest(moment.at, slots.length)),
    ({ block }) => moment.block(block));
  const rows = slots.filter((slot) => slot <= moment.clock || slot % 4 === 0).reverse().flatMap((slot) => {
    const leader = moment.leader(slot)?.name;
    const row = (block) => {
      const names = [...new Set(voters.get(block)?.map(({ voter }) => moment.past.node(voter).short))];
      const votes = names.length > 8 ? `${names.length} validators` : names.join(', ');
      return [slot, leader, block.fate, forkName(block.lane), block.parent[0], votes, figure(block.transactions)];
    };
    const empty = isSkipped(moment, slot) ? 'skipped' : slot > moment.clock ? 'upcoming' : 'no block';
    return moment.versions(slot).length ? moment.versions(slot).map(row) : [[slot, leader, empty, '', '', '', '']];
  });
  return table('Slots', ['slot', 'leader', 'block', 'fork', 'parent', 'voters', 'transactions'], rows);
}
