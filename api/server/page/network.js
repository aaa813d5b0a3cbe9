// Faults: the faults on links and nodes, and the buttons that set them.

const TREATMENTS = [
  ['Cut', { block: true }],
  ['Slow down by 300 ms', { delay_ms: 300 }],
  ['Lose 30 %', { loss_percent: 30 }],
];
const LINK_PROTOCOLS = ['gossip', 'turbine', 'repair', 'votes', 'transactions'];
/** The event list keeps the record, so a command's own message ends before the next command can make it untrue. */
const SUCCESS_SHOWN_MS = 4000;

/** A command replaces the whole partition, so this repeats the sides that there are. */
function isolating({ past }, node) {
  const { groups } = past.networks.last(Infinity) ?? NO_FAULTS;
  const others = [...groups.keys()].filter((place) => place !== node);
  return { verb: 'partition', groups: [...Map.groupBy(others, (place) => groups[place]).values(), [node]] };
}

function nodeOrders(context, order) {
  const { moment, nodes } = context;
  const row = (member) => {
    const [node, halted] = [member.place, moment.halted(member)];
    const nodeOrder = (words, request) => order(words, request, { name: `${words} ${member.name}` });
    const processOrders = [
      halted === 'paused' ? nodeOrder('Resume', { verb: 'resume', node }) : nodeOrder('Pause', { verb: 'pause', node }),
      nodeOrder('Kill', { verb: 'kill', node }),
      nodeOrder('Restart', { verb: 'restart', node }),
    ];
    const region = moment.location(member)?.region;
    return [[nodeName(member), region ? ` in ${region}` : ''], h('span', { class: 'condition' }, nodeCondition(moment, member) ?? '–'), [
      nodeOrder('Partition', isolating(context, node)),
      ...engineOwnsProcesses(context) ? [] : processOrders,
    ]];
  };
  return table('Nodes', ['node', 'state', 'actions'], nodes.map(row));
}

function linkOrders({ past, moment, ui, set }, order) {
  const [from, to] = ui.link.map((place) => past.nodes[place]);
  if (!from || !to) return undefined;

  // A node has no link to itself, so choosing the other end swaps the two.
  const end = (name, side) => dropdown(name, past.nodes.map((node) => [String(node.place), node.name]), String(ui.link[side]), (value) =>
    set({ link: Number(value) === ui.link[1 - side] ? ui.link.toReversed() : ui.link.with(side, Number(value)) }));
  const protocols = [['', 'all'], ...LINK_PROTOCOLS.map((protocol) => [protocol, protocol])];
  const oneWay = h('input', { type: 'checkbox', checked: ui.oneWay, onchange: () => set({ oneWay: !ui.oneWay }) });

  const link = { ends: ui.link, one_way: ui.oneWay, protocols: ui.protocol ? [ui.protocol] : [] };
  const isPartitioned = moment.network.groups[from.place] !== moment.network.groups[to.place];
  return [
    h('h3', {}, `The link from ${from.name} to ${to.name}`),
    h('div', { class: 'row' },
      end('From', 0), end('To', 1), dropdown('Protocol', protocols, ui.protocol, (protocol) => set({ protocol })),
      h('label', { class: 'choice' }, oneWay, 'this direction only')),
    h('div', { class: 'row' },
      TREATMENTS.map(([words, treatment]) => order(words, { verb: 'impair', ...link, treatment })),
      order('Heal this link', { verb: 'link', ...link, treatment: {} }, { isUseless: isPartitioned })),
    isPartitioned && remark('The partition cuts this link. Only healing the network ends that.'),
  ];
}

function networkView(context) {
  const { past, moment, source, nodes, ui, set } = context;
  const [hindered, faultsHindered] = [hindrance(context), faultHindrance(context)];
  const act = (request) => {
    set({ at: undefined, plays: true });
    give(context, 'faults', request);
  };
  const order = (words, request, { name, isUseless } = {}) => {
    const needsFaults = ['partition', 'link', 'impair', 'heal'].includes(request.verb);
    return orderButton(words, () => act(request), { disabled: Boolean(isUseless || (needsFaults ? faultsHindered : hindered)), 'aria-label': name });
  };
  const link = (from, to) => {
    const absent = [to, from].find((node) => moment.halted(node));
    const injected = moment.fault(from, to);
    const fault = absent ? { blocked: true, fault: [`${absent.name} is ${moment.halted(absent)}`, injected?.fault ?? []].flat().join('; ') } : injected;
    const state = fault?.fault ?? (source.isLive && !past.about.acts ? 'unknown' : 'ok');
    const roundTrip = moment.location(from)?.round_trips_ms[to.place];
    return {
      words: roundTrip ? `${state}, ${roundTrip} ms round trip` : state,
      kind: fault ? (fault.blocked ? 'bad dashed' : 'warn dotted') : 'grey',
      isChosen: String(ui.link) === String([from.place, to.place]),
      onclick: () => set({ link: [from.place, to.place] }),
    };
  };
  const cell = (from, to) => {
    const { words, kind, isChosen, onclick } = link(from, to);
    const more = { class: kind, 'aria-pressed': String(isChosen), 'aria-label': `${from.name} to ${to.name}: ${words}` };
    return from === to ? '' : button(words, onclick, more);
  };
  const rows = nodes.map((from) => [nodeName(from), ...nodes.map((to) => cell(from, to))]);
  const result = resultOf(context, 'faults', SUCCESS_SHOWN_MS);
  return {
    main: [
      legend([lineKey('grey'), 'healthy link'], [lineKey('warn dotted'), 'slow or lossy'], [lineKey('bad dashed'), 'cut']),
      h('div', { class: 'tiles' }, ringPicture('The links between nodes', context, link), h('div', {},
        nodeOrders(context, order),
        h('div', { class: 'row' }, order('Heal the network', { verb: 'heal' })),
        h('div', {}, linkOrders(context, order)),
        h('p', { role: 'status', class: result?.ok === false ? 'bad' : '' }, withCommands(hindered ?? result?.message ?? faultsHindered ?? '')))),
    ],
    tables: table('Links', ['from', ...nodes.map(({ name }) => `to ${name}`)], rows),
  };
}
