// The cluster at one moment of the past.

/** The blocks that the tree of forks is drawn from. */
const TREE_BLOCKS = 400;
const NO_FAULTS = { groups: [], links: [], paused: [], down: [], faults: [] };

class Moment {
  constructor(past, at) {
    Object.assign(this, { past, at, network: past.networks.last(at) ?? NO_FAULTS });
    const known = past.nodes.filter((node) => node.state.last(at));
    const running = known.filter((node) => !this.halted(node));
    const states = (running.length ? running : known).map((node) => node.state.last(at));
    for (const level of ['clock', 'tip', 'confirmed', 'finalized']) {
      this[level] = Math.max(0, ...states.map((state) => state[level]));
    }
    this.pausedAt = states.toSorted((a, b) => b.confirmed - a.confirmed)[0]?.paused_at;
    this.#grow();
    this.#weigh();
    this.#judge();
  }

  /** Whether the slider is at its end. Nodes answer questions about that moment only. */
  get isLatest() {
    return this.at >= this.past.last;
  }

  leader(slot) {
    return this.past.leaders.has(slot) ? this.past.node(this.past.leaders.get(slot)) : undefined;
  }

  halted({ place }) {
    return ['down', 'paused'].find((kind) => this.network[kind].includes(place));
  }

  condition(node) {
    const state = node.state.last(this.at);
    const diagnosis = this.past.diagnoses.last(this.at);
    const isHalted = diagnosis?.state === 'halted';
    const trouble = isHalted && state?.trouble === 'behind' ? undefined : state?.trouble;
    const withheld = withholdsVotes(this.network, node) ? 'withholding votes' : undefined;
    const refusal = this.lockout(node) ? 'locked out' : 'not voting';
    const held = state?.holds && (state.holds.some(({ duty }) => duty === 'vote') ? refusal : 'waiting');
    const otherwise = isHalted ? 'halted' : this.#injected(node) ?? (diagnosis && 'ok');
    return this.halted(node) ?? withheld ?? trouble ?? held ?? (state && otherwise);
  }

  /** A node does not notice an injected fault at once, and some faults never. */
  #injected(node) {
    const { groups } = this.network;
    const side = sum(this.past.nodes.filter(({ place }) => groups[place] === groups[node.place]).map(({ share }) => share));
    const isTooSmall = this.past.isAlpenglow ? side < 60 : 3 * side <= 200;
    if (groups.length && isTooSmall) return 'partitioned';
    return faultsOf(this.network, node).length ? 'faulty' : undefined;
  }

  /** The vote whose lockout keeps a node off the heaviest fork, as the node itself reports it. */
  lockout(node) {
    const [state, vote] = [node.state, votesOf(node)].map((series) => series.last(this.at));
    const reasons = state?.holds?.map(({ text }) => text).join('\n');
    const [, slot, until] = reasons?.match(/the vote for (\d+) is locked out until (\d+)/)?.map(Number).map(ledgerSlot) ?? [];
    // A node notes a vote just before the state that follows from it.
    const isOver = slot === undefined || this.halted(node) || vote?.block[0] > until;
    return isOver ? undefined : { slot, until };
  }

  /** Every injected fault, in words. */
  faults() {
    const { groups, links, paused, down, faults } = this.network;
    const sides = [...Map.groupBy(groups.keys(), (place) => groups[place])].sort(([a], [b]) => a - b);
    const side = ([, places]) => (places.length > NODES_SHOWN ? `${places.length} nodes` : places.join(','));
    return [
      sides.length > 1 ? `partition ${sides.map(side).join(' | ')}` : [],
      down.map((place) => `node-${place} is down`),
      paused.map((place) => `node-${place} is paused`),
      faults,
      links.flatMap(({ from, to, fault }) => {
        const isMutual = links.some((back) => back.from === to && back.to === from && back.fault === fault);
        return isMutual && from > to ? [] : `node-${from} ${isMutual ? '↔' : '→'} node-${to}: ${fault}`;
      }),
    ].flat();
  }

  /** A node's region, and its round trip to each node, if the cluster has regions. */
  location({ place }) {
    return this.network.locations?.[place];
  }

  /** The fault on the way from one node to another, if there is one. */
  fault(one, other) {
    const { groups, links } = this.network;
    if (groups[one.place] !== groups[other.place]) return { blocked: true, fault: 'partitioned' };
    const faults = links.filter(({ from, to }) => from === one.place && to === other.place);
    const fault = faults.map((link) => link.fault).join('; ');
    return fault ? { blocked: faults.some((link) => link.blocked), fault } : undefined;
  }

  /** Whether a link is cut for one protocol. Such a fault is noted as `blocked (gossip, votes)`. */
  isCut(one, other, protocol) {
    const { blocked, fault = '' } = this.fault(one, other) ?? {};
    return blocked || fault.split('; ').some((words) => words.startsWith('blocked') && words.includes(protocol));
  }

  versions(slot) {
    return this.bySlot.get(slot) ?? [];
  }

  block([slot, hash]) {
    return this.versions(slot).find((block) => !hash || block.key[1] === hash);
  }

  #grow() {
    this.bySlot = new Map();
    this.tree = [];
    for (const noted of this.past.blocks.latest(this.at, TREE_BLOCKS).sort((a, b) => a.key[0] - b.key[0])) {
      if (this.block(noted.key)) continue;
      const block = { ...noted, slot: noted.key[0], below: this.block(noted.parent), share: 0, children: 0 };
      this.bySlot.set(block.slot, [...this.versions(block.slot), block]);
      this.tree.push(block);
    }
  }

  #lastSent(node) {
    return votesOf(node).latest(this.at, TREE_BLOCKS).findLast((vote) => !this.past.isWithheld(node, vote));
  }

  /** Gives each block the stake whose last sent vote is for it or above it, and its heaviest child. */
  #weigh() {
    for (const node of this.past.nodes) {
      const voted = this.block(this.#lastSent(node)?.block ?? []);
      if (voted) voted.share += node.share;
    }
    for (const block of this.tree.toReversed()) {
      block.end = block.heir?.end ?? block.slot;
      if (!block.below) continue;
      block.below.share += block.share;
      block.below.children += 1;
      if (!(block.below.heir?.share > block.share)) block.below.heir = block;
    }
  }

  /** Gives each block its fate, by where it stands to the newest confirmed one. */
  #judge() {
    const [confirmed] = this.versions(this.confirmed).toSorted((a, b) => b.share - a.share);
    let oldest = Infinity;
    for (let block = confirmed; block; block = block.below) {
      block.fate = block.slot <= this.finalized ? 'finalized' : 'confirmed';
      oldest = block.parent[0];
    }
    for (const block of this.tree) {
      const isAbove = block.slot > this.confirmed && (block.below === confirmed || block.below?.fate === 'open');
      block.fate ??= isAbove || block.slot <= oldest ? 'open' : 'abandoned';
    }
  }
}
