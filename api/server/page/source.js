// Where notes and answers come from: the server, or the recording in this file.

/** How long an answer of the server is shown before it is asked for again. */
const FRESH_MS = 1000;
/** Answers that are large, expensive or constant stay for longer. */
const FRESH_MS_BY_PATH = [
  ['shreds/', 15_000], ['explore/poh/', 15_000], ['explore/abilities', 15_000], ['explore/holdings/', 3000],
  ['explore/debug/', 15_000],
  // Asking again could only lose the messages that have been evicted since.
  ['explore/gossip?until', Infinity],
];
/** What the server answers without asking the nodes. */
const OWN_PATHS = /^(notes|diagnosis|act|explore\/abilities)/;
/** How long silent nodes are named: a little longer than any view waits before it asks again. */
const SILENCE_SHOWN_MS = 20_000;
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
  /** The nodes that were missing from the latest answer, and when it arrived. */
  #silence = { nodes: [], at: 0 };
  #asked = new Map();
  #pending = 0;

  constructor(changed) {
    this.changed = changed;
  }

  async #fetch(path, options) {
    const response = await fetch(`/watch/${path}`, { signal: AbortSignal.timeout(PATIENCE_MS), ...options });
    if (!OWN_PATHS.test(path)) this.#silence = { nodes: JSON.parse(response.headers.get('x-sundog-silent') ?? '[]'), at: Date.now() };
    if (!response.ok) throw new Error(await response.text());
    return /^(explore|transaction)\//.test(path) ? parseExactly(await response.text()) : response.json();
  }

  notes(next) {
    return this.#fetch(`notes/${next}`);
  }

  diagnosis() {
    return this.#fetch('diagnosis');
  }

  /**
   * The answers to a query (validator/reports/src/queries), or nothing until they are here.
   * With `isChanging`, even those that are usually constant are refreshed every second.
   */
  ask(path, isChanging = false) {
    const [, freshMs] = FRESH_MS_BY_PATH.find(([start]) => path.startsWith(start)) ?? [path, FRESH_MS];
    return this.#ask(path, ({ answers }) => (answers?.length && !isChanging ? freshMs : FRESH_MS));
  }

  /** Like `ask`, for the rows of a list: one at a time and rarely, so that they leave the connections to the notes. */
  askWhenIdle(path) {
    return this.#pending ? this.#asked.get(path)?.answers : this.#ask(path, () => 15 * FRESH_MS);
  }

  #ask(path, freshMs) {
    const asked = cached(this.#asked, path, () => ({ at: 0 }));
    if (asked.at + freshMs(asked) <= Date.now()) {
      asked.at = Infinity;
      this.#pending += 1;
      this.#fetch(path, { headers: { 'x-sundog-silent': '1' } }).catch(() => asked.answers).then((answers) => {
        this.#pending -= 1;
        Object.assign(asked, { answers, at: Date.now() });
        this.changed();
      });
    }
    return asked.answers;
  }

  get silent() {
    return Date.now() - this.#silence.at < SILENCE_SHOWN_MS ? this.#silence.nodes : [];
  }

  get token() {
    return sessionStorage.getItem('token');
  }

  /** Gives an order, and tells what came of it. */
  act(order) {
    const headers = { 'content-type': 'application/json', 'x-sundog-token': this.token };
    const done = this.#fetch('act', { method: 'POST', headers, body: JSON.stringify(order) });
    return done.catch(({ message }) => ({ ok: false, message }));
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
}
