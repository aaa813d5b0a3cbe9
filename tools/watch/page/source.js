// Where notes and answers come from: the server, or the recording in this file.

/** How long an answer of the server is shown before it is asked for again. */
const FRESH_MS = 1500;
const PATIENCE_MS = 70_000;

class Server {
  isLive = true;
  #asked = {};

  constructor(changed) {
    this.changed = changed;
  }

  async #fetch(path, options) {
    const response = await fetch(`/watch/${path}`, { signal: AbortSignal.timeout(PATIENCE_MS), ...options });
    if (!response.ok) throw new Error(await response.text());
    return response.json();
  }

  notes(next) {
    return this.#fetch(`notes/${next}`);
  }

  diagnosis() {
    return this.#fetch('diagnosis');
  }

  /** The answers to a question (src/question.rs), or nothing until they are here. */
  ask(path) {
    if (this.#asked.path !== path) this.#asked = { path, due: 0 };
    const asked = this.#asked;
    if (asked.due <= Date.now()) {
      asked.due = Infinity;
      this.#fetch(path).catch(() => asked.answers).then((answers) => {
        // Shreds are many, so they are asked for less often.
        const wait = answers?.length && path.startsWith('shreds') ? 10 * FRESH_MS : FRESH_MS;
        Object.assign(asked, { answers, due: Date.now() + wait });
        this.changed();
      });
    }
    return asked.answers;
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
  #asked = {};

  static async unpack(base64) {
    const bytes = Uint8Array.from(atob(base64), (letter) => letter.charCodeAt(0));
    const unpacked = new Blob([bytes]).stream().pipeThrough(new DecompressionStream('gzip'));
    return Object.assign(new Recording(), await new Response(unpacked).json());
  }

  ask(path) {
    if (this.#asked.path !== path) this.#asked = { path, answers: JSON.parse(this.answers[path] ?? '[]') };
    return this.#asked.answers;
  }
}
