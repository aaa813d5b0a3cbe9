// Names for what is different in every run, so that the answers of two runs can be compared: `$alice` for an address,
// `<number>` for a slot.

/** Fields that hang on the time, the machine or the other validators: only the type of their values is compared.
 * They are listed by what a call must contain, a method or the name of a transaction. */
const VARYING = {
  always: [
    'slot', 'parentSlot', 'absoluteSlot', 'contextSlot', 'lastExtendedSlot', 'recentSlot', 'slotIndex', 'rootSlot',
    'lastVote', 'nextSlot', 'blockHeight', 'lastValidBlockHeight', 'epoch', 'activationEpoch', 'leaderScheduleEpoch',
    'blockhash', 'previousBlockhash', 'replacementBlockhash', 'recentBlockhash', 'parentBlockhash', 'hash', 'bumpSeed',
    'blockTime', 'timestamp', 'unixTimestamp', 'epochStartTimestamp', 'initializationTimestamp', 'lastUpdateTimestamp',
    'newMultiplierEffectiveTimestamp', 'credits', 'creditsObserved', 'epochCredits', 'votes', 'bits',
    'transactionCount', 'transactionIndex', 'blsPubkeyCompressed',
  ],
  // Their programs search the newest hashes, and the state of a vote account.
  '$new lookup table': ['computeUnitsConsumed', 'costUnits', 'logMessages'],
  '$new stake': ['computeUnitsConsumed', 'costUnits', 'logMessages'],
  // Only the hash of genesis, which a new cluster still lists, is free.
  SysvarRecentB1ockHashes11111111111111111111: ['lamportsPerSignature'],
  getBlock: ['lamports', 'postBalance'],
  getBlockCommitment: ['commitment', 'totalStake'],
  getBlockHeight: ['result'],
  getBlockProduction: ['$validator', 'firstSlot', 'lastSlot'],
  getBlockTime: ['result'],
  getBlocks: ['result'],
  getBlocksWithLimit: ['result'],
  getClusterNodes: [
    'featureSet', 'gossip', 'pubsub', 'rpc', 'serveRepair', 'shredVersion', 'tpu', 'tpuForwards', 'tpuForwardsQuic',
    'tpuQuic', 'tpuVote', 'tvu',
  ],
  getFirstAvailableBlock: ['result'],
  getHighestSnapshotSlot: ['full', 'incremental'],
  getLargestAccounts: ['address', 'lamports'],
  getLeaderSchedule: ['$validator', '$vote account'],
  getMaxRetransmitSlot: ['result'],
  getMaxShredInsertSlot: ['result'],
  getRecentPerformanceSamples: ['numSlots', 'numTransactions', 'numNonVoteTransactions'],
  getRecentPrioritizationFees: ['prioritizationFee'],
  getSlot: ['result'],
  getSupply: ['total', 'circulating', 'nonCirculating', 'nonCirculatingAccounts'],
  getTransactionCount: ['result'],
  getVoteAccounts: ['activatedStake'],
  minimumLedgerSlot: ['result'],
  rootSubscribe: ['result'],
  slotSubscribe: ['parent', 'root'],
  slotsUpdatesSubscribe: [
    'parent', 'numTransactionEntries', 'numSuccessfulTransactions', 'numFailedTransactions', 'maxTransactionsPerEntry',
  ],
  voteSubscribe: ['votePubkey', 'slots', 'signature'],
};

export class Names {
  #values = new Map();
  #names = new Map();

  /** From now on `$name` stands for `value`. Several values may share a name. */
  add(name, value) {
    const plain = typeof value === 'number' ? value : String(value);
    this.#values.set(`$${name}`, plain);
    if (typeof plain === 'string') this.#names.set(plain, `$${name}`);
    return value;
  }

  /** What `name` stands for. */
  get(name) {
    return this.#values.get(name);
  }

  /** A call with values in place of the names in it. */
  fill(call) {
    return JSON.parse(JSON.stringify(call), (_, value) => this.#values.get(value) ?? value);
  }

  /** The answer to a call with names in place of what is different in every run. */
  hide(call, answer) {
    const varying = new Set(['always', ...call].flatMap((part) => VARYING[part] ?? []));
    return this.#hide(answer, undefined, varying);
  }

  #hide(value, field, varying) {
    if (Array.isArray(value)) return distinct(unordered(value.map((item) => this.#hide(item, field, varying))));
    if (value !== null && typeof value === 'object') {
      const entries = Object.entries(value).map(([key, item]) => [this.#text(key), item]);
      return Object.fromEntries(entries.map(([key, item]) => [key, this.#hide(item, key, varying)]));
    }
    // A vote's latency is the number of slots that it took to land (Agave's `compute_vote_latency`). A busy cluster
    // can take longer than the recorded one, but no vote lands in the slot that it is for.
    if (field === 'latency' && Number.isInteger(value)) return Math.min(value, 1);
    // A large amount is parsed as text unless its digits happen to survive rounding, which must not matter.
    const isLarge = ['lamports', 'total', 'circulating'].includes(field) && value > Number.MAX_SAFE_INTEGER;
    if (varying.has(field) && value !== null) return isLarge ? '<number>' : `<${typeof value}>`;
    return typeof value === 'string' ? this.#text(value) : value;
  }

  /** A text, such as a line of a log, with names in it. */
  #text(text) {
    if (this.#names.has(text)) return this.#names.get(text);
    let named = text;
    for (const [value, name] of this.#names) named = named.replaceAll(value, name);
    return named;
  }
}

/** Runs differ in how many slots, votes and validators there are: items that look the same are shown once. */
function distinct(list) {
  const texts = list.map((item) => JSON.stringify(item));
  return list.filter((_, index) => !/<(number|string)>/.test(texts[index]) || texts.indexOf(texts[index]) === index);
}

/** The order in which accounts are answered is left open. */
function unordered(list) {
  const order = (one, other) => (JSON.stringify(one) < JSON.stringify(other) ? -1 : 1);
  return list.every((item) => item?.pubkey && item.account) ? list.sort(order) : list;
}
