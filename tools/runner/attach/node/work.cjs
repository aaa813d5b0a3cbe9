// Knows whether work goes on outside this thread. Such work keeps to real time, so no time may be skipped meanwhile.
'use strict';

const { createHook } = require('node:async_hooks');
const { subscribe } = require('node:diagnostics_channel');
const { isPromise } = require('node:util').types;
const { around, guarded } = require('./patch.cjs');

/** A validator that the suite starts is part of the cluster, and skips time with it. */
const VALIDATOR = /(^|[\s/])(solana-test-validator|surfpool)(\s|$)/;
/** The jobs that `node:crypto` runs in the thread pool. */
const CRYPTO_JOB = /^(ARGON2|CHECKPRIME|CIPHER|DERIVEBITS|HASH|KEY\w+|PBKDF2|RANDOM\w+|SCRYPT|SIGN|VERIFY)REQUEST$/;
/** With more workers and processes than this, the app counts as busy from then on. */
const HELPERS_MAX = 1024;

/** For each worker and child process, whether it still keeps this thread waiting. @type {Map<object, () => boolean>} */
const helpers = new Map();
let hasOverflowed = false;
let cryptoJobs = 0;

/** @param {import('node:events').EventEmitter} helper @param {() => boolean} isAwaited */
function watch(helper, isAwaited) {
    if (helpers.size === HELPERS_MAX) {
        hasOverflowed = true;
        return;
    }
    helpers.set(helper, isAwaited);
    // A process that fails to start never exits, but it closes.
    for (const ending of ['exit', 'close']) helper.once(ending, () => helpers.delete(helper));
}

/** A pool or a compiler service unrefs its idle members. @param {any} message */
function watchProcess({ process: child }) {
    watch(child, () => Boolean(child._handle?.hasRef()) && !VALIDATOR.test(child.spawnargs?.join(' ') ?? ''));
}

/** @param {any} message */
function watchWorker({ worker }) {
    const handle = Object.getOwnPropertySymbols(worker).find((symbol) => symbol.description === 'kHandle');
    watch(worker, () => !handle || Boolean(worker[handle]?.hasRef()));
}

/** An asynchronous job is given a callback, or returns a promise if it serves Web Crypto. @param {object} job */
function watchCryptoJob(job) {
    around(job, 'run', (_self, _args, proceed) => {
        const result = proceed();
        if (!isPromise(result)) return result;
        cryptoJobs++;
        return result.finally(() => cryptoJobs--);
    });
    Object.defineProperty(job, 'ondone', {
        configurable: true,
        set(callback) {
            cryptoJobs++;
            const value = (/** @type {unknown[]} */ ...args) => {
                cryptoJobs--;
                return Reflect.apply(callback, job, args);
            };
            Object.defineProperty(job, 'ondone', { value, writable: true });
        },
    });
}

function isPending() {
    if (hasOverflowed || cryptoJobs > 0 || [...helpers.values()].some((isAwaited) => isAwaited())) return true;
    // These are file operations, name lookups and connections that are being made.
    return process.getActiveResourcesInfo().some((name) => /Req|Connect/.test(name));
}

function install() {
    subscribe('child_process', watchProcess);
    subscribe('worker_threads', watchWorker);
    createHook({
        init(_id, type, _trigger, resource) {
            if (CRYPTO_JOB.test(type)) guarded(() => watchCryptoJob(resource));
        },
    }).enable();
}

module.exports = { install, isPending };
