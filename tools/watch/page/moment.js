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
    this.#grow();
    this.#weigh();
    this.#judge();
  }

  leader(slot) {
    return this.past.leaders.has(slot) ? this.past.node(this.past.leaders.get(slot)) : undefined;
  }

  halted({ place }) {
    return ['down', 'paused'].find((kind) => this.network[kind].includes(place));
  }

  condition(node) {
    const state = node.state.last(this.at);
    const isHalted = this.past.diagnoses.last(this.at)?.state === 'halted';
    const trouble = isHalted && state?.trouble === 'behind' ? undefined : state?.trouble;
    const held = state?.why && (state.why.includes('does not vote') ? 'not voting' : 'waiting');
    return this.halted(node) ?? trouble ?? held ?? (state && (isHalted ? 'halted' : 'ok'));
  }

  /** The fault on the way from one node to another, if there is one. */
  fault(one, other) {
    const { groups, links } = this.network;
    if (groups[one.place] !== groups[other.place]) return { blocked: true, fault: 'partitioned' };
    const faults = links.filter(({ from, to }) => from === one.place && to === other.place);
    const fault = faults.map((link) => link.fault).join('; ');
    return fault ? { blocked: faults.some((link) => link.blocked), fault } : undefined;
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
      const block = { ...noted, slot: noted.key[0], below: this.block(noted.parent), share: 0 };
      this.bySlot.set(block.slot, [...this.versions(block.slot), block]);
      this.tree.push(block);
    }
  }

  /** Gives each block the stake whose last vote is for it or above it, and its heaviest child. */
  #weigh() {
    for (const node of this.past.nodes) {
      const voted = this.block(votesOf(node).last(this.at)?.block ?? []);
      if (voted) voted.share += node.share;
    }
    for (const block of this.tree.toReversed()) {
      block.end = block.heir?.end ?? block.slot;
      if (!block.below) continue;
      block.below.share += block.share;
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
