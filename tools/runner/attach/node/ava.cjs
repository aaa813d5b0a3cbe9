// Attaches to AVA's workers, through the `test` function and the messages to the main process.
'use strict';

const { isMainThread, workerData } = require('node:worker_threads');
const { TestFile, openHook } = require('./cases.cjs');
const { runInScope } = require('./flows.cjs');
const { before, guarded, onImport, onLoad } = require('./patch.cjs');
const { settings } = require('./run.cjs');
const { announceRunner, closeScope } = require('./scopes.cjs');

const HOOKS = ['before', 'beforeEach', 'after', 'afterEach'];
const MODIFIERS = [...HOOKS, 'always', 'serial', 'only', 'failing'];
/** Each of these takes a condition, and returns a variant of `test`. */
const CONDITIONALS = ['skipIf', 'runIf'];
const KEY = 'sundog.ava';
const EPILOGUE = `import * as sundogState from './state.js'; import * as sundogOptions from './options.js';
process[Symbol.for('${KEY}')]({ handle, refs: sundogState.refs, options: sundogOptions });`;

/** A worker runs one file, whose titles AVA requires to be unique. @type {Map<string, import('./cases.cjs').Case>} */
const cases = new Map();

/** @param {import('./cases.cjs').File} file @param {any} message */
function report(file, { type, title, err, skip, todo }) {
    if (type === 'selected-test') cases.set(title, file.add([title]));
    if (type === 'selected-test' && (skip || todo)) cases.get(title)?.end('skipped');
    if (type === 'test-passed') cases.get(title)?.end('passed');
    if (type === 'hook-failed' || type === 'uncaught-exception') file.fail(err);
    if (type !== 'test-failed') return;

    // AVA wraps whatever a test throws in an assertion error of its own.
    const thrown = err.assertion ? undefined : err.originalError?.cause;
    cases.get(title)?.end('failed', thrown ?? { name: err.name, message: err.message || `${err.assertion} failed` });
}

/** @param {() => any} body */
function runHook(body) {
    const scope = guarded(() => openHook(undefined));
    const close = () => closeScope(scope);
    let result;
    try {
        return (result = runInScope(scope, body));
    } finally {
        Promise.resolve(result).then(close, close);
    }
}

/** @param {Function} body @param {string[]} modifiers */
function wrapBody(body, modifiers) {
    return new Proxy(body, {
        apply(_, self, [t, ...args]) {
            const proceed = () => Reflect.apply(body, self, [t, ...args]);
            if (settings.lift_timeouts) Reflect.set(t, 'timeout', Object.assign(() => {}, { clear() {} }));
            if (modifiers.some((name) => HOOKS.includes(name))) return runHook(proceed);

            // A macro's title is known only now, which is too late to skip its test.
            const test = cases.get(t.title);
            if (test?.isSelected === false) return modifiers.includes('failing') ? t.fail() : t.pass();
            return runInScope(test?.start(), proceed);
        },
    });
}

/** @param {any} chain `test`, or a variant such as `test.serial`. @param {string[]} modifiers */
function wrapChain(chain, modifiers) {
    const declare = (/** @type {any[]} */ ...args) => {
        const index = typeof args[0] === 'string' ? 1 : 0;
        const given = args[index];
        if (typeof given === 'function') args[index] = wrapBody(given, modifiers);
        else if (given?.exec) args[index] = { ...given, exec: wrapBody(given.exec, modifiers) };
        return chain(...args);
    };
    Object.assign(declare, chain, { default: declare });
    for (const name of MODIFIERS.filter((modifier) => chain[modifier])) {
        Reflect.set(declare, name, wrapChain(chain[name], [...modifiers, name]));
    }
    for (const name of CONDITIONALS.filter((conditional) => chain[conditional])) {
        Reflect.set(declare, name, (/** @type {unknown} */ condition) => wrapChain(chain[name](condition), modifiers));
    }
    return declare;
}

/** The worker stores `test` in `refs` once it knows its file, and the module `ava` exports it from there. @param {any} internals */
function patchWorker({ handle, refs, options }) {
    /** @param {any} chain */
    const attach = (chain) => {
        const file = new TestFile(options.get().file);
        const [owner, send] = isMainThread ? [handle, 'sendRaw'] : [handle.channel, 'postMessage'];
        before(owner, send, (_, [message]) => message?.ava && report(file, message.ava));
        announceRunner('ava');
        return wrapChain(chain, []);
    };
    let wrapped = refs.runnerChain;
    Object.defineProperty(refs, 'runnerChain', {
        get: () => wrapped,
        set(chain) {
            wrapped = guarded(() => attach(chain)) ?? chain;
        },
    });
}

/** A thread learns the name of its script only after the preload has run. */
function isWorker() {
    if (isMainThread) return /\/ava\/lib\/worker\/base\.js$/.test(process.argv[1] ?? '');
    return Boolean(workerData?.options?.file && workerData.options.projectDir);
}

function install() {
    if (settings.lift_timeouts && isMainThread && /\/(\.bin\/ava|ava\/entrypoints\/cli\.m?js)$/.test(process.argv[1] ?? '')) {
        const end = process.argv.indexOf('--');
        process.argv.splice(end < 0 ? process.argv.length : end, 0, '--timeout=24h');
    }
    if (!isWorker()) return;

    const epilogueFor = (/** @type {string} */ url) => (url.endsWith('/ava/lib/worker/channel.js') ? EPILOGUE : undefined);
    const stopWaiting = onImport(KEY, epilogueFor, (internals) => guarded(() => patchWorker(internals)));

    // Before AVA 8, these modules are CommonJS.
    onLoad(/\/ava\/lib\/worker\/channel\.cjs$/, stopWaiting);
    onLoad(/\/ava\/lib\/worker\/main\.cjs$/, (/** @type {any} */ loaded) => {
        const file = new TestFile(loaded.require('./options.cjs').get().file);
        before(loaded.require('./channel.cjs'), 'send', (_, [message]) => report(file, message));
        loaded.exports = wrapChain(loaded.exports, []);
        announceRunner('ava');
    });
}

module.exports = { install };
