// Tells calls into product code apart, and reports how each one ended.
'use strict';

const { executionAsyncId } = require('node:async_hooks');
const { kindOf } = require('./code.cjs');
const { position } = require('./frames.cjs');
const { returned, thrown } = require('./outcomes.cjs');
const { guarded } = require('./patch.cjs');
const { emit, thread } = require('./run.cjs');

const { then } = Promise.prototype;
/** Taken before a suite can fake it. */
const nanoseconds = process.hrtime.bigint;
const LOOPS = new Set(['map', 'flatMap', 'forEach', 'from']);
let count = 0;

class Call {
    id = `${thread}.${++count}`;
    /** The test of the first request, and undefined until there is one. @type {string | null | undefined} */
    test;
    hasReturned = false;
    #isWatched = false;
    #askedAt = 0n;

    /** @param {NodeJS.CallSite} entry @param {NodeJS.CallSite[]} callers */
    constructor(entry, callers) {
        this.entry = entry;
        this.isFromTestFile = callers.some((frame) => kindOf(frame.getFileName()) === 'test');
    }

    /** @param {string | null} test */
    noteRequest(test) {
        this.test ??= test;
        this.#askedAt = nanoseconds();
    }

    /** The caller has just subscribed to this promise, so one more handler hides no rejection. @param {Promise<unknown>} result */
    watch(result) {
        if (this.#isWatched) return;
        this.#isWatched = true;
        then.call(
            result,
            (value) => this.#report(() => returned(value)),
            (error) => this.#report(() => thrown(error)),
        );
    }

    /** @param {() => object} describe */
    #report(describe) {
        this.hasReturned = true;
        if (this.test === undefined) return;
        const outcome = guarded(describe);
        const waited = Number((nanoseconds() - this.#askedAt) / 1000n);
        if (outcome) emit({ event: 'call', call: this.id, test: this.test, waited_micros: waited, ...outcome });
    }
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
    latest = { call: new Call(entry, frames.slice(depth + 1)), caller, firstStep: step, lastStep: step };
    return latest.call;
}

/** @typedef {Call} ProductCall */

module.exports = { callOnStack };
