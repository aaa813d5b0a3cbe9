// Attaches to node:test. Its classes are private, but every test is an async resource, which exposes their prototype.
'use strict';

const { createHook } = require('node:async_hooks');
const { isMainThread } = require('node:worker_threads');
const { TestFile, isFileSelected, openHook } = require('./cases.cjs');
const { markAsTest } = require('./code.cjs');
const { runInScope } = require('./flows.cjs');
const { after, around, before, guarded } = require('./patch.cjs');
const { settings } = require('./run.cjs');
const { announceRunner, closeScope, isSpawnedByRunner } = require('./scopes.cjs');

/** This process either spawns one child for each file, or runs all the files itself. */
const isCoordinator = process.execArgv.includes('--test');
/** @type {WeakMap<object, import('./cases.cjs').Case>} */
const cases = new WeakMap();
/** The test behind each `t`. @type {WeakMap<object, object>} */
const owners = new WeakMap();
/** @type {WeakMap<object, import('./scopes.cjs').Scope>} */
const hookScopes = new WeakMap();
/** @type {Map<string, import('./cases.cjs').File>} */
const files = new Map();
let isAttached = false;
let hasFailedTest = false;

function mainFile() {
    try {
        return require.resolve(process.argv[1]);
    } catch {
        return process.argv[1] ?? '[eval]';
    }
}

/** @param {string} name */
function fileNamed(name) {
    const file = files.get(name) ?? new TestFile(name);
    files.set(name, file);
    return file;
}

function attach() {
    if (isAttached) return;
    isAttached = true;
    announceRunner('node:test');
    if (isCoordinator) return;

    const file = fileNamed(mainFile());
    /** @type {unknown} */
    let uncaught;
    process.on('uncaughtExceptionMonitor', (error) => (uncaught ??= error));
    process.on('exit', (code) => {
        if (code !== 0 && !hasFailedTest) file.fail(uncaught ?? `the test file exited with code ${code}`);
    });
}

/** A file that is run without `--test` may make requests before it defines its first test. */
function attachIfImported() {
    if (process.env._SUNDOG_RUNNING) return;
    if (Reflect.get(process, 'moduleLoadList').includes('NativeModule test')) attach();
}

/** @param {any} test @returns {any[]} The test and its ancestors, outermost first, without the root. */
function lineage(test) {
    return test.parent ? [...lineage(test.parent), test] : [];
}

/** Subtests exist only once their parent runs, so their names must reveal the parent. @param {import('./cases.cjs').Case} test */
function leadsToSelection(test) {
    for (const name of settings.tests ?? []) {
        for (const { index } of name.matchAll(/ > /g)) {
            if (test.hasName(name.slice(0, index))) return true;
        }
    }
    return false;
}

/** @param {any} test */
function define(test) {
    if (settings.lift_timeouts) test.timeout = null;
    if (test.constructor.name !== 'Test') return;
    attach();
    if (test.loc?.file) markAsTest(test.loc.file);

    const line = lineage(test);
    const file = fileNamed((isCoordinator && line[0].loc?.file) || mainFile());
    // A subtest builds on its parent's id, which may carry a number.
    const depth = line.findLastIndex((ancestor) => cases.has(ancestor));
    const parent = cases.get(line[depth]);
    const titles = line.slice(depth + 1).map(({ name }) => name);
    const added = file.add(parent ? [parent.id.slice(`${file.name} > `.length), ...titles] : titles);
    cases.set(test, added);

    // Subtests are part of their parent's body, so they run with it, unless the selection picks among them.
    added.isSelected ||= leadsToSelection(added) || (parent !== undefined && !leadsToSelection(parent));
    if (added.isSelected) return;
    test.fn = () => {};
    test.skip();
}

/** @param {any} test @returns {boolean} */
function holdsSelection(test) {
    const isIncomplete = !test.parent || !test.buildPhaseFinished;
    return cases.get(test)?.isSelected ?? (isIncomplete || test.subtests.some(holdsSelection));
}

/** @param {any} test */
function report(test) {
    const found = cases.get(test);
    if (!found) return;
    if (test.isTodo || (test.skipped && (test.passed || test.cancelled))) return found.end('skipped');
    const failedSubtest = test.subtests.find((/** @type {any} */ subtest) => !subtest.passed && !subtest.isTodo);
    if (test.passed && !failedSubtest) return found.end('passed');

    // A test that a suite's hook cancelled has only a generic error of its own.
    const failedHook = lineage(test).find(({ error }) => error?.failureType === 'hookFailed');
    const error = failedHook?.error ?? test.error ?? failedSubtest?.error ?? 'a subtest failed';
    hasFailedTest = true;
    found.end('failed', error?.cause ?? error);
}

/** @param {any} prototype */
function patch(prototype) {
    after(prototype, 'createSubtest', (_, test) => define(test));
    after(prototype, 'getRunArgs', (test, { ctx }) => owners.set(ctx, test));
    // `postRun` starts the next test, and this one must have ended by then.
    before(prototype, 'postRun', report);

    around(prototype, 'run', (hook, _, proceed) => {
        if (hook.constructor.name !== 'TestHook') return proceed();
        const scope = guarded(() => {
            attach();
            if (settings.lift_timeouts) hook.timeout = null;
            return openHook(cases.get(owners.get(hook.getRunArgs()?.ctx) ?? hook));
        });
        if (scope) hookScopes.set(hook, scope);
        return proceed().finally(() => closeScope(scope));
    });
    around(prototype, 'runHook', (suite, _, proceed) => {
        return settings.tests && guarded(() => holdsSelection(suite)) === false ? Promise.resolve() : proceed();
    });
    before(prototype, 'runInAsyncScope', (test, args) => {
        const scope = hookScopes.get(test) ?? (test.skipped ? undefined : cases.get(test)?.start());
        if (scope) around(args, '0', (_self, _args, proceed) => runInScope(scope, proceed));
    });
}

function install() {
    if (process.env.NODE_TEST_CONTEXT && isMainThread && !isSpawnedByRunner && !isCoordinator) {
        if (!isFileSelected(mainFile())) process.exit(0);
        attach();
    }
    const hook = createHook({
        init(_id, type, _trigger, resource) {
            if (type !== 'Test' || !('createSubtest' in resource)) return;
            hook.disable();
            guarded(() => patch(Object.getPrototypeOf(resource)));
        },
    }).enable();
}

module.exports = { install, attachIfImported };
