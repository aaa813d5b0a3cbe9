// A transaction: its outcome, why it failed, and its way from the wallet to finality or to where it was dropped.

const FAILURES_SHOWN = 20;
const OUTCOMES = {
  succeeded: { colour: 'good', title: '✓ Succeeded' },
  processed: { colour: 'grey', title: 'Processed, not confirmed' },
  failed: { colour: 'bad', title: '✕ Failed' },
  rejected: { colour: 'bad', title: '✕ Rejected by preflight' },
  dropped: { colour: 'bad', title: '✕ Dropped' },
  abandoned: { colour: 'warn', title: 'Rolled back' },
  pending: { colour: 'grey', title: 'Pending' },
  unknown: { colour: 'grey', title: 'Unknown' },
};

/** Whether Agave's error only says that the blockhash is too old. An earlier reason says more. */
const isExpiry = (why) => /^Blockhash not found/.test(why);

/** What all nodes know of a transaction, as one story. */
function traceOf(past, answers) {
  const rank = ({ fate }) => ['finalized', 'confirmed', 'abandoned', 'open'].indexOf(fate);
  const told = Map.groupBy(answers.flatMap(({ facts }) => facts.blocks).sort((a, b) => rank(a) - rank(b)), ({ slot }) => slot);
  const blocks = [...told.values()].map(([best]) => best);
  const steps = answers.flatMap(({ node, facts }) => facts.steps.map((step) => ({ ...step, words: `${past.node(node).name} ${step.words}` })));
  const rejections = answers.filter(({ facts }) => facts.rejection)
    .map(({ node, facts }) => ({ ...facts.rejection, words: `${past.node(node).name} rejected it in preflight` }));
  const bundle = answers.find(({ facts }) => facts.bundle)?.facts.bundle;
  const isPurged = answers.some(({ facts }) => facts.is_purged);
  return { blocks, steps, bundle, isPurged, rejections: rejections.sort((a, b) => a.at - b.at) };
}

/** The `kind` of outcome, the same in `words`, and the execution that decided it, if there was one. */
function outcomeOf({ blocks, steps, rejections, isPurged }, node) {
  const landed = blocks.find(({ fate }) => fate !== 'abandoned');
  if (landed) {
    const { slot, fate, error, explanation, details } = landed;
    const place = ['It is in ', slotLink(slot, `slot ${slot}`), `, which is ${fate === 'open' ? 'not confirmed yet' : fate}.`];
    if (error) return { kind: 'failed', words: [place, ' It paid its fee, and its instructions had no effect.'], slot, explanation, details };
    return { kind: fate === 'open' ? 'processed' : 'succeeded', words: place, slot, explanation, details };
  }
  if (blocks.length) {
    const [{ slot, explanation, details }] = blocks;
    return { kind: 'abandoned', words: ['It has not landed: its block, ', slotLink(slot, `slot ${slot}`), ', was abandoned.'], slot, explanation, details };
  }
  if (isPurged) return { kind: 'unknown', words: 'Its block has been purged, or was undone by a network reset.' };
  // Among equally good reasons, the later ones come from retries.
  const [dropped] = steps.filter(({ blame }) => blame).sort((a, b) => b.blame - a.blame || a.at - b.at);
  const hasReason = ({ explanation }) => !isExpiry(explanation.error?.text);
  const rejection = rejections.findLast(hasReason) ?? (dropped ? undefined : rejections.at(-1));
  // A client may send it again without preflight, or to a node with a different state.
  if (rejection && steps.every(({ at }) => at <= rejection.at)) {
    return { ...rejection, kind: 'rejected', slot: undefined, words: `${rejection.words}, so it was not forwarded and paid no fee.` };
  }
  if (dropped) return { kind: 'dropped', words: linked(`It has not landed: ${dropped.words}.`) };
  if (steps.length) return { kind: 'pending', words: 'It is on its way to a leader.' };
  if (node) return { kind: 'unknown', words: `${node.name} has no record of it.` };
  return { kind: 'unknown', words: 'No node has a record of it. It was not sent here, was malformed, or has been purged.' };
}

