// Attaches to Mocha 5 and later.
'use strict';

const { readFileSync } = require('node:fs');
const { setTimeout } = require('node:timers');
const { NO_TIMEOUT_MS, TestFile, isFileSelected, openHook } = require('./cases.cjs');
const { markAsTest } = require('./code.cjs');
const { runInScope } = require('./flows.cjs');
const { after, around, before, guarded, onLoad } = require('./patch.cjs');
const { settings } = require('./run.cjs');
const { announceRunner, closeScope, joinSuite } = require('./scopes.cjs');

const DEFINES_TESTS = /^(describe|context|suite|it|test)\b/m;
const AFFECTS_OTHER_FILES = /^(before|after|setup|teardown|suiteSetup|suiteTeardown|global|process\.env|chai\.|use\()/m;
/** The time for the report to be written, and for an idle web3.js to close its WebSocket. */
const EXIT_WAIT_MS = 600;

/** @type {WeakMap<object, import('./cases.cjs').Case>} */
const cases = new WeakMap();
/** @type {Map<string, import('./cases.cjs').File>} */
const files = new Map();
/** @type {import('./scopes.cjs').Scope | undefined} */
let runningHook;

/** @param {any} test */
function caseOf(test) {
    const known = cases.get(test);
    if (known) return known;
    const name = test.file ?? test.parent.file ?? process.argv[1];
    const file = files.get(name) ?? new TestFile(name);
    files.set(name, file);
    const added = file.add(test.titlePath());
    cases.set(test, added);
    return added;
}

/** Mocha itself skips the hooks of a suite that has no tests left. @param {any} suite */
function select(suite) {
    suite.tests = suite.tests.filter((/** @type {object} */ test) => caseOf(test).isSelected);
    suite.suites.forEach(select);
}

/** @param {any} runner @param {any} failed A test or a hook. @param {unknown} error */
function reportFailure(runner, failed, error) {
    if (failed.type === 'test') return caseOf(failed).end('failed', error);
    if (failed.type !== 'hook') return;
    closeScope(runningHook);

    // Mocha abandons the rest of the suite.
    failed.parent.eachTest((/** @type {any} */ test) => {
        const matchesGrep = (test.fullTitle().search(runner._grep) >= 0) !== Boolean(runner._invert);
        if (matchesGrep) caseOf(test).end(test.isPending() ? 'skipped' : 'failed', error);
    });
}

/** @param {any} runner */
function listen(runner) {
    announceRunner('mocha');
    /** @param {string} event @param {(test: any, error: unknown) => void} listener */
    const on = (event, listener) => runner.on(event, (/** @type {any[]} */ ...args) => guarded(() => listener(args[0], args[1])));
    on('start', () => select(runner.suite));
    on('pass', (test) => caseOf(test).end('passed'));
    on('pending', (test) => test.type === 'test' && caseOf(test).end('skipped'));
    on('fail', (failed, error) => reportFailure(runner, failed, error));
}

/** @param {any} runnable @param {any[]} args */
function begin(runnable, args) {
    closeScope(runningHook);
    if (runnable.type === 'test') return caseOf(runnable).start();

    const test = /^"(before|after) each"/.test(runnable.title) ? runnable.ctx.currentTest : undefined;
    const scope = openHook(test && caseOf(test));
    runningHook = scope;
    before(args, '0', () => closeScope(scope));
    return scope;
}

/** @param {any} prototype */
function patchRunnable(prototype) {
    around(prototype, 'run', (runnable, args, proceed) => runInScope(guarded(() => begin(runnable, args)), proceed));
    if (!settings.lift_timeouts) return;
    around(prototype, 'timeout', (_, args, proceed) => (args.length > 0 ? proceed() : NO_TIMEOUT_MS));
    around(prototype, 'retries', (_, args, proceed) => (args.length > 0 ? proceed() : 0));
}

/** All files share one process, so a file with root hooks or other set-up must still load. @param {string} file */
function mustLoad(file) {
    if (isFileSelected(file)) return true;
    const source = readFileSync(file, 'utf8');
    return !DEFINES_TESTS.test(source) || AFFECTS_OTHER_FILES.test(source);
}

/** @param {any} mocha @param {any[]} _ @param {() => any} proceed */
function loadFiles(mocha, _, proceed) {
    let loading = '';
    guarded(() => {
        announceRunner('mocha');
        mocha.files = mocha.files.filter(mustLoad);
        mocha.files.forEach(markAsTest);
        mocha.suite.on('pre-require', (/** @type {unknown} */ _context, /** @type {string} */ file) => (loading = file));
    });

    const fail = (/** @type {unknown} */ error) => {
        guarded(() => new TestFile(loading).fail(error));
        throw error;
    };
    try {
        return proceed()?.catch(fail);
    } catch (error) {
        return fail(error);
    }
}

/** A client waits forever to unsubscribe from a dead WebSocket, so Mocha would never exit. @param {any} _ @param {any[]} args */
function exitAfterTeardown(_, args) {
    after(args, '0', () => setTimeout(() => process.exit(), EXIT_WAIT_MS).unref());
}

function install() {
    // Files given with `--require` run before Mocha loads any test file.
    const isCommand = /\/_?mocha(\.js)?$/.test(process.argv[1] ?? '');
    if (isCommand) joinSuite();

    onLoad(/\/node_modules\/mocha[^/]*\/lib\/mocha\.c?js$/, ({ exports: Mocha }) => {
        patchRunnable(Mocha.Runnable.prototype);
        before(Mocha.Runner.prototype, 'run', listen);
        if (isCommand && settings.leaves_dead_socket) before(Mocha.prototype, 'run', exitAfterTeardown);
        // A retry runs a clone.
        after(Mocha.Test.prototype, 'clone', (test, clone) => cases.set(clone, caseOf(test)));
        around(Mocha.prototype, 'loadFiles', loadFiles);
        if (Mocha.prototype.loadFilesAsync) around(Mocha.prototype, 'loadFilesAsync', loadFiles);
    });
}

module.exports = { install };
