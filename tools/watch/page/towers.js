// Towers: each validator's votes with their lockouts, and why it does not vote.

const TOWER_VOTES = 31;
const FLOOR = 12;

/** The votes of a tower, newest first. */
function floorsOf(moment, node) {
  // Votes leave from the top, so one stays for as long as any above it binds.
  let isExpired = true;
  const floor = ([slot, confirmations]) => {
    const until = slot + 2 ** confirmations;
    isExpired &&= until < moment.clock;
    const versions = moment.versions(slot);
    const isLost = versions.length > 0 && versions.every(({ fate }) => fate === 'abandoned');
    return { slot, confirmations, until, status: isExpired ? 'expired' : isLost ? 'on a lost fork' : 'locked out' };
  };
  const runs = votesOf(node).last(moment.at)?.tower ?? [];
  return runs.flatMap(([slot, count, length]) => range(length).map((at) => [slot + at, count - at])).reverse().map(floor);
}

function votingWords(moment, node) {
  const [state, vote] = [node.state, votesOf(node)].map((series) => series.last(moment.at));
  if (moment.halted(node)) return `It does not vote: it is ${moment.halted(node)}.`;
  if (!node.stake && !vote) return 'It does not vote: it has no stake.';
  if (state?.why) return `It ${state.why.replaceAll('\n', '. It ')}.`;
  if (!vote) return 'It has not voted yet.';
  return state ? `It voted for ${vote.block[0]} and is waiting for a newer block.` : `Its last known vote is for ${vote.block[0]}.`;
}

function towerPicture(moment, node, width) {
  const floors = floorsOf(moment, node);
  const [left, bottom] = [54, TOWER_VOTES * FLOOR];
  const x = (confirmations) => left + (confirmations * (width - left - 14)) / TOWER_VOTES;
  const bar = ({ slot, confirmations, until, status }, depth) => {
    const y = bottom - (floors.length - depth - 0.5) * FLOOR;
    const words = status === 'locked out' ? `until ${figure(until)}` : `until ${figure(until)}: ${status}`;
    return h('g', { class: { expired: 'grey', 'locked out': node.colour }[status] ?? 'red' },
      label(left - 6, y, slot, 'grey end small'),
      box([left, y - 5], x(confirmations) - left, FLOOR - 1),
      confirmations > 16 ? label(left + 4, y, words, 'small inverse') : label(x(confirmations) + 4, y, words, 'small'));
  };
  const tick = ([confirmations, words]) => [
    line([[x(confirmations), 0], [x(confirmations), bottom + 4]], 'grid'),
    label(x(confirmations), bottom + 12, words, 'grey middle small'),
  ];
  return picture(`The tower of ${node.name}, ${floors.length} votes high`, width, bottom + 38,
    [[1, '2'], [8, '256'], [16, '65,536'], [24, '2²⁴'], [31, '2³¹']].map(tick),
    label(0, bottom + 30, `root ${votesOf(node).last(moment.at)?.root ?? '–'}`),
    label(width, bottom + 30, 'lockout in slots', 'grey end'),
    floors.map(bar));
}

function towersView({ moment, nodes, width, ui, set }) {
  const tile = (node) => h('section', {},
    h('h3', { class: node.colour }, `${node.name}, ${figure(node.share)} % of the stake`),
    h('p', { class: 'reason' }, votingWords(moment, node)),
    towerPicture(moment, node, tileWidth(width, 320, Math.max(3, nodes.length))));
  const chosen = nodes.find(({ name }) => name === ui.tower) ?? nodes[0];
  const choice = ({ name }) => button(name, () => set({ tower: name }), { 'aria-pressed': String(name === chosen.name) });
  const row = ({ slot, confirmations, until, status }) => [slot, confirmations, figure(2 ** confirmations), figure(until), status];
  return {
    main: [
      guide('A vote locks a validator out of other forks until its lockout expires. A new vote (top) has a lockout of',
        '2 slots, and each vote on top of it doubles that. With 31 on top it becomes the root and is never rolled back.',
        'Expired votes (gray) are popped by the next vote. Votes on a lost fork (red) must be waited out.'),
      h('div', { class: 'tiles' }, nodes.map(tile)),
    ],
    tables: chosen && [
      h('div', { class: 'row' }, nodes.map(choice)),
      table(`The votes of ${chosen.name}`, ['slot', 'confirmations', 'lockout', 'until', 'now'], floorsOf(moment, chosen).map(row)),
    ],
  };
}
