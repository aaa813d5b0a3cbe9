// Forks: slots with their leaders, blocks as branches, the waves of confirmation, and each validator's votes.

const COLUMN = 28;
const MARGIN = 68;
const LANE = 32;
/** The width of a bold letter, in pixels, rounded up. */
const LETTER = 7;
/** The columns that the weight of a fork takes up after its tip. */
const WEIGHT_COLUMNS = 2;
const FATES = {
  open: { colour: 'grey', shape: 'hollow', mark: '' },
  confirmed: { colour: 'good', shape: 'hollow soft', mark: '✓' },
  finalized: { colour: 'good', shape: '', mark: 'F' },
  abandoned: { colour: 'bad', shape: 'hollow', mark: '×' },
};

const fateName = (fate) => (fate === 'open' ? 'processed' : fate);
const forkName = (lane) => String.fromCharCode(65 + (lane % 26));

/** The first slot of the chart. It follows the clock, but in a halt it stays with the last blocks. */
function firstSlot({ past, clock, tree }, columns) {
  const following = clock + Math.ceil(columns / 8) - columns + 1;
  const staying = past.broken || !tree.length ? Infinity : tree.at(-1).slot - Math.floor(columns / 2);
  return Math.max(0, Math.min(following, staying));
}

function timeView({ moment, nodes, width, open }) {
  const columns = Math.max(4, Math.floor((width - MARGIN) / COLUMN));
  const first = firstSlot(moment, columns);
  const slots = range(columns, first);
  const x = (slot) => MARGIN + (Math.max(slot - first, -0.5) + 0.5) * COLUMN;
  const forks = forksOf(moment, first);
  const lanes = layLanes(forks, first);
  const rivals = forks.filter(({ base, tip }) => base.share > 0 || tip.fate !== 'abandoned');
  const top = 62 + lanes * LANE;
  const height = top + 54 + nodes.length * 24;
  const drawn = picture('Slots, forks and votes. The tables below show the same data.', width, height,
    box([x(moment.clock) - COLUMN / 2, 0], COLUMN, height, 'faint'),
    h('g', {}, leaderBand(moment, slots, x)),
    h('g', {}, range(lanes).map((lane) => label(0, laneY(lane), `fork ${forkName(lane)}`, 'grey'))),
    h('g', {}, branches(moment, slots, x, open)),
    h('g', {}, forks.length > 1 && rivals.map((fork) => forkWeight(fork, first, x))),
    h('g', {}, ['confirmed', 'finalized'].map((fate, row) => wave(fate, moment[fate], x, top + 10 + row * 20))),
    nodes.map((node, row) => voteRow(moment, node, { x, y: top + 62 + row * 24, width })));
  return {
    main: [timeLegend(moment.past), drawn, moment.clock > slots.at(-1) && remark(`No block has been built since slot ${rpcSlot(moment.tree.at(-1).slot)}.`)],
    tables: [validatorTable(moment, nodes), h('div', {}, rivals.length > 1 && forkTable(rivals)), slotTable(moment, slots)],
  };
}

function timeLegend({ isAlpenglow }) {
  const block = (fate, words) => [blockMark([10, 10], fate), words ?? fate];
  // Alpenglow confirms a block by finalizing it.
  const decided = isAlpenglow
    ? [block('finalized', 'finalized by a certificate')]
    : [block('confirmed', 'confirmed by ⅔ of the stake'), block('finalized')];
  const lockouts = isAlpenglow ? [] : [[blockingMark([10, 10], 9), 'vote whose lockout blocks the node']];
  return legend(
    block('open', 'processed'), ...decided, block('abandoned'),
    [box([4, 9], 12, 3, 'bad'), 'skipped'],
    [voteMark([10, 10], 'A'), isAlpenglow ? 'notarize vote on fork A' : 'vote on fork A'],
    [withheldMark([10, 10]), 'withheld vote'],
    ...lockouts);
}

function blockMark([x, y], fate) {
  const { colour, shape, mark } = FATES[fate];
  return h('g', { class: colour }, box([x - 9, y - 9], 18, 18, shape), label(x, y, mark, shape ? 'middle' : 'middle inverse'));
}

const voteMark = ([cx, cy], fork, isHollow) =>
  [h('circle', { cx, cy, r: 8, class: isHollow && 'hollow' }), label(cx, cy, fork, `middle small ${isHollow ? '' : 'inverse'}`)];
const withheldMark = ([cx, cy]) => h('g', { class: 'withheld warn' },
  h('circle', { cx, cy, r: 7, class: 'hollow dotted' }), line([[cx - 4, cy + 4], [cx + 4, cy - 4]], 'line'));
const blockingMark = ([cx, cy], r) => h('circle', { cx, cy, r, class: 'line bad' });

const laneY = (lane) => 74 + lane * LANE;

