// All notes so far (src/note.rs), sorted so that any moment is found quickly.

const COLOURS = range(6).map((index) => `node-${index}`);
const STRANGER = { name: 'another node', short: '?', colour: 'grey', share: 0 };
/** The kinds of notes that each node has a series of. */
const KINDS = ['state', 'vote', 'arrival', 'pace', 'usage', 'gossip', 'round'];
/** How long after it was cast a vote is looked for at other nodes. */
const ARRIVAL_MS = 2000;

/** Faults are noted as sentences (`NodeFault::sentence`). */
const faultsOf = (network, { place }) => network?.faults.filter((fault) => fault.startsWith(`node-${place} `)) ?? [];
const withholdsVotes = (network, node) => faultsOf(network, node).some((fault) => fault.endsWith(' withholds votes'));

/** Things with a time `at`, in its order. */
class Series {
  items = [];

  /** How many there are up to a time. */
  count(at) {
    let [low, high] = [0, this.items.length];
    while (low < high) {
      const middle = (low + high) >> 1;
      if (this.items[middle].at <= at) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  add(item) {
    this.items.splice(this.count(item.at), 0, item);
  }

  last(at) {
    return this.items[this.count(at) - 1];
  }

  /** The newest up to a time. */
  latest(at, most) {
    const count = this.count(at);
    return this.items.slice(Math.max(0, count - most), count);
  }

  between(after, at) {
    return this.items.slice(this.count(after), this.count(at));
  }

  /** Replaces everything from the first of these items up to a time. */
  replace(items, until) {
    const first = this.count(items[0].at - 1);
    this.items.splice(first, this.count(until) - first, ...items);
  }

  /** Keeps what still holds at a time, and all that is later. */
  forget(at) {
    this.items.splice(0, this.count(at) - 1);
  }
}

class Past {
  about = { title: '', members: [] };
  nodes = [];
  #byId = new Map();
  leaders = new Map();
  blocks = new Series();
  networks = new Series();
  events = new Series();
  diagnoses = new Series();
  /** The time up to which the diagnoses are those that the server has worked out from all notes. */
  diagnosedUntil = 0;
  broken;
  isAlpenglow = false;
  /** The name of the consensus protocol, once a note has shown it. */
  protocol;
  first = Infinity;
  last = 0;

  node(id) {
    return this.#byId.get(id) ?? STRANGER;
  }

  take({ about, notes }) {
    this.about = about;
    const total = sum(about.members.map(({ stake }) => stake)) || 1;
    this.nodes = about.members.map((member, place) => {
      const node = this.#byId.get(member.id) ?? Object.fromEntries(KINDS.map((kind) => [kind, new Series()]));
      const short = member.name.replace('node-', '').slice(0, 3);
      const colour = COLOURS[place % COLOURS.length];
      return Object.assign(node, member, { place, short, colour, share: (100 * member.stake) / total });
    });
    this.#byId = new Map(this.nodes.map((node) => [node.id, node]));
    for (const note of notes) this.#note(note);
  }

  takeDiagnoses({ changes, until }) {
    if (!changes.length || until <= this.diagnosedUntil) return;
    this.diagnosedUntil = until;
    this.diagnoses.replace(changes.map(([at, diagnosis]) => ({ at, ...diagnosis })), until);
  }

  #note({ at, node: id, what, code }) {
    const [[kind, facts]] = Object.entries(what);
    const node = this.#byId.get(id);
    if (kind === 'state') this.first = Math.min(this.first, at);
    this.last = Math.max(this.last, at);
    this.isAlpenglow ||= kind === 'round';
    if (this.isAlpenglow) this.protocol = 'Alpenglow';
    else if (kind === 'vote' && facts.tower.length) this.protocol = 'Tower BFT';
    if (kind === 'event') this.#event(at, node, facts, code);
    else if (kind === 'broken') this.events.add((this.broken = { at, words: `Invariant violated: ${facts}` }));
    else if (kind === 'leaders') facts.leaders.forEach((leader, offset) => this.leaders.set(facts.from + offset, leader));
    else if (kind === 'block') this.#block({ at, ...facts });
    else if (kind === 'network') this.networks.add({ at, ...facts });
    else if (kind === 'vote') this.node(facts.voter)[facts.voter === id ? 'vote' : 'arrival']?.add({ at, ...facts });
    else node?.[kind]?.add({ at, ...facts });
  }

  #event(at, node, words, code) {
    if (node) this.events.add({ ...nodeEvent(at, `${node.name} ${words}`), code });
    else this.events.add({ at, words, code });
  }

  /** Whether a vote entered the node's tower but was never sent. */
  isWithheld(node, vote) {
    if (!withholdsVotes(this.networks.last(vote.at), node)) return false;
    // A fault is noted a moment before or after it takes effect, so a vote that a peer saw overrules it.
    return !node.arrival.between(vote.at - 1, vote.at + ARRIVAL_MS).some(({ block }) => block[0] === vote.block[0]);
  }

  /** A node's newest votes up to a time, without those that it withheld. */
  sentVotes(node, at, most) {
    return votesOf(node).latest(at, most).filter((vote) => !this.isWithheld(node, vote));
  }

  /** A block is noted again if another node had it sooner. */
  #block(block) {
    const { items } = this.blocks;
    const later = items.slice(this.blocks.count(block.at)).find(({ key }) => `${key}` === `${block.key}`);
    if (later) items.splice(items.lastIndexOf(later), 1);
    this.blocks.add(block);
  }

  forget(at) {
    if (at <= this.first) return;
    this.first = at;
    const ofNodes = this.nodes.flatMap((node) => KINDS.map((kind) => node[kind]));
    for (const series of [this.blocks, this.networks, this.events, this.diagnoses, ...ofNodes]) series.forget(at);
    for (const slot of this.leaders.keys()) if (slot < this.blocks.items[0]?.key[0]) this.leaders.delete(slot);
  }
}

/** A node's votes as it cast them, or else as they arrived at another. */
const votesOf = (node) => (node.vote.items.length ? node.vote : node.arrival);
