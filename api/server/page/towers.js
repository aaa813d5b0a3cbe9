// Towers: each validator's votes with their lockouts, and why it does not vote.

const TOWER_VOTES = 31;
const FLOOR = 12;
/** The colour and shape of a vote by its status. Any other vote has the colour of its node. */
const VOTE_STYLES = {
  'blocks voting': ['bad', ''],
  'on an abandoned fork': ['bad', 'soft'],
  withheld: ['warn', 'soft'],
  expired: ['grey', 'soft'],
};

/** The votes that no peer knows of. A vote that is sent carries the whole tower, and so reveals those before it. */
function withheldSlots({ past, at }, node) {
  const votes = votesOf(node).latest(at, TREE_BLOCKS);
  const sent = votes.findLastIndex((vote) => !past.isWithheld(node, vote));
  return new Set(votes.slice(sent + 1).map(({ block }) => block[0]));
}

/** The votes of a tower, newest first. */
function floorsOf(moment, node) {
  const blocking = moment.lockout(node)?.slot;
  const withheld = withheldSlots(moment, node);
  // Votes are popped from the top, so a vote stays while any above it is locked out. Expiry is judged by the slot of the
  // next vote, which can be older than the clock, so the node's own report counts first.
  let isExpired = true;
  const floor = ([slot, confirmations]) => {
    const until = slot + 2 ** confirmations;
    isExpired &&= until < moment.clock && slot !== blocking;
    const versions = moment.versions(slot);
    const statuses = [
      slot === blocking && 'blocks voting',
      isExpired && 'expired',
      versions.length > 0 && versions.every(({ fate }) => fate === 'abandoned') && 'on an abandoned fork',
      withheld.has(slot) && 'withheld',
    ];
    return { slot, confirmations, until, status: statuses.find(Boolean) ?? 'locked out' };
  };
  const runs = votesOf(node).last(moment.at)?.tower ?? [];
  return runs.flatMap(([slot, count, length]) => range(length).map((at) => [slot + at, count - at])).reverse().map(floor);
}

function votingWords(moment, node) {
  const [state, vote] = [node.state, votesOf(node)].map((series) => series.last(moment.at));
  if (moment.halted(node)) return `It does not vote: it is ${moment.halted(node)}.`;
  if (!node.stake && !vote) return 'It does not vote: it has no stake.';
  if (withholdsVotes(moment.network, node)) return 'It withholds its votes: they enter its tower, but no peer sees them.';
  if (state?.holds) return state.holds.map(({ cause, text }) => `It ${text} (${cause.replaceAll('_', ' ')}).`).join(' ');
  if (!vote) return 'It has not voted yet.';
  return state ? `It voted for ${rpcSlot(vote.block[0])} and is waiting for a newer block.` : `Its last known vote is for ${rpcSlot(vote.block[0])}.`;
}

function towerPicture(moment, node, width) {
  const floors = floorsOf(moment, node);
  const [left, bottom] = [Math.max(54, 6 + LETTER * String(rpcSlot(moment.clock)).length), TOWER_VOTES * FLOOR];
  const x = (confirmations) => left + (confirmations * (width - left - 14)) / TOWER_VOTES;
  const bar = ({ slot, confirmations, until, status }, depth) => {
    const y = bottom - (floors.length - depth - 0.5) * FLOOR;
    const words = status === 'locked out' ? `until ${figure(rpcSlot(until))}` : `until ${figure(rpcSlot(until))}: ${status}`;
    const [colour, shape] = VOTE_STYLES[status] ?? [node.colour, ''];
    const isInside = x(confirmations) + 6 * words.length > width - 4 || confirmations > 16;
    const emphasis = status === 'blocks voting' ? 'small strong' : 'small';
    return h('g', { class: colour },
      label(left - 6, y, rpcSlot(slot), status === 'blocks voting' ? 'end small strong' : 'grey end small'),
      box([left, y - 5], x(confirmations) - left, FLOOR - 1, shape),
      isInside ? label(left + 4, y, words, shape ? 'small' : 'small inverse') : label(x(confirmations) + 4, y, words, emphasis));
  };
  const tick = ([confirmations, words]) => [
    line([[x(confirmations), 0], [x(confirmations), bottom + 4]], 'grid'),
    label(x(confirmations), bottom + 12, words, 'grey middle small'),
  ];
  return picture(`The tower of ${node.name}, ${floors.length} votes high`, width, bottom + 38,
    [[1, '2'], [8, '256'], [16, '65,536'], [24, '2²⁴'], [31, '2³¹']].map(tick),
    label(0, bottom + 30, `root ${rpcSlot(votesOf(node).last(moment.at)?.root) ?? '–'}`),
    label(width, bottom + 30, 'lockout in slots', 'grey end'),
    floors.map(bar));
}

function towersView({ moment, nodes, width, ui, set }) {
  const tile = (node) => h('section', {},
    h('h3', { class: node.colour }, `${node.name}, ${figure(node.share)} % of the stake`),
    h('p', { class: 'reason' }, withCommands(votingWords(moment, node))),
    towerPicture(moment, node, tileWidth(width, 320, Math.max(3, nodes.length))));
  const chosen = nodes.find(({ name }) => name === ui.tower) ?? nodes[0];
  const choice = ({ name }) => button(name, () => set({ tower: name }), { 'aria-pressed': String(name === chosen.name) });
  const row = ({ slot, confirmations, until, status }) => [rpcSlot(slot), confirmations, figure(2 ** confirmations), figure(rpcSlot(until)), status];
  return {
    main: [
      legend(
        [nodes.slice(0, 3).map(({ colour }, row) => box([2, 3 + 5 * row], 8 + 4 * row, 4, colour)), 'vote and its lockout, newest on top'],
        ...Object.entries(VOTE_STYLES).map(([status, kinds]) => [boxKey(kinds.join(' ')), status])),
      h('div', { class: 'tiles' }, nodes.map(tile)),
    ],
    tables: chosen && [
      h('div', { class: 'row' }, nodes.map(choice)),
      table(`The votes of ${chosen.name}`, ['slot', 'confirmations', 'lockout', 'until', 'now'], floorsOf(moment, chosen).map(row)),
    ],
  };
}
