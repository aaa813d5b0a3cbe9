// Tracks which tests and hooks are running, and shares that with other processes, such as a server that a hook spawned.
'use strict';

const { readFileSync, renameSync, writeFileSync } = require('node:fs');
const { directory, emit, settings, thread, toJson } = require('./run.cjs');

/** One run of a test's body or of a hook. @typedef {{test: string | null, isHook: boolean}} Scope */

/** Files are loading, or the runner is between tests. @type {Scope} */
const OUTSIDE_TESTS = { test: null, isHook: true };
// Test files may run in parallel, so a child process prefers the file of the runner that spawned it.
const parentFile = process.env._SUNDOG_RUNNING;
const ownFile = `${directory}/running.${thread}`;
const sharedFile = `${directory}/running`;

/** @type {Set<Scope>} */
const open = new Set();
let hasRunner = false;
let isPartOfSuite = Boolean(parentFile);

/** A runner's main process runs the global set-up, even if workers run the tests. */
function joinSuite() {
    isPartOfSuite = true;
    process.env._SUNDOG_RUNNING = ownFile;
}

/** @param {string} name */
function announceRunner(name) {
    if (hasRunner) return;
    hasRunner = true;
    joinSuite();
    emit({ event: 'runner', name });
}

/** @param {string} file @param {Scope | undefined} scope */
function write(file, scope) {
    try {
        writeFileSync(`${ownFile}.new`, scope ? toJson(scope) : 'null');
        renameSync(`${ownFile}.new`, file);
    } catch {
        // The run is over.
    }
}

/** @param {string | undefined} file @returns {Scope | null} */
function read(file) {
    try {
        return file ? JSON.parse(readFileSync(file, 'utf8')) : null;
    } catch {
        return null;
    }
}

function publish() {
    const newest = [...open].at(-1);
    write(ownFile, newest ?? OUTSIDE_TESTS);
    write(sharedFile, newest);
}

/** @param {Scope} scope */
function openScope(scope) {
    open.add(scope);
    publish();
    return scope;
}

/** @param {Scope | undefined} scope */
function closeScope(scope) {
    if (scope && open.delete(scope)) publish();
}

/** Who is now responsible for work that `starter` began. Null in a plain script. @param {Scope | undefined} starter */
function responsibleScope(starter) {
    if (settings.only_test) return { test: settings.only_test, isHook: false };
    if (starter && (!starter.isHook || open.has(starter))) return starter;
    const running = [...open].at(-1) ?? read(hasRunner ? ownFile : parentFile);
    if (running) return running;

    // A process that is loading a test file has no part in the tests that run beside it.
    if (hasRunner) return OUTSIDE_TESTS;
    return read(sharedFile) ?? (isPartOfSuite ? OUTSIDE_TESTS : null);
}

module.exports = { isSpawnedByRunner: Boolean(parentFile), joinSuite, announceRunner, openScope, closeScope, responsibleScope };
