// Where notes and answers come from: the server, or the recording in this file.

/** How long an answer of the server is shown before it is asked for again. */
const FRESH_MS = 1000;
/** Answers that are large, expensive or constant stay for longer. */
const FRESH_MS_BY_PATH = [
  ['shreds/', 15_000], ['explore/poh/', 15_000], ['explore/abilities', 15_000], ['explore/holdings/', 3000],
  ['explore/debug/', 15_000], ['diagnoses', Infinity],
  // Asking again could only lose the messages that have been evicted since.
  ['explore/gossip?until', Infinity],
];
const PATIENCE_MS = 70_000;
/** Questions whose answers are kept: more than one view asks at once. The least recently asked is evicted. */
const ASKED_MAX = 32;

/** Parses JSON, with integers that a float might round as text. */
function parseExactly(json) {
  const quote = (token) => (/^-?\d{16,}$/.test(token) ? `"${token}"` : token);
  return JSON.parse(json.replace(/"[^"\\]*(?:\\.[^"\\]*)*"|-?\d[\d.eE+-]*/g, quote));
}

/** The entry for a path in a cache of questions, which `create` makes if it is missing. */
function cached(cache, path, create) {
  const entry = cache.get(path) ?? create();
  cache.delete(path);
  cache.set(path, entry);
  if (cache.size > ASKED_MAX) cache.delete(cache.keys().next().value);
  return entry;
}

class Server {
  isLive = true;
  #asked = new Map();
  /** The questions of the frame that is being drawn. */
  #shown = new Set();
  #pending = 0;

  constructor(changed) {
    this.changed = changed;
  }

  async #fetch(path, options) {
    const response = await fetch(`/watch/${path}`, { signal: AbortSignal.timeout(PATIENCE_MS), ...options });
    if (!response.ok) throw new Error(await response.text());
    return response;
  }

  async notes(next) {
    return (await this.#fetch(`notes/${next}`)).json();
  }

  async diagnosis() {
    return (await this.#fetch('diagnosis')).json();
  }

  /** Forgets the answers, because they are of an earlier run. */
  startOver() {
    this.#asked.clear();
  }

  /**
   * The answers to a query (validator/reports/src/queries), or nothing until they are here.
   * With `isChanging`, even those that are usually constant are refreshed every second.
   */
  ask(path, isChanging = false) {
    const [, freshMs] = FRESH_MS_BY_PATH.find(([start]) => path.startsWith(start)) ?? [path, FRESH_MS];
    // A node that was silent may be back.
    const lasts = ({ answers, silent }) => answers?.length && !isChanging && (!silent.length || freshMs === Infinity);
    const asked = this.#ask(path, (entry) => (lasts(entry) ? freshMs : FRESH_MS));
    this.#shown.add(asked);
    return asked.answers;
  }

  /** Like `ask`, for the rows of a list: one at a time and rarely, so that they leave the connections to the notes. */
  askWhenIdle(path) {
    return (this.#pending ? this.#asked.get(path) : this.#ask(path, () => 15 * FRESH_MS))?.answers;
  }

  #ask(path, freshMs) {
    const asked = cached(this.#asked, path, () => ({ at: -Infinity, silent: [] }));
    if (!asked.isPending && asked.at + freshMs(asked) <= Date.now()) this.#refresh(path, asked);
    return asked;
  }

  async #refresh(path, asked) {
    asked.isPending = true;
    this.#pending += 1;
    try {
      const response = await this.#fetch(path, { headers: { 'x-sundog-silent': '1' } });
      asked.answers = parseExactly(await response.text());
      asked.silent = JSON.parse(response.headers.get('x-sundog-silent') ?? '[]');
    } catch {
      // The last answers stay, and the page says that the cluster is not responding.
    }
    Object.assign(asked, { isPending: false, at: Date.now() });
    this.#pending -= 1;
    this.changed();
  }

  /** The nodes that are missing from the answers that were asked for since the last call. */
  takeSilent() {
    const silent = new Map([...this.#shown].flatMap((asked) => asked.silent).map((silence) => [silence.name, silence]));
    this.#shown.clear();
    return [...silent.values()];
  }

  get token() {
    return localStorage.getItem('token');
  }

  /** Gives an order, and tells what came of it. */
  async act(order) {
    const headers = { 'content-type': 'application/json', 'x-sundog-token': this.token };
    try {
      return await (await this.#fetch('act', { method: 'POST', headers, body: JSON.stringify(order) })).json();
    } catch ({ name, message }) {
      // Any other error is the browser's own, such as "Failed to fetch".
      return { ok: false, message: name === 'Error' ? message : 'The cluster did not respond, so the outcome of this command is unknown.' };
    }
  }
}

class Recording {
  isLive = false;
  #asked = new Map();

  static async unpack(base64) {
    const bytes = Uint8Array.from(atob(base64), (letter) => letter.charCodeAt(0));
    const unpacked = new Blob([bytes]).stream().pipeThrough(new DecompressionStream('gzip'));
    return Object.assign(new Recording(), await new Response(unpacked).json());
  }

  ask(path) {
    return cached(this.#asked, path, () => parseExactly(this.answers[path] ?? '[]'));
  }

  askWhenIdle(path) {
    return this.ask(path);
  }

  takeSilent() {
    return this.silent;
  }

  /** Why the file has nothing on a subject: `reason`, unless its simulation had no shreds or transactions at all. */
  whyMissing(reason) {
    return 'explore/gulfstream' in this.answers ? reason : 'It is of a simulation of consensus alone, not of full validators as with `sundog sim --chaos --whole`.';
  }
}