/**
 * The forks that are in view or still have stake, heaviest first. Each runs from `start` through the heaviest children to
 * `tip`. Its weight is that of `base`, its first block that no other fork shares.
 */
function forksOf({ tree }, first) {
  const fork = (start) => {
    let [base, tip] = [start, start];
    for (; tip.heir; tip = tip.heir) if (tip.children > 1) base = tip.heir;
    return { start, base, tip };
  };
  const starts = tree.filter((block) => block.below?.heir !== block && (block.end >= first || (block.below && block.share > 0)));
  return starts.sort((a, b) => b.share - a.share || a.slot - b.slot).map(fork);
}

/** Gives the blocks of each fork a lane. Returns how many lanes there are. */
function layLanes(forks, first) {
  const lanes = [[]];
  const isBefore = (one, other) => Math.max(one.end, first) + WEIGHT_COLUMNS <= other.parent[0];
  for (const { start } of forks) {
    const isFree = (taken) => taken.every((other) => isBefore(other, start) || isBefore(start, other));
    if (!lanes.some(isFree)) lanes.push([]);
    const lane = lanes.findIndex(isFree);
    lanes[lane].push(start);
    for (let block = start; block; block = block.heir) block.lane = lane;
  }
  return lanes.length;
}

function forkWeight({ base, tip }, first, x) {
  const [weight, y] = [`${figure(base.share)} %`, laneY(tip.lane)];
  return tip.slot < first
    ? label(MARGIN, y, `← ${rpcSlot(tip.slot)}: ${weight}`, 'weight strong')
    : label(x(tip.slot) + 14, y, weight, 'weight strong');
}

function leaderBand(moment, slots, x) {
  const turn = (slot) => {
    const [leader, length] = [moment.leader(slot), Math.min(4 - (slot % 4), slots.at(-1) - slot + 1)];
    const left = x(slot) - COLUMN / 2;
    return leader && h('g', { class: leader.colour },
      box([left + 1, 24], length * COLUMN - 2, 24),
      label(left + (length * COLUMN) / 2, 36, length > 2 ? leader.name : leader.short, 'inverse middle'));
  };
  const every = rpcSlot(slots.at(-1)) < 1000 ? 1 : 4;
  return [
    label(0, 11, 'slot', 'grey'),
    label(0, 36, 'leader', 'grey'),
    slots.filter((slot) => slot % every === 0).map((slot) => label(x(slot), 11, rpcSlot(slot), 'grey middle small')),
    slots.filter((slot, index) => index === 0 || slot % 4 === 0).map(turn),
  ];
}

const isSkipped = (moment, slot) => moment.tree[0]?.slot < slot && slot < moment.tip && !moment.versions(slot).length;

function branches(moment, slots, x, open) {
  const blocks = slots.flatMap((slot) => moment.versions(slot));
  const edge = ({ slot, parent, lane, below, fate }) => {
    const [from, y] = [x(parent[0]), laneY(lane)];
    const bend = parent[0] < slots[0] ? y : laneY(below?.lane ?? lane);
    return line([[from, bend], [from + COLUMN / 2, y], [x(slot), y]], fate === 'abandoned' ? 'line bad dotted' : 'line grey');
  };
  const mark = ({ slot, lane, fate, share, transactions }) => h('g', { class: 'opens', onclick: () => open({ view: 'block', slot: rpcSlot(slot) }) },
    h('title', {}, `slot ${rpcSlot(slot)}: ${fateName(fate)}, ${transactions} transactions, ${figure(share)} % of the stake behind it`),
    blockMark([x(slot), laneY(lane)], fate));
  const skipped = slots.filter((slot) => isSkipped(moment, slot)).map((slot) => box([x(slot) - 6, 54], 12, 3, 'bad'));
  return [blocks.map(edge), blocks.map(mark), skipped, brokenMark(moment, x)].map((parts) => h('g', {}, parts));
}

function brokenMark({ past, at, clock }, x) {
  const right = x(clock) + COLUMN / 2;
  const words = label(right - 4, 56, 'invariant violated', 'bad end');
  return past.broken?.at <= at && [line([[right, 0], [right, 1000]], 'line bad'), words];
}

function wave(fate, slot, x, y) {
  const end = x(slot) > MARGIN ? x(slot) + COLUMN / 2 : MARGIN;
  return h('g', { class: FATES[fate].colour },
    label(0, y, fate),
    box([MARGIN, y - 3], end - MARGIN, 6, fate === 'confirmed' && 'soft'),
    label(end + 5, y, end > MARGIN ? rpcSlot(slot) : `← ${rpcSlot(slot)}`));
}