function outcomeBanner({ kind, words, explanation }, bundle, blame) {
  const { colour, title } = OUTCOMES[kind];
  const error = explanation?.error;
  const code = Number.isInteger(error?.code) && h('span', { class: 'grey' }, ` (error ${error.code}, 0x${error.code.toString(16)})`);
  return h('div', { id: 'outcome', role: 'status', class: `banner ${colour}` },
    h('h3', {}, title, error && `: ${error.name ?? error.message ?? error.text}`),
    error?.name && h('p', {}, linked(error.message ?? error.text), code),
    blameFacts(blame),
    h('p', {}, words),
    bundle && h('p', {}, 'It was sent in the bundle ', h('code', {}, bundle.id), `, which ${bundle.status === 'pending' ? 'is pending' : bundle.status}.`));
}

/** Before, after and change, from integers of the smallest unit. */
function amountCells([before, after], decimals) {
  const change = after === before ? '' : h('b', {}, after > before && '+', decimal(after - before, decimals));
  return [decimal(before, decimals), decimal(after, decimals), change];
}

function tokenCells({ before, after }) {
  const parts = [before, after].map((amount) => /^(\d+)\.?(\d*)$/.exec(amount));
  // The multiplier of a Token-2022 mint can make an amount infinite.
  if (parts.includes(null)) return [before, after, ''];
  const decimals = Math.max(...parts.map(([, , fraction]) => fraction.length));
  return amountCells(parts.map(([, whole, fraction]) => BigInt(whole + fraction.padEnd(decimals, '0'))), decimals);
}

function balanceTables(balances, suffix) {
  const lamports = (one) => [addressLink(one.address), ...amountCells([one.before, one.after].map(BigInt), SOL_DECIMALS)];
  const tokens = balances.filter(({ token }) => token)
    .map((one) => [addressLink(one.address), shortAddressLink(one.token.mint), ...tokenCells(one.token)]);
  return [
    balances.length > 0 && table(`SOL balances${suffix}`, ['account', 'before', 'after', 'change'], balances.map(lamports)),
    tokens.length > 0 && table(`Token balances${suffix}`, ['account', 'mint', 'before', 'after', 'change'], tokens),
  ];
}

/** Two columns: what ran, and what it cost and changed. */
function executionColumns({ kind, details, explanation: { instructions, logs, compute_units: units, fee, balances } }, marks) {
  const suffix = { rejected: ', simulated', abandoned: ', rolled back' }[kind] ?? '';
  const cost = (name, value) => h('div', {}, h('dt', {}, name), h('dd', {}, value));
  const log = (text) => h('li', { class: /^Program \w+ failed: /.test(text) && 'bad' }, linked(text));
  return [
    [
      h('div', { class: 'card' }, h('h3', {}, 'Instructions'), instructionTree(instructions, details, marks)),
      h('div', { class: 'card' }, h('h3', {}, 'Logs'), logs.length
        ? h('ol', { class: 'logs scrolls', tabindex: 0, 'aria-label': 'Logs' }, logs.map(log))
        : remark('No program logged anything.')),
    ],
    // Preflight can refuse a transaction without running it, and then has no figures.
    balances.length > 0 && h('div', { class: 'card' },
      h('dl', { class: 'stats costs' },
        cost(kind === 'rejected' ? 'compute units, simulated' : 'compute units', units === null ? '–' : figure(units)),
        cost(suffix ? 'fee, not charged' : 'fee', `${figure(fee)} lamports`)),
      balanceTables(balances, suffix)),
  ];
}

