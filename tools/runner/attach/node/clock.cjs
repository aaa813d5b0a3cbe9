// Moves this process's clocks and timers forward. Timers are found as async resources, which also covers those of
// `timers/promises`, of `AbortSignal.timeout` and of a runner's sandbox.
'use strict';

const { createHook } = require('node:async_hooks');
const { setTimeout } = require('node:timers');
const { around } = require('./patch.cjs');

/** @typedef {NodeJS.Timeout & {_idleStart: number, _idleTimeout: number, _destroyed: boolean}} Timer */

/** Further timers keep to real time. */
const TIMERS_MAX = 4096;
const NEVER_MS = 2 ** 31 - 1;

/** The timers, and when each is due if a skip has shortened its current round. @type {Map<Timer, {start: number, due: number} | null>} */
const timers = new Map();
let offsetMs = 0;
let hasMovedTimer = false;
/** Restarting this timer is the only way to read the clock that timers use. */
const probe = /** @type {Timer} */ (setTimeout(() => {}, NEVER_MS).unref());

function forgetFinished() {
    for (const timer of timers.keys()) {
        if (timer._destroyed || timer._idleTimeout < 0) timers.delete(timer);
    }
}

/** Each pending timer, with the milliseconds until it is due. */
function pending() {
    forgetFinished();
    const now = probe.refresh()._idleStart;
    return [...timers].map(([timer, moved]) => {
        const due = moved?.start === timer._idleStart ? moved.due : timer._idleStart + timer._idleTimeout;
        return { timer, leftMs: due - now };
    });
}

function untilNextTimerMs() {
    return Math.min(...pending().map(({ leftMs }) => leftMs));
}

/** Moves the clocks, and leaves the timers alone. @param {number} ms */
function setAhead(ms) {
    offsetMs += ms;
}

/** @param {number} ms */
function advance(ms) {
    setAhead(ms);
    // Timers that become due together must still fire in their order.
    for (const { timer, leftMs } of pending().sort((a, b) => a.leftMs - b.leftMs)) {
        timers.set(timer, shorten(timer, Math.max(1, Math.ceil(leftMs - ms))));
    }
}

/** Makes a timer's current round end in `ms`. @param {Timer} timer @param {number} ms */
function shorten(timer, ms) {
    const period = timer._idleTimeout;
    timer._idleTimeout = ms;
    timer.refresh();
    // The app may restart it, and then expects the whole period.
    timer._idleTimeout = period;
    return { start: timer._idleStart, due: timer._idleStart + ms };
}

/** The fields that move a timer are private to Node, so time stays real until a trial timer has fired early. */
function tryMovingTimer() {
    const trial = /** @type {Timer} */ (setTimeout(() => (hasMovedTimer = true), NEVER_MS).unref());
    if (Number.isFinite(trial._idleStart) && trial._idleTimeout === NEVER_MS && trial._destroyed === false) shorten(trial, 1);
}

function canAdvance() {
    return hasMovedTimer;
}

/** @param {typeof globalThis} realm */
function patchWallClocks(realm) {
    around(realm.Date, 'now', (_self, _args, proceed) => proceed() + offsetMs);
    const { now } = realm.Date;
    realm.Date = new Proxy(realm.Date, {
        construct: (target, args, subclass) => Reflect.construct(target, args.length > 0 ? args : [now()], subclass),
    });
    realm.Date.prototype.constructor = realm.Date;
    // Node can be built without Temporal.
    if (realm.Temporal) patchTemporal(realm.Temporal.Now);
}

/** @param {typeof Temporal.Now} now */
function patchTemporal(now) {
    around(now, 'instant', (_self, _args, proceed) => proceed().add({ milliseconds: offsetMs }));
    around(now, 'zonedDateTimeISO', (_self, _args, proceed) => proceed().add({ milliseconds: offsetMs }));
    const { zonedDateTimeISO } = now;
    around(now, 'plainDateTimeISO', (_, [zone]) => zonedDateTimeISO(zone).toPlainDateTime());
    around(now, 'plainDateISO', (_, [zone]) => zonedDateTimeISO(zone).toPlainDate());
    around(now, 'plainTimeISO', (_, [zone]) => zonedDateTimeISO(zone).toPlainTime());
}

function patchHrtime() {
    const { bigint: real } = process.hrtime;
    const bigint = () => real() + BigInt(offsetMs) * 1_000_000n;
    around(process, 'hrtime', (_self, _args, proceed) => {
        const [seconds, ns] = proceed();
        const movedNs = ns + (offsetMs % 1000) * 1e6;
        return [seconds + Math.floor(offsetMs / 1000) + Math.floor(movedNs / 1e9), movedNs % 1e9];
    });
    process.hrtime.bigint = bigint;
}

function install() {
    patchWallClocks(globalThis);
    around(performance, 'now', (_self, _args, proceed) => proceed() + offsetMs);
    around(process, 'uptime', (_self, _args, proceed) => proceed() + offsetMs / 1000);
    patchHrtime();
    createHook({
        init(_id, type, _trigger, resource) {
            if (type !== 'Timeout') return;
            if (timers.size === TIMERS_MAX) forgetFinished();
            if (timers.size < TIMERS_MAX) timers.set(/** @type {Timer} */ (resource), null);
        },
    }).enable();
}

module.exports = { install, tryMovingTimer, canAdvance, patchWallClocks, untilNextTimerMs, setAhead, advance };
