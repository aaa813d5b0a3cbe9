// Gossip: who hears whom.

/** The peers that entered and left a node's table. */
function peerEvents(past, { name, gossip: { items } }) {
  const events = [];
  const addDifference = (at, verb, these, those) => {
    const peers = these.filter((id) => !those.includes(id)).map((id) => past.node(id).name).sort();
    if (peers.length) events.push(nodeEvent(at, `${name} ${verb} ${peers.length > 3 ? `${peers.length} peers` : peers.join(', ')}`));
  };
  for (let index = 1; index < items.length; index += 1) {
    const [before, { at, knows }] = [items[index - 1].knows, items[index]];
    addDifference(at, 'discovered', knows, before);
    addDifference(at, 'lost contact with', before, knows);
  }
  return events;
}

function gossipView(context) {
  const { past, moment, source, nodes, ui } = context;
  const pushes = (from, to) => !moment.halted(from) && from.gossip.last(moment.at)?.pushes.includes(to.id);
  const arrives = (from, to) => !moment.halted(to) && !moment.isCut(from, to, 'gossip');
  const traffic = askTraffic(context);
  const messages = messagesOf(context, traffic);
  // In a crowded graph, the marks of all kinds together would hide the arrows.
  const hasMarks = past.nodes.length <= NODES_SHOWN || ui.messageKind;
  const marks = linkMarks(context, hasMarks ? messages : []);
  const arrow = (from, to) => ({ kind: pushes(from, to) && (arrives(from, to) ? 'grey' : 'bad dashed'), marks: marks(from, to) });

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
  if (!known.length) return { main: h('p', {}, 'No gossip data at this moment.', !source.isLive && withCommands(` ${source.whyMissing('')}`)) };

  const symbols = Object.values(MESSAGE_KINDS).map(({ name, symbol }) => [symbol([10, 10]), `recent ${name}`]);
  return {
    main: [
      legend([lineKey('grey'), 'pushes to'], [lineKey('bad dashed'), 'push does not arrive'], ...(hasMarks ? symbols : [])),
      h('div', { class: 'tiles' }, ringPicture('Gossip push graph', { ...context, nodes: past.nodes }, arrow), messageList(context, traffic, messages)),
    ],
    tables: [facts, unknown],
    events: [...nodes.flatMap((node) => peerEvents(past, node)), ...pruneEvents(messages)],
  };
}