function transactionStory(context, signature, answers) {
  const { past } = context;
  const chosen = chosenAnswers(context, answers);
  const compared = transactionComparison(context, signature, answers);
  if (!chosen.length) return [card('Outcome', silenceRemark(context, answers)), compared];
  const trace = traceOf(past, chosen);
  const outcome = outcomeOf(trace, chosenNode(context));
  const timeline = timelineCard(context, signature, trace.blocks);
  const [causes, profile, names] = debugCards(context, signature, outcome);
  const blame = blameOf(outcome);
  const [ran, changed] = outcome.explanation ? executionColumns(outcome, { blamed: blame.index, names }) : [];
  const fork = trace.blocks.find((block) => block.fork)?.fork;
  const lost = fork && lostForkCard(context, fork);
  const columns = ran ? [ran, [compared, lost, changed]] : [compared, lost];
  return [
    outcomeBanner(outcome, trace.bundle, blame),
    h('div', {}, causes),
    h('div', {}, timeline),
    h('div', { class: 'columns story' }, columns.map((cards) => h('div', {}, cards))),
    profile,
  ];
}

/** One report for each transaction, newest first. Failing in a block says more than any node's drop or rejection. */
function failuresOf({ past, moment }, answers) {
  const reports = answers.flatMap(({ facts }) => facts).filter(({ at }) => at <= moment.at || moment.at >= past.last);
  const bySignature = Map.groupBy(reports.sort((a, b) => a.at - b.at), ({ signature }) => signature);
  const decisive = (same) => same.find(({ kind }) => kind === 'failed') ?? same.findLast((failure) => !failure.is_expiry) ?? same.at(-1);
  return [...bySignature.values()].map(decisive).sort((a, b) => b.at - a.at);
}

function failureList(context) {
  const { past, source, ui, set } = context;
  const answers = source.ask('failures');
  if (!answers) return remark('Querying the nodes for failures…');
  if (source.isLive && !answers.length) return remark('No node answers.');
  const all = failuresOf(context, answers);
  if (!all.length) return remark('No recent transaction failed, was dropped or was rejected.');
  const ofKind = (kind) => all.filter((failure) => kind === 'all' || failure.kind === kind);
  const filter = (kind) =>
    button(`${kind} ${ofKind(kind).length}`, () => set({ failures: kind }), { 'aria-pressed': String(kind === ui.failures) });
  const row = ({ at, signature, kind, slot, why }) => {
    // What one node dropped or rejected, or what failed on a losing fork, may have landed since.
    const now = outcomeOf(traceOf(past, source.askWhenIdle(`transaction/${signature}`) ?? []));
    const later = { succeeded: 'succeeded', processed: 'processed', abandoned: 'rolled back' }[now.kind];
    const name = now.kind === kind && now.explanation?.error?.name;
    const reason = h('span', { class: 'why' }, name && !why.includes(name) && [h('b', {}, name), ': '], linked(why));
    const outcome = later ? badge(`${kind}, then ${later}`, 'grey') : badge(kind, 'bad');
    return [signatureLink(signature), outcome, h('time', {}, timeWords(past, at)), slot === null ? '' : slotLink(slot), reason];
  };
  const chosen = ofKind(ui.failures);
  const caption = `Recent failures${chosen.length > FAILURES_SHOWN ? `, the newest ${FAILURES_SHOWN}` : ''}`;
  return [
    h('div', { class: 'row', role: 'group', 'aria-label': 'Filter failures' }, ['all', 'failed', 'dropped', 'rejected'].map(filter)),
    table(caption, ['transaction', 'outcome', 'time', 'slot', 'reason'], chosen.slice(0, FAILURES_SHOWN).map(row)),
  ];
}

/** One transaction, or without a signature the feed and the recent failures. */
function transactionPage(context) {
  const { source, ui } = context;
  if (!ui.signature) return [feedPage(context), card('Failures', failureList(context))];
  const signature = ui.signature.split(/\W+/).find(isSignature);
  const title = pageTitle('Transaction', signature, signature && viewpointControls(context, { view: 'transaction', signature }, false));
  const say = (words) => [title, card('Outcome', h('p', {}, words))];
  if (!signature) return say('That is not a signature. A signature has about 88 letters and digits; an address has about 44.');
  const answers = source.ask(`transaction/${signature}`);
  if (!answers) return say('Querying the nodes…');
  if (!source.isLive && !answers.length) {
    return say('This recording keeps only the recent failures and the last transaction of each block. Others need a running cluster.');
  }
  if (!answers.length) return say('No node answers.');
  return [title, transactionStory(context, signature, answers)];
}
