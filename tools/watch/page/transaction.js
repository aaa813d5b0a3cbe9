// A transaction: its way from the wallet to finality, or to where it was dropped.

/** The signature in what was pasted, which may be a link to an explorer or a line of a log. */
const signatureIn = (text) => text?.match(/(?<!\w)[1-9A-HJ-NP-Za-km-z]{64,88}(?!\w)/)?.[0];

/** When a node first took a block's slot, or a later one, for confirmed or finalized. Slots repeat after a hard fork. */
function reachedAt(past, level, { at, key: [slot] }) {
  const reached = ({ state }) => state.between(at - 1, Infinity).find((item) => item[level] >= slot)?.at ?? Infinity;
  return Math.min(...past.nodes.map(reached));
}

/** The votes that confirmed a block: each validator's first for it or above it. */
function confirmingVotes(past, block) {
  const then = new Moment(past, Math.min(past.last, reachedAt(past, 'confirmed', block)));
  const isAbove = (key) => {
    let voted = then.block(key);
    while (voted?.slot > block.key[0]) voted = voted.below;
    return voted?.key === block.key;
  };
  const first = (node) => votesOf(node).latest(then.at, TREE_BLOCKS).find((vote) => isAbove(vote.block)) ?? [];
  let share = 0;
  return past.nodes.flatMap(first).sort((a, b) => a.at - b.at).map(({ at, voter, block: [slot] }) => {
    const node = past.node(voter);
    share += node.share;
    return { at, colour: node.colour, words: `${node.name} voted for ${slot}: ${figure(share)} % of the stake so far` };
  });
}

/** What happened to a block that holds the transaction. */
function blockSteps(past, { slot, shred, left_at: left, fate }) {
  const block = past.blocks.items.findLast(({ key }) => key[0] === slot);
  const sent = left ? [{ at: left, words: `it was broadcast in data shred ${shred} of slot ${slot}` }] : [];
  if (!block) return sent;
  const level = (name, words) => ({ at: reachedAt(past, name, block), colour: FATES[name].kind, words });
  const ends = fate === 'abandoned'
    ? [{ ...level('confirmed', `another fork was confirmed, and slot ${slot} abandoned`), colour: 'red' }]
    : [level('confirmed', `slot ${slot} is confirmed`), level('finalized', `slot ${slot} is finalized`)];
  const steps = [...sent, { at: block.at, words: `the block of slot ${slot} is complete` }, ...confirmingVotes(past, block), ...ends];
  return steps.filter(({ at }) => at < Infinity);
}

function verdict(blocks, steps) {
  const landed = blocks.find(({ fate }) => fate !== 'abandoned');
  if (landed) {
    const fate = landed.fate === 'open' ? 'not confirmed yet' : landed.fate;
    return `It is in slot ${landed.slot}, which is ${fate}. It ${landed.error ? `failed: ${landed.error}` : 'succeeded'}.`;
  }
  if (blocks.length) return 'It has not landed: its block was abandoned.';
  const dropped = steps.filter(({ blame }) => blame).sort((a, b) => a.blame - b.blame).at(-1);
  if (dropped) return `It has not landed: ${dropped.words}.`;
  if (steps.length) return 'It is on its way.';
  return 'No node has a record of it. It was not sent here, RPC rejected it with an error, or it has been purged.';
}

function transactionWay({ past, set }, answers) {
  const rank = ({ fate }) => ['finalized', 'confirmed', 'abandoned', 'open'].indexOf(fate);
  const told = Map.groupBy(answers.flatMap(({ facts }) => facts.blocks).sort((a, b) => rank(a) - rank(b)), ({ slot }) => slot);
  const blocks = [...told.values()].map((same) => ({ ...same[0], left_at: same.find((one) => one.left_at)?.left_at }));
  const steps = answers.flatMap(({ node: id, facts }) => facts.steps.map((step) => {
    const words = `${past.node(id).name} ${step.words}${step.peer ? ` ${past.node(step.peer).name}` : ''}`;
    return { ...step, words, colour: step.blame ? 'red' : past.node(id).colour };
  }));
  steps.push(...blocks.flatMap((block) => blockSteps(past, block)));
  steps.sort((a, b) => a.at - b.at);
  const step = ({ at, words, colour }) =>
    h('li', { class: colour ?? 'grey' }, h('time', {}, `${figure(at - steps[0].at)} ms`), h('span', {}, words));
  const details = ({ slot, shred, logs }) => [
    shred !== null && h('div', { class: 'row' },
      button(`Follow shred ${shred} of slot ${slot}`, () => set({ view: 'turbine', slot: String(slot), shred: `data ${shred}` }))),
    h('h3', {}, `Its log in slot ${slot}`),
    h('pre', {}, logs.join('\n')),
  ];
  return [
    h('div', { role: 'status' }, h('h3', {}, verdict(blocks, steps))),
    h('div', { class: 'tiles' }, h('div', {}, h('ol', { class: 'steps' }, steps.map(step))), h('div', {}, blocks.map(details))),
  ];
}

function transactionView(context) {
  const { past, moment, source, ui, set } = context;
  const signature = signatureIn(ui.signature);
  const answers = signature && source.ask(`transaction/${signature}`);
  const wrong = ui.signature && 'That is not a signature. A signature has about 88 letters and digits; an address has about 44.';
  const row = ({ key, last, transactions }) =>
    [key[0], figure(transactions), button(`${last.slice(0, 16)}…`, () => set({ signature: last }))];
  const recent = past.blocks.between(0, moment.at).filter(({ last }) => last).slice(-10).reverse();
  return {
    main: [
      guide('There is no mempool: a node forwards each transaction to the upcoming leaders. Paste a signature to see',
        'where it went. A recording keeps only the last transaction of each block.'),
      question('Signature', ui.signature ?? '', (text) => set({ signature: signatureIn(text) ?? text })),
      answers ? transactionWay(context, answers) : h('p', {}, signature ? 'Querying the nodes…' : wrong),
    ],
    tables: recent.length
      ? table('Recent blocks with transactions', ['slot', 'transactions', 'the last one'], recent.map(row))
      : h('p', {}, 'All blocks so far contain only votes.'),
  };
}
