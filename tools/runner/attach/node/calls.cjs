// Tells calls into product code apart, and reports how each one ended.
'use strict';

const { executionAsyncId } = require('node:async_hooks');
const { inspect, types } = require('node:util');
const { position } = require('./frames.cjs');
const { guarded } = require('./patch.cjs');
const { emit, errorText, thread } = require('./run.cjs');

const { then } = Promise.prototype;
const LOOPS = new Set(['map', 'flatMap', 'forEach', 'from']);
let count = 0;

class Call {
    id = `${thread}.${++count}`;
    /** The test of the first request, and undefined until there is one. @type {string | null | undefined} */
    test;
    #isWatched = false;

    /** @param {NodeJS.CallSite} entry */
    constructor(entry) {
        this.entry = entry;
    }

    /** The caller has just subscribed to this promise, so one more handler hides no rejection. @param {Promise<unknown>} result */
    watch(result) {
        if (this.#isWatched) return;
        this.#isWatched = true;
        then.call(
            result,
            (value) => this.#report(() => evidentFailure(value)),
            (error) => this.#report(() => errorText(error)),
        );
    }

    /** @param {() => string | null} failure */
    #report(failure) {
        if (this.test === undefined) return;
        const error = guarded(failure);
        if (error !== undefined) emit({ event: 'call', call: this.id, test: this.test, failed: error !== null, error });
    }
}

/** Describes a returned value that plainly means failure. @param {any} value */
function evidentFailure(value) {
    if (value === false) return 'returned false';
    if (typeof value !== 'object' || value === null || types.isProxy(value)) return null;
    if (types.isNativeError(value) || value instanceof Error) return errorText(value);

    // The product's getters could have side effects.
    const isResponse = value[Symbol.toStringTag] === 'Response';
    const field = (/** @type {string} */ name) => (isResponse ? value[name] : Object.getOwnPropertyDescriptor(value, name)?.value);

    const error = field('error') || field('err');
    if (error && typeof error !== 'function') {
        return errorText(typeof error === 'object' && !error.message ? inspect(error) : error);
    }
    const status = field('status');
    if (typeof status === 'number' && status >= 400) return `returned status ${status}`;
    if (typeof status === 'string' && /^(failed|error|expired)$/i.test(status)) return `returned status ${status}`;
    const flag = ['ok', 'success'].find((name) => field(name) === false);
    return flag ? `returned ${flag}: false` : null;
}

/** The call that may still be on the stack. @type {{call: Call, caller: string, firstStep: string, lastStep: string} | undefined} */
let latest;

/**
 * Finds the call that a stack belongs to, before that call first yields. Frames have no identity, so a call counts as new
 * if it has another caller, or if it repeats the first step of the latest one.
 * @param {NodeJS.CallSite[]} frames
 * @param {number} depth The index of the outermost product frame.
 */
function callOnStack(frames, depth) {
    const entry = frames[depth];
    const callee = `${entry.getFileName()}:${entry.getEnclosingLineNumber()}:${entry.getEnclosingColumnNumber()}`;
    const caller = [executionAsyncId(), callee, ...frames.slice(depth + 1).map(position)].join();
    const inner = frames.slice(0, depth + 1);
    const step = inner.map(position).join();

    if (latest?.caller === caller) {
        // `Promise.all(items.map(send))` repeats its first step within one call.
        const loop = inner.findLastIndex((frame) => !frame.getFileName() && LOOPS.has(frame.getFunctionName() ?? ''));
        const isLooping = loop >= 0 && latest.lastStep.endsWith(inner.slice(loop).map(position).join());
        latest.lastStep = step;
        if (step !== latest.firstStep || isLooping) return latest.call;
    }
    latest = { call: new Call(entry), caller, firstStep: step, lastStep: step };
    return latest.call;
}

module.exports = { Call, callOnStack };
