// Exposes the functions of Vitest's runner, an ES module that exports few of them, by adding a line to it as it loads.
// `module.register` could do that, but it would route every later import through another thread.
'use strict';

const Module = require('node:module');
const { around } = require('./patch.cjs');

const PACKAGE = /\/(@vitest\/runner|vitest)\/dist\//;
const WRAPPED = ['startTests', 'runFiles', 'runTest', 'withTimeout'];
const EPILOGUE = `\n;({ ${WRAPPED} } = process[Symbol.for('sundog.vitest')]({ ${WRAPPED}, getFn, setFn }));\n`;

/** @param {Buffer | string | undefined} source */
function extend(source) {
    const isRunner = [...WRAPPED, 'getFn', 'setFn'].every((name) => source?.includes(`function ${name}(`));
    return isRunner ? `${source}${EPILOGUE}` : source;
}

/** @returns {() => void} Ends the interception. */
function interceptSources() {
    const registerHooks = Reflect.get(Module, 'registerHooks');
    if (registerHooks) {
        const hooks = registerHooks({
            /** @param {string} url @param {object} context @param {Function} nextLoad */
            load(url, context, nextLoad) {
                const loaded = nextLoad(url, context);
                return PACKAGE.test(url) ? { ...loaded, source: extend(loaded.source) } : loaded;
            },
        });
        return () => hooks.deregister();
    }

    // Before Node 22.15, the loader reads ES modules with this public function.
    const files = require('node:fs/promises');
    const { readFile } = files;
    around(files, 'readFile', (_, [url], proceed) => (PACKAGE.test(url?.href) ? proceed().then(extend) : proceed()));
    return () => (files.readFile = readFile);
}

/** @param {(functions: object) => object} patch Receives the runner's functions, and returns their replacements. */
function onRunnerLoad(patch) {
    const stop = interceptSources();
    Object.defineProperty(process, Symbol.for('sundog.vitest'), {
        value(/** @type {object} */ functions) {
            stop();
            return patch(functions);
        },
    });
}

module.exports = { onRunnerLoad };
