// Gossip: who hears whom.

function gossipView(context) {
  const { past, moment, source, nodes } = context;
  const pushes = (from, to) => !moment.halted(from) && from.gossip.last(moment.at)?.pushes.includes(to.id);
  const arrives = (from, to) => !moment.halted(to) && !moment.fault(from, to)?.blocked;
  const arrow = (from, to) => pushes(from, to) && { kind: arrives(from, to) ? 'grey' : 'bad dashed' };
  const names = (holds) => past.nodes.filter(holds).map(({ name }) => name).join(', ') || 'nobody';
  const known = nodes.filter((node) => node.gossip.last(moment.at));
  const row = (node) => [
    nodeName(node),
    known.length > 1 ? names((other) => pushes(other, node) && arrives(other, node)) : undefined,
    names((other) => pushes(node, other)),
    names((other) => pushes(node, other) && !arrives(node, other)),
    node.gossip.last(moment.at).knows.length,
  ];
  const facts = table('Gossip connectivity', ['node', 'receives from', 'pushes to', 'cannot reach', 'peers known'], known.map(row));
  const others = names((node) => !node.gossip.last(moment.at));
  const unknown = known.length < nodes.length && h('p', {}, `Pushes from ${others} are unknown and not shown.`);
  return {
    main: [
      legend([lineKey('grey'), 'pushes to'], [lineKey('bad dashed'), 'push does not arrive']),
      known.length
        ? h('div', { class: 'tiles' }, ringPicture('Gossip push graph', { ...context, nodes: past.nodes }, arrow), h('div', {}, facts, unknown))
        : h('p', {}, 'No gossip data at this moment.', !source.isLive && ' Chaos runs need --whole.'),
    ],
  };
}
