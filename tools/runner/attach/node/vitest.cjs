// Attaches to Vitest's workers, in the `forks` and `threads` pools.
'use strict';

const { isMainThread } = require('node:worker_threads');
const { TestFile, isFileSelected, openHook, selectedFiles } = require('./cases.cjs');
const { markAsTest } = require('./code.cjs');
const { runInScope } = require('./flows.cjs');
const { around, before, guarded } = require('./patch.cjs');
const { problem, settings } = require('./run.cjs');
const { announceRunner, closeScope, joinSuite } = require('./scopes.cjs');

/** @type {WeakMap<object, import('./cases.cjs').Case>} */
const cases = new WeakMap();
const patchedRunners = new WeakSet();
let isAwaitingRunner = false;

/** @param {any} runner */
function skipOtherFiles(runner) {
    announceRunner('vitest');
    isAwaitingRunner = false;
    if (patchedRunners.has(runner)) return;
    patchedRunners.add(runner);
    if (selectedFiles) runner.config.passWithNoTests = true;
    around(runner, 'importFile', (_, [file, purpose], proceed) => {
        guarded(() => markAsTest(file));
        return purpose !== 'collect' || isFileSelected(file) ? proceed() : undefined;
    });
}

/**
 * @param {any} vitest The runner's functions.
 * @param {import('./cases.cjs').File} file
 * @param {any} task A suite or a test.
 * @param {string[]} titles
 * @returns {boolean} Whether the task is or holds a selected test.
 */
function prepare(vitest, file, task, titles) {
    let isSelected = false;
    if (task.tasks) {
        for (const child of task.tasks) isSelected = prepare(vitest, file, child, [...titles, child.name]) || isSelected;
    } else {
        const added = file.add(titles);
        cases.set(task, added);
        isSelected = added.isSelected;
        if (task.mode === 'skip' || task.mode === 'todo') added.end('skipped');
        if (settings.lift_timeouts) task.retry = 0;
        const body = vitest.getFn(task);
        if (body) vitest.setFn(task, (/** @type {unknown[]} */ ...args) => runInScope(added.start(), () => body(...args)));
    }
    if (settings.tests && !isSelected) task.mode = 'skip';
    return isSelected;
}

/** @param {any} task @param {unknown} [suiteError] Vitest marks tests as skipped when their suite's hook fails. */
function report(task, suiteError) {
    const error = task.result?.errors?.[0] ?? suiteError;
    for (const child of task.tasks ?? []) report(child, error);
    if (task.result?.state === 'pass') cases.get(task)?.end('passed');
    else cases.get(task)?.end(task.result?.state === 'fail' || suiteError ? 'failed' : 'skipped', error);
}

/** @param {unknown} _ @param {any[]} args @param {() => unknown} proceed */
async function runHook(_, [context], proceed) {
    const scope = guarded(() => openHook(cases.get(context?.task)));
    try {
        return await runInScope(scope, proceed);
    } finally {
        closeScope(scope);
    }
}

/** @param {any} vitest The runner's functions, which this replaces. */
function patch(vitest) {
    before(vitest, 'startTests', (_, [, runner]) => skipOtherFiles(runner));
    before(vitest, 'withTimeout', (_, args) => {
        const [, , isHook] = args;
        if (isHook) around(args, '0', runHook);
        if (settings.lift_timeouts) args[1] = 0;
    });
    before(vitest, 'runFiles', (_, [tasks]) => {
        for (const task of tasks) {
            const file = new TestFile(task.filepath);
            if (task.result?.state === 'fail') file.fail(task.result.errors?.[0]);
            else prepare(vitest, file, task, []);
        }
    });
    around(vitest, 'runFiles', (_, [tasks], proceed) => proceed().finally(() => guarded(() => report({ tasks }))));
    around(vitest, 'runTest', (_, [task], proceed) => proceed().finally(() => guarded(() => report(task))));
    return vitest;
}

/** Adds the selected files to the command as filters, so that the others do not even get a worker. @param {string[]} files */
function filterCommand(files) {
    const [, , first] = process.argv;
    if (first && first !== 'run' && !first.startsWith('-')) return;
    if (first !== 'run' && process.argv.includes('run')) return;
    const allowsNone = process.argv.some((argument) => /pass-?with-?no-?tests/i.test(argument));
    process.argv.splice(first === 'run' ? 3 : 2, 0, ...files, ...(allowsNone ? [] : ['--passWithNoTests=true']));
}

function install() {
    if (isMainThread && /\/vitest(\.mjs)?$/.test(process.argv[1] ?? '')) {
        joinSuite();
        if (selectedFiles) filterCommand(selectedFiles);
        return;
    }

    // Whatever a worker starts inherits its variables.
    const isWorker = process.env.VITEST && (process.send || !isMainThread) && !process.env._SUNDOG_VITEST_WORKER;
    if (!isWorker) return;
    process.env._SUNDOG_VITEST_WORKER = '1';
    isAwaitingRunner = /\/(tinypool|vitest)\/dist\//.test(process.argv[1] ?? '') || !isMainThread;
    require('./vitest-loader.cjs').onRunnerLoad(patch);
}

/** Reports a worker that makes requests although its runner was never patched. */
function hasMissedVitest() {
    if (isAwaitingRunner) problem('cannot attach to Vitest; use its forks or threads pool, without a module loader such as tsx');
    return isAwaitingRunner;
}

module.exports = { install, hasMissedVitest };
