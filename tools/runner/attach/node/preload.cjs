// `sundog test` loads this into every Node process of a suite, to tag requests with their origin and to report results.
'use strict';

const LOADED = Symbol.for('sundog.preload');
/** These run no product code, and tracing would only slow them down. */
const TOOLS = /\/(npm|npx|pnpm|pnpx|yarn|corepack|tsc|eslint|prettier)(-cli|-[\d.]+)?(\.[cm]?js)?$/;
const LOADER_FLAG = /--(import|(experimental-)?loader)\b/;

function attach() {
    // The thread that runs module hooks, such as those of tsx, makes many promises and no requests.
    if (Reflect.get(process, 'moduleLoadList').includes('NativeModule internal/modules/esm/worker')) return;

    // A loader compiles in memory, and Node discards the map of what it returns unless source maps are on.
    if (LOADER_FLAG.test(`${process.execArgv} ${process.env.NODE_OPTIONS}`)) {
        require('node:module').setSourceMapsSupport(true, { nodeModules: true, generatedCode: true });
    }

    const { guarded } = require('./patch.cjs');
    const parts = ['optimizer', 'flows', 'idle', 'ports', 'transports', 'node-test', 'mocha', 'jest', 'vitest', 'ava', 'tape'];
    for (const part of parts) guarded(() => require(`./${part}.cjs`).install());
}

// Deno honors NODE_OPTIONS too. It lacks the hooks that tracing needs, and may forbid even reading a variable.
if (!('Deno' in globalThis) && process.env._SUNDOG_ATTACH && !(LOADED in process) && !TOOLS.test(process.argv[1] ?? '')) {
    Object.defineProperty(process, LOADED, { value: true });
    try {
        attach();
    } catch {
        // The run's directory is gone, so there is nobody to report to.
    }
}