function voteRow(moment, node, { x, y, width }) {
  const arrived = new Map(node.arrival.latest(moment.at, 80).map(({ block, at }) => [block[0], at]));
  const dot = (vote) => {
    const [[slot], block] = [vote.block, moment.block(vote.block)];
    if (moment.past.isWithheld(node, vote)) {
      return h('g', {}, h('title', {}, `${node.name} withheld its vote for ${rpcSlot(slot)}`), withheldMark([x(slot), y]));
    }
    const late = arrived.has(slot) && block ? `, seen ${Math.max(0, arrived.get(slot) - block.at)} ms after the block` : '';
    return h('g', {},
      h('title', {}, `${node.name} voted for ${rpcSlot(slot)}${late}`),
      voteMark([x(slot), y], block ? forkName(block.lane) : '?', block?.lane > 0));
  };
  const votes = votesOf(node).latest(moment.at, 60).filter(({ block }) => x(block[0]) > MARGIN);
  const lockout = moment.lockout(node);
  const free = votes.length ? x(votes.at(-1).block[0]) + 16 : MARGIN;
  return h('g', { class: node.colour },
    label(0, y, node.name),
    line([[MARGIN, y], [x(moment.clock), y]], 'grid'),
    h('g', { class: 'lockout bad' }, lockout && lockoutMark(lockout, { x, y, width }, free)),
    votes.map(dot));
}

/** Circles the blocking vote and draws its lockout. The label starts at `free`, where the row has no more votes. */
function lockoutMark({ slot, until }, { x, y, width }, free) {
  const expiry = `until ${rpcSlot(until)}`;
  const choices = [`locked out ${expiry} by its vote for ${rpcSlot(slot)}`, `locked out ${expiry}`, expiry];
  const words = choices.find(({ length }) => free + LETTER * length <= width) ?? '';
  const end = Math.min(width, x(until));
  const spans = [[x(slot), Math.min(end, free - 4)], [free + LETTER * words.length, end]].filter(([from, to]) => from < to);
  return [
    spans.map(([from, to]) => line([[from, y], [to, y]], 'line dotted')),
    x(slot) > MARGIN && blockingMark([x(slot), y], 11),
    label(free, y, words, 'strong'),
  ];
}

const nodeName = ({ name, colour }) => h('span', { class: colour }, name);

function nodeCondition(moment, node) {
  const condition = moment.condition(node);
  if (condition === 'ok' || !condition) return condition;
  return h('b', { class: ['down', 'halted', 'locked out'].includes(condition) ? 'bad' : 'warn' }, condition);
}

function validatorTable(moment, nodes) {
  const row = (node) => {
    const [state, vote, arrival] = [node.state, votesOf(node), node.arrival].map((series) => series.last(moment.at));
    const isWithheld = vote && moment.past.isWithheld(node, vote);
    const block = arrival && !isWithheld ? moment.block(arrival.block) : undefined;
    const late = block && `${figure(Math.max(0, arrival.at - block.at))} ms`;
    const voted = isWithheld ? `${rpcSlot(vote.block[0])}, withheld` : rpcSlot(vote?.block[0]);
    const [brief, lockout] = [nodeCondition(moment, node), moment.lockout(node)];
    const condition = moment.condition(node) === 'locked out' ? [brief, ` until ${rpcSlot(lockout.until)} by its vote for ${rpcSlot(lockout.slot)}`] : brief;
    return [nodeName(node), condition, `${figure(node.share)} %`, rpcSlot(state?.tip), voted, late, rpcSlot(vote?.root)];
  };
  return table('Validators', ['validator', 'state', 'stake', 'slot', 'last vote', 'vote latency', 'root'], nodes.map(row));
}

function forkTable(forks) {
  const row = ({ base, tip }) => [`fork ${forkName(tip.lane)}`, `${figure(base.share)} %`, rpcSlot(base.parent[0]), rpcSlot(tip.slot)];
  return table('Forks', ['fork', 'stake', 'branches at', 'tip'], forks.map(row));
}

function slotTable(moment, slots) {
  const voters = Map.groupBy(moment.past.nodes.flatMap((node) => moment.past.sentVotes(node, moment.at, slots.length)),
    ({ block }) => moment.block(block));
  const rows = slots.filter((slot) => slot <= moment.clock || slot % 4 === 0).reverse().flatMap((slot) => {
    const leader = moment.leader(slot)?.name;
    const row = (block) => {
      const names = [...new Set(voters.get(block)?.map(({ voter }) => moment.past.node(voter).name))];
      const votes = names.length > 8 ? `${names.length} validators` : names.join(', ');
      const counts = [`${figure(block.share)} %`, figure(block.transactions)];
      return [slotLink(rpcSlot(slot)), leader, fateName(block.fate), forkName(block.lane), rpcSlot(block.parent[0]), votes, ...counts];
    };
    const empty = isSkipped(moment, slot) ? 'skipped' : slot > moment.clock ? 'upcoming' : 'no block';
    return moment.versions(slot).length ? moment.versions(slot).map(row) : [[rpcSlot(slot), leader, empty, '', '', '', '', '']];
  });
  return table('Slots', ['slot', 'leader', 'block', 'fork', 'parent', 'voters', 'stake', 'transactions'], rows);
}
