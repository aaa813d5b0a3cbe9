// Notices when a test only waits, and asks the gateway to skip that time.
'use strict';

const { subscribe } = require('node:diagnostics_channel');
const { connect } = require('node:net');
const { setInterval } = require('node:timers');
const clock = require('./clock.cjs');
const { activity, untraced } = require('./flows.cjs');
const { guarded } = require('./patch.cjs');
const { emit, settings, toJson } = require('./run.cjs');
const work = require('./work.cjs');

const TICK_MS = 5;
/** A shorter wait is not worth a request. */
const WAIT_MIN_MS = 20;
const WAIT_MAX_MS = 60_000;
/** How many ticks pass after the gateway has declined. */
const BACKOFF_TICKS = 8;
/** How long web3.js reuses a blockhash. */
const BLOCKHASH_CACHE_MS = 30_000;

/** The running test that last made a request, and the gateway that it used. @type {{test: string, url: URL} | undefined} */
let watched;
/** HTTP requests without a response, apart from those that this process is serving itself. */
let inFlight = 0;
let seenActivity = 0;
let restingTicks = 0;
let hasSkipped = false;

/** @param {string | null} test @param {string | URL} url */
function noteRequest(test, url) {
    if (settings.skips_time && test) watched = { test, url: new URL(url) };
}

/** @param {string} test */
function noteEnd(test) {
    if (watched?.test !== test) return;
    // The next test must not inherit a blockhash that this one has waited out.
    if (hasSkipped) clock.setAhead(BLOCKHASH_CACHE_MS);
    watched = undefined;
    hasSkipped = false;
}

/** This uses a bare socket, which a suite's HTTP mocks do not see. @param {{test: string, url: URL}} asker @param {number} ms */
function ask({ test, url }, ms) {
    const origin = Buffer.from(toJson({ test, role: 'test' })).toString('base64');
    const socket = connect(Number(url.port), url.hostname.replace(/[[\]]/g, '')).unref();
    socket.write(`GET /sundog/skip/${ms} HTTP/1.1\r\nhost: sundog\r\nconnection: close\r\nx-sundog-origin: ${origin}\r\n\r\n`);

    let response = '';
    restingTicks = Infinity;
    socket.on('data', (bytes) => (response += bytes));
    socket.on('error', () => (response = ''));
    socket.on('close', () => guarded(() => accept(test, Number(response.split('\r\n\r\n')[1]))));
}

/** @param {string} test @param {number} ms */
function accept(test, ms) {
    restingTicks = ms > 0 ? 0 : BACKOFF_TICKS;
    if (!(ms > 0) || inFlight > 0 || watched?.test !== test) return;
    hasSkipped = true;
    clock.advance(ms);
    emit({ event: 'skip', test, ms });
}

function tick() {
    const wasBusy = activity() !== seenActivity;
    seenActivity = activity();
    if (!watched || !clock.canAdvance() || restingTicks-- > 0 || wasBusy || inFlight > 0 || work.isPending()) return;

    const waitMs = Math.floor(Math.min(clock.untilNextTimerMs(), WAIT_MAX_MS));
    if (waitMs >= WAIT_MIN_MS) ask(watched, waitMs);
}

function countRequests() {
    const fetching = new WeakSet();
    /** @param {string} channel @param {(message: any) => unknown} listener */
    const on = (channel, listener) => subscribe(channel, listener);

    on('undici:request:create', ({ request }) => {
        if (request.upgrade) return;
        fetching.add(request);
        inFlight++;
    });
    for (const ending of ['headers', 'error']) {
        on(`undici:request:${ending}`, ({ request }) => fetching.delete(request) && inFlight--);
    }
    on('http.client.request.start', ({ request }) => {
        inFlight++;
        request.once('close', () => inFlight--);
    });
    on('http.server.request.start', ({ response }) => {
        inFlight--;
        response.once('close', () => inFlight++);
    });
}

function install() {
    if (!settings.skips_time) return;
    // The clock must not see this timer, which would always be the next one.
    untraced(() => setInterval(() => guarded(tick), TICK_MS).unref());
    untraced(clock.tryMovingTimer);
    clock.install();
    work.install();
    countRequests();
}

module.exports = { install, noteRequest, noteEnd };
