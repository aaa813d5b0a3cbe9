// Adds the origin to requests for the gateway. It does so below the public APIs, where a suite's spies do not see it.
'use strict';

const { subscribe } = require('node:diagnostics_channel');
const { ClientRequest } = require('node:http');
const { setImmediate } = require('node:timers');
const { origin } = require('./origin.cjs');
const { before, guarded } = require('./patch.cjs');
const { LOOPBACK, isGateway, problem } = require('./run.cjs');

const HEADER = 'x-sundog-origin';

/** @param {string | URL} url */
function headerValue(url) {
    return Buffer.from(origin(url)).toString('base64');
}

/** Covers `fetch` and every copy of undici. @param {any} message */
function tagFetch({ request }) {
    if (!isGateway(request.origin) || request.headers.includes(HEADER)) return;
    request.addHeader(HEADER, headerValue(request.origin));
}

/** @param {ClientRequest} request @param {any[]} args The request line, and the headers. */
function tagHttp(request, args) {
    const url = `http://${request.getHeader('host')}`;
    if (!LOOPBACK.test(request.host) || !isGateway(url)) return;
    if (!request.hasHeader(HEADER)) args[0] += `${HEADER}: ${headerValue(url)}\r\n`;
    if (request.hasHeader('sec-websocket-key')) request.prependOnceListener('upgrade', (_, socket) => findWs(socket));
}

/**
 * `ws` stores itself on its socket before it listens there. This finds it even in a bundle or in Jest's sandbox.
 * @param {any} socket
 */
function findWs(socket) {
    let isFound = false;
    const look = () => {
        const key = Object.getOwnPropertySymbols(socket).find((symbol) => symbol.description === 'websocket');
        if (isFound || !key) return;
        isFound = true;
        guarded(() => before(socket[key]._sender, 'send', (_, args) => tagMessage(args)));
    };
    socket.on('newListener', look);
    setImmediate(() => {
        socket.off('newListener', look);
        if (!isFound && !socket.destroyed) problem('the messages of an unknown WebSocket client have no call sites');
    });
}

/** Adds a member to each JSON-RPC request in a message. @param {any[]} args The arguments of `send`. */
function tagMessage(args) {
    const [data] = args;
    if (typeof data !== 'string' && !Buffer.isBuffer(data)) return;
    const text = data.toString();
    let parsed;
    try {
        parsed = JSON.parse(text);
    } catch {
        return;
    }
    if (![parsed].flat().every((request) => request?.method && !request.sundog)) return;

    // Serializing the message again would round its 64-bit integers.
    const member = `,"sundog":${origin(undefined, parsed.method === 'signatureSubscribe')}}`;
    let depth = 0;
    const tagged = text.replace(/"[^"\\]*(?:\\.[^"\\]*)*"|[{}]/g, (token) => {
        if (token === '{') depth++;
        return token === '}' && --depth === 0 ? member : token;
    });
    args[0] = typeof data === 'string' ? tagged : Buffer.from(tagged);
}

function install() {
    subscribe('undici:request:create', (message) => guarded(() => tagFetch(message)));
    before(ClientRequest.prototype, '_storeHeader', tagHttp);
    if (typeof WebSocket !== 'function') return;
    before(WebSocket.prototype, 'send', (socket, args) => {
        if (isGateway(socket.url)) tagMessage(args);
    });
}

module.exports = { install };
