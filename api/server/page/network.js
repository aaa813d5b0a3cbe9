// Faults: the faults on links and nodes, and the buttons that set them.

const TREATMENTS = [
  ['Cut', { block: true }],
  ['Slow down by 300 ms', { delay_ms: 300 }],
  ['Lose 30 %', { loss_percent: 30 }],
  ['Heal this link', {}],
];

function nodeOrders(context, order) {
  const { moment, nodes } = context;
  const row = (member) => {
    const [node, halted] = [member.place, moment.halted(member)];
    const give = (words, request) => order(words, request, `${words} ${member.name}`);
    const processOrders = [
      halted === 'paused' ? give('Resume', { verb: 'resume', node }) : give('Pause', { verb: 'pause', node }),
      give('Kill', { verb: 'kill', node }),
      give('Restart', { verb: 'restart', node }),
    ];
    const region = moment.location(member)?.region;
    return [[nodeName(member), region ? ` in ${region}` : ''], h('span', { class: 'condition' }, nodeCondition(moment, member) ?? '–'), [
      give('Partition', { verb: 'partition', groups: [[node]] }),
      ...engineOwnsProcesses(context) ? [] : processOrders,
    ]];
  };
  return table('Nodes', ['node', 'state', 'actions'], nodes.map(row));
}

function linkOrders({ past, ui, set }, order) {
  const [from, to] = ui.link.map((place) => past.nodes[place]);
  const give = ([words, treatment]) => order(words, { verb: 'link', ends: ui.link, one_way: ui.oneWay, protocols: [], treatment });
  const oneWay = h('input', { type: 'checkbox', checked: ui.oneWay, onchange: () => set({ oneWay: !ui.oneWay }) });
  return from && to && [
    h('h3', {}, `The link from ${from.name} to ${to.name}`),
    h('div', { class: 'row' }, TREATMENTS.map(give), h('label', {}, oneWay, ' this direction only')),
  ];
}

function networkView(context) {
  const { past, moment, source, nodes, ui, set } = context;
  const [hindered, faultsHindered] = [hindrance(context), faultHindrance(context)];
  const act = async (request) => {
    set({ at: undefined, plays: true, done: { ok: true, message: 'In progress…' } });
    set({ done: await source.act(request) });
  };
  const order = (words, request, name) => {
    const needsFaults = ['partition', 'link', 'heal'].includes(request.verb);
    return button(words, () => act(request), { disabled: Boolean(needsFaults ? faultsHindered : hindered), 'aria-label': name });
  };
  const link = (from, to) => {
    const fault = moment.fault(from, to);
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
  return {
    main: [
      legend([lineKey('grey'), 'healthy link'], [lineKey('warn dotted'), 'slow or lossy'], [lineKey('bad dashed'), 'cut']),
      h('div', { class: 'tiles' }, ringPicture('The links between nodes', context, link), h('div', {},
        nodeOrders(context, order),
        h('div', { class: 'row' }, order('Heal the network', { verb: 'heal' })),
        linkOrders(context, order),
        h('p', { role: 'status', class: ui.done?.ok === false ? 'bad' : '' }, hindered ?? ui.done?.message ?? faultsHindered))),
    ],
    tables: table('Links', ['from', ...nodes.map(({ name }) => `to ${name}`)], rows),
  };
}
