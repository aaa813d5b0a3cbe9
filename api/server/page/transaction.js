// A transaction: its outcome, why it failed, and its way from the wallet to finality or to where it was dropped.

const OUTCOMES = {
  succeeded: { colour: 'good', title: '✓ Succeeded' },
  processed: { colour: 'grey', title: 'Processed, not confirmed' },
  failed: { colour: 'bad', title: '✕ Failed' },
  rejected: { colour: 'bad', title: '✕ Rejected' },
  dropped: { colour: 'bad', title: '✕ Dropped' },
  'rolled-back': { colour: 'warn', title: 'Rolled back' },
  pending: { colour: 'grey', title: 'Pending' },
  stuck: { colour: 'warn', title: 'Pending, and cut off from the leaders' },
  unknown: { colour: 'grey', title: 'Unknown' },
};

function outcomeBanner({ kind, summary, explanation }, bundle, blame) {
  const { colour, title } = OUTCOMES[kind];
  const error = explanation?.error;
  const code = Number.isInteger(error?.code) && h('span', { class: 'grey' }, ` (error ${error.code}, 0x${error.code.toString(16)})`);
  return h('div', { id: 'outcome', role: 'status', class: `banner ${colour}` },
    h('h3', {}, title, kind === 'rejected' && explanation && ' by preflight', error && `: ${error.name ?? error.message ?? error.text}`),
    error?.name && h('p', {}, linked(error.message ?? error.text), code),
    blameFacts(blame),
    h('p', {}, linkedWithSlots(summary)),
    bundle && h('p', {}, 'It was sent in the bundle ', h('code', {}, bundle.id), `, which ${bundle.status === 'pending' ? 'is pending' : bundle.status}.`));
}

/** Before, after and change, from integers of the smallest unit. */
function amountCells([before, after], decimals) {
  const change = after === before ? '' : h('b', {}, after > before && '+', decimal(after - before, decimals));
  return [unbroken(decimal(before, decimals)), unbroken(decimal(after, decimals)), change && unbroken(change)];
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
  const suffix = { rejected: ', simulated', 'rolled-back': ', rolled back' }[kind] ?? '';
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

/** The server works out the outcome (validator/reports/src/telemetry/trace), for all nodes together and for each alone. */
function transactionStory(context, signature, page) {
  const chosen = chosenAnswers(context, page.nodes);
  const compared = transactionComparison(context, signature, page.nodes);
  if (!chosen.length) return [card('Outcome', silenceRemark(context, page.nodes)), compared];
  const { outcome } = chosenNode(context) ? chosen[0] : page;
  const blocks = chosen.flatMap(({ facts }) => facts.blocks);
  const eachBlock = new Map(blocks.filter(({ shred }) => shred !== null).map((block) => [block.slot, block]));
  const timeline = timelineCard(context, page.sections, [...eachBlock.values()]);
  const [causes, profile, names] = debugCards(context, signature, outcome);
  const blame = blameOf(outcome);
  const [ran, changed] = outcome.explanation ? executionColumns(outcome, { blamed: blame.index, names }) : [];
  const fork = blocks.find((block) => block.fork)?.fork;
  const lost = fork && lostForkCard(context, fork);
  const columns = ran ? [ran, [compared, lost, changed]] : [compared, lost];
  return [
    outcomeBanner(outcome, chosen.find(({ facts }) => facts.bundle)?.facts.bundle, blame),
    h('div', {}, causes),
    h('div', {}, timeline),
    h('div', { class: 'columns story' }, columns.map((cards) => h('div', {}, cards))),
    profile,
  ];
}

/** One transaction, or without a signature the feed and the recent failures. */
function transactionPage(context) {
  const { source, ui } = context;
  if (!ui.signature) return [feedPage(context), card('Failures', failureList(context))];
  const signature = ui.signature.split(/\W+/).find(isSignature);
  const title = pageTitle('Transaction', signature && [copyableKey(context, signature), viewpointControls(context, { view: 'transaction', signature }, false)]);
  const say = (words) => [title, card('Outcome', h('p', {}, words))];
  if (!signature) return say('That is not a signature. A signature has about 88 letters and digits; an address has about 44.');
  const answers = source.ask(`trace/${signature}`);
  if (!answers) return say('Querying the nodes…');
  if (!source.isLive && !answers.length) {
    return say('This recording keeps only the recent failures and the last transaction of each block. Others need a running cluster.');
  }
  if (!answers.length) return say('No node answers.');
  return [title, transactionStory(context, signature, answers[0].facts)];
}
