// Hooks into other people's code without ever throwing into it.
'use strict';

const Module = require('node:module');
const { errorText, problem } = require('./run.cjs');

/**
 * Runs our own code, and reports its failure as a problem.
 * @template T
 * @param {() => T} action
 */
function guarded(action) {
    try {
        return action();
    } catch (error) {
        problem(`the Node preload failed: ${errorText(error)}`);
        return undefined;
    }
}

/**
 * Replaces a method. `proceed` calls the original with `args`, which the wrapper may change first.
 * @param {any} owner
 * @param {string} name
 * @param {(self: any, args: any[], proceed: () => any) => any} wrapper
 */
function around(owner, name, wrapper) {
    const original = owner[name];
    if (typeof original !== 'function') throw new Error(`this version has no function ${name}`);
    owner[name] = function (/** @type {any[]} */ ...args) {
        return wrapper(this, args, () => Reflect.apply(original, this, args));
    };
    // Runners pass a `done` callback to functions that declare a parameter for it.
    Object.defineProperty(owner[name], 'length', { value: original.length });
}

/** @param {any} owner @param {string} name @param {(self: any, args: any[]) => void} observer */
function before(owner, name, observer) {
    around(owner, name, (self, args, proceed) => {
        guarded(() => observer(self, args));
        return proceed();
    });
}

/** @param {any} owner @param {string} name @param {(self: any, result: any) => void} observer */
function after(owner, name, observer) {
    around(owner, name, (self, _, proceed) => {
        const result = proceed();
        guarded(() => observer(self, result));
        return result;
    });
}

/** @type {Map<RegExp, (loaded: {exports: any}) => void>} */
const patches = new Map();

/** Patches each matching CommonJS module once it has loaded. @param {RegExp} path @param {(loaded: {exports: any}) => void} patch */
function onLoad(path, patch) {
    patches.set(path, patch);
    if (patches.size > 1) return;
    after(Module.prototype, 'load', (loaded) => {
        for (const [pattern, apply] of patches) {
            if (pattern.test(loaded.filename)) apply(loaded);
        }
    });
}

/**
 * Patches an ES module, whose exports cannot be replaced, by adding a line to it as it loads. That line must call
 * `process[Symbol.for(key)]`, which is `patch`. The hook is then removed, so that the suite's own modules load without it.
 * @param {string} key
 * @param {(url: string, source: () => string) => string | undefined} epilogueFor Gives nothing for any other module.
 * @param {(internals: any) => unknown} patch
 * @returns {() => void} Removes the hook earlier.
 */
function onImport(key, epilogueFor, patch) {
    const hooks = Module.registerHooks({
        load(url, context, nextLoad) {
            const loaded = nextLoad(url, context);
            const epilogue = epilogueFor(url, () => String(loaded.source));
            return epilogue ? { ...loaded, source: `${loaded.source}\n;${epilogue}\n` } : loaded;
        },
    });
    Object.defineProperty(process, Symbol.for(key), {
        value(/** @type {unknown} */ internals) {
            hooks.deregister();
            return patch(internals);
        },
    });
    return () => hooks.deregister();
}

module.exports = { guarded, around, before, after, onLoad, onImport };
