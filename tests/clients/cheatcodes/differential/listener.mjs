// Collects the notifications of subscriptions on one WebSocket.

import { once } from 'node:events';
import WebSocket from 'ws';
import { parse, stringify } from '../../../../clients/npm/json.js';
import { FINALIZED_MS, within } from '../../cluster.mjs';

export class Listener {
  #socket;
  #requests = [];
  #notifications = new Map();

  static async open(url) {
    const listener = new Listener();
    listener.#socket = new WebSocket(url).on('message', (text) => listener.#receive(parse(`${text}`)));
    await once(listener.#socket, 'open');
    return listener;
  }

  /** Returns a list that grows with each notification's value. */
  subscribe(method, ...params) {
    const subscribed = new Promise((resolve, reject) => this.#requests.push({ resolve, reject }));
    this.#socket.send(stringify({ jsonrpc: '2.0', id: this.#requests.length - 1, method, params }));
    return within(method, FINALIZED_MS, subscribed);
  }

  close() {
    this.#socket.terminate();
  }

  #receive({ id, result, error, params }) {
    if (params) this.#list(params.subscription).push(params.result.value);
    else if (error) this.#requests[id].reject(new Error(error.message));
    else this.#requests[id].resolve(this.#list(result));
  }

  #list(subscription) {
    if (!this.#notifications.has(subscription)) this.#notifications.set(subscription, []);
    return this.#notifications.get(subscription);
  }
}
