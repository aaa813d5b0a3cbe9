// Sends requests straight to a localnet. `fetch` and the global agent may be set up to use a proxy, which cannot reach it.

const { Agent, request } = require('node:http');
const { text } = require('node:stream/consumers');

const agent = new Agent();

/**
 * @param {string} url
 * @param {string} body JSON text.
 * @param {number} timeoutMs
 */
async function post(url, body, timeoutMs) {
  const signal = AbortSignal.timeout(timeoutMs);
  const options = { method: 'POST', headers: { 'content-type': 'application/json' }, agent, signal };
  try {
    /** @type {import('node:http').IncomingMessage} */
    const response = await new Promise((resolve, reject) => request(url, options, resolve).on('error', reject).end(body));
    return { status: response.statusCode, statusText: response.statusMessage, text: await text(response) };
  } catch (error) {
    throw signal.aborted ? signal.reason : error;
  }
}

module.exports = { post };
