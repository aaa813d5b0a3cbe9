// Attaches to Jest through the events that jest-circus sends to the test environment.
'use strict';

const { isGeneratorFunction } = require('node:util').types;
const { NO_TIMEOUT_MS, TestFile, isFileSelected, openHook } = require('./cases.cjs');
const { patchWallClocks } = require('./clock.cjs');
const { runInScope } = require('./flows.cjs');
const { around, before, guarded, onLoad } = require('./patch.cjs');
const { problem, settings } = require('./run.cjs');
const { announceRunner, closeScope, joinSuite } = require('./scopes.cjs');

const RETRY_TIMES = Symbol.for('RETRY_TIMES');

/** Follows the run of one test file. */
class Listener {
    /** @type {WeakMap<object, import('./cases.cjs').Case>} */
    #cases = new WeakMap();
    /** What each test threw last. Jest may yet retry it. @type {Map<object, unknown>} */
    #failures = new Map();
    /** @type {import('./cases.cjs').Case | undefined} */
    #current;
    /** The unfinished runs of each hook, oldest first. @type {WeakMap<object, import('./scopes.cjs').Scope[]>} */
    #hookRuns = new WeakMap();

    /** @param {import('./cases.cjs').File} file @param {any} sandbox The file's global object. */
    constructor(file, sandbox) {
        this.file = file;
        this.sandbox = sandbox;
    }

    /** @param {any} event @param {any} state */
    handle({ name, test, hook, error }, state) {
        const found = this.#cases.get(test);
        switch (name) {
            case 'run_start':
                if (settings.lift_timeouts) this.sandbox[RETRY_TIMES] = 0;
                return this.#prepare(state.rootDescribeBlock, []);
            case 'test_start':
                return (this.#current = found);
            case 'hook_start':
                return this.#hookRuns.get(hook)?.push(openHook(hook.type.endsWith('Each') ? this.#current : undefined));
            case 'hook_success':
            case 'hook_failure':
                return closeScope(this.#hookRuns.get(hook)?.shift());
            case 'test_fn_start':
                return test.errors.length === 0 && found?.start();
            case 'test_fn_failure':
                // Jest later replaces an error of node:assert with plain text.
                return this.#failures.set(test, error);
            case 'test_skip':
            case 'test_todo':
                return found?.end('skipped');
            case 'test_done':
                return this.#finish(test);
            case 'run_finish':
                return this.#failures.forEach((cause, failed) => this.#cases.get(failed)?.end('failed', cause));
        }
    }

    /** @param {any} block @param {string[]} titles @returns {boolean} Whether the block holds a selected test. */
    #prepare(block, titles) {
        let holdsSelection = false;
        for (const child of block.children) {
            const path = [...titles, child.name];
            const isSelected = child.children ? this.#prepare(child, path) : this.#prepareTest(child, path);
            holdsSelection ||= isSelected;
        }

        if (settings.tests && !holdsSelection) block.hooks = [];
        for (const hook of block.hooks) {
            this.#hookRuns.set(hook, []);
            wrapBody(hook, () => this.#hookRuns.get(hook)?.at(-1));
        }
        return holdsSelection;
    }

    /** @param {any} test @param {string[]} titles */
    #prepareTest(test, titles) {
        const added = this.file.add(titles);
        this.#cases.set(test, added);
        if (!added.isSelected) test.mode = 'skip';
        wrapBody(test, () => added.start());
        return added.isSelected;
    }

    /** @param {any} test */
    #finish(test) {
        if (test.errors.length === 0) return this.#cases.get(test)?.end('passed');
        const error = this.#failures.get(test) ?? test.errors.flat()[0];
        if (test.invocations <= Number(this.sandbox[RETRY_TIMES])) this.#failures.set(test, error);
        else this.#cases.get(test)?.end('failed', error);
    }
}

/** @param {any} runnable @param {() => import('./scopes.cjs').Scope | undefined} scope */
function wrapBody(runnable, scope) {
    if (settings.lift_timeouts) runnable.timeout = NO_TIMEOUT_MS;
    // Jest drives a generator itself, and would not recognize a wrapped one.
    if (!runnable.fn || isGeneratorFunction(runnable.fn)) return;
    around(runnable, 'fn', (_self, _args, proceed) => runInScope(guarded(scope), proceed));
}

/** @param {unknown} _ @param {any[]} args @param {() => Promise<unknown>} proceed */
async function runFile(_, [, , environment, , testPath], proceed) {
    const listener = guarded(() => {
        const created = new Listener(new TestFile(testPath), environment.global);
        if (settings.skips_time) patchWallClocks(environment.global);
        environment.handleTestEvent ??= () => {};
        before(environment, 'handleTestEvent', (_self, [event, state]) => created.handle(event, state));
        return created;
    });
    try {
        return await proceed();
    } catch (error) {
        listener?.file.fail(error);
        throw error;
    }
}

function install() {
    onLoad(/\/jest-circus\/(build\/)?runner\.js$/, (loaded) => {
        announceRunner('jest');
        const adapter = { run: loaded.exports.default ?? loaded.exports };
        around(adapter, 'run', runFile);
        loaded.exports = adapter.run;
    });
    onLoad(/\/@jest\/test-sequencer\/build\/index\.js$/, ({ exports }) => {
        joinSuite();
        before(exports.default.prototype, 'sort', (_, args) => {
            const selected = args[0].filter((/** @type {{path: string}} */ test) => isFileSelected(test.path));
            // Jest fails a run without files.
            args[0] = selected.length > 0 ? selected : args[0].slice(0, 1);
        });
    });
    onLoad(/\/jest-jasmine2\/build\/index\.js$/, () => problem('jest-jasmine2 is not supported; use jest-circus'));
}

module.exports = { install };
