// Gossip: who hears whom.

function gossipView(context) {
  const { past, moment, source, nodes } = context;
  const pushes = (from, to) => !moment.halted(from) && from.gossip.last(moment.at)?.pushes.includes(to.id);
  const arrives = (from, to) => !moment.halted(to) && !moment.fault(from, to)?.blocked;
  const arrow = (from, to) => pushes(from, to) && { kind: arrives(from, to) ? 'grey' : 'red dashed' };
  const names = (holds) => past.nodes.filter(holds).map(({ name }) => name).join(', ') || 'nobody';
  const known = nodes.filter((node) => node.gossip.last(moment.at));
  const row = (node) => [
    node.name,
    known.length > 1 ? names((other) => pushes(other, node) && arrives(other, node)) : undefined,
    names((other) => pushes(node, other)),
    names((other) => pushes(node, other) && !arrives(node, other)),
    node.gossip.last(moment.at).knows.length,
  ];
  const facts = table('Who hears whom', ['node', 'hears', 'pushes to', 'cannot reach', 'peers known'], known.map(row));
  const others = names((node) => !node.gossip.last(moment.at));
  const unknown = known.length < nodes.length && h('p', {}, `The pushes of ${others} are not known, and are left out.`);
  return {
    main: [
      guide('Gossip carries addresses and votes. Each node pushes what is new to a few peers, chosen by stake, and they',
        'pass it on. A grey arrow is such a push. A red, dashed one does not arrive.'),
      known.length
        ? h('div', { class: 'tiles' }, ringPicture('Who pushes to whom', context, arrow), h('div', {}, facts, unknown))
        : h('p', {}, 'Nothing is known of gossip at this moment.', !source.isLive && ' Chaos has it only with --whole.'),
    ],
  };
}
