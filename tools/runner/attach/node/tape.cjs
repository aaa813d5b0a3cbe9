// Attaches to tape. Subtests count as part of the test that defines them.
'use strict';

const { TestFile } = require('./cases.cjs');
const { kindOf, toPath } = require('./code.cjs');
const { runInScope } = require('./flows.cjs');
const { capture } = require('./frames.cjs');
const { around, before, onLoad } = require('./patch.cjs');
const { settings } = require('./run.cjs');
const { announceRunner } = require('./scopes.cjs');

/** @type {Map<string, import('./cases.cjs').File>} */
const files = new Map();

/** The file that is defining a test. */
function definingFile() {
    const names = capture(definingFile).map((frame) => frame.getFileName());
    const name = toPath(names.find((candidate) => kindOf(candidate) !== 'dependency') ?? process.argv[1]);
    const file = files.get(name) ?? new TestFile(name);
    files.set(name, file);
    return file;
}

/** @param {any} test @param {import('./cases.cjs').Case} added @param {unknown[]} failures */
function follow(test, added, failures) {
    if (test._cb) around(test, '_cb', (_self, _args, proceed) => runInScope(added.start(), proceed));
    test.on('test', (/** @type {unknown} */ subtest) => follow(subtest, added, failures));
    test.on('result', (/** @type {any} */ result) => {
        if (result.ok !== false || result.todo) return;
        failures[0] ??= result.operator === 'error' ? result.error : { name: 'AssertionError', message: result.name };
    });
}

/** @param {any} test */
function define(test) {
    const added = definingFile().add([test.name]);
    test._skip ||= !added.isSelected;

    /** @type {unknown[]} */
    const failures = [];
    follow(test, added, failures);
    test.prependListener('end', () => {
        if (test._skip) added.end('skipped');
        else added.end(failures.length > 0 ? 'failed' : 'passed', failures[0]);
    });
}

function install() {
    onLoad(/\/node_modules\/tape\/lib\/results\.js$/, ({ exports: Results }) => {
        announceRunner('tape');
        before(Results.prototype, 'push', (_, [test]) => define(test));
    });
    onLoad(/\/node_modules\/tape\/lib\/test\.js$/, ({ exports: Test }) => {
        if (settings.lift_timeouts) Test.prototype.timeoutAfter = () => {};
    });
}

module.exports = { install };
