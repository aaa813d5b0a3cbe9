// `sundog test` loads this into every Node process of a suite, to tag requests with their origin and to report results.
'use strict';

const LOADED = Symbol.for('sundog.preload');
/** These run no product code, and tracing would only slow them down. */
const TOOLS = /\/(npm|npx|pnpm|pnpx|yarn|corepack|tsc|eslint|prettier)(-cli|-[\d.]+)?(\.[cm]?js)?$/;
const OTHER_RUNNERS = /\/node_modules\/(?:\.bin\/|@)?(ava|jasmine|tap|tape|uvu|playwright|cucumber-js)(\/|$)/;

function attach() {
    // The thread that runs module hooks, such as those of tsx, makes many promises and no requests.
    if (Reflect.get(process, 'moduleLoadList').includes('NativeModule internal/modules/esm/worker')) return;

    const other = OTHER_RUNNERS.exec(process.argv[1] ?? '')?.[1];
    if (other) require('./run.cjs').problem(`${other} is not supported, so its tests count as one plain script`);

    const { guarded } = require('./patch.cjs');
    const parts = ['flows', 'transports', 'node-test', 'mocha', 'jest', 'vitest'];
    for (const part of parts) guarded(() => require(`./${part}.cjs`).install());
}

if (process.env._SUNDOG_ATTACH && !(LOADED in process) && !TOOLS.test(process.argv[1] ?? '')) {
    Object.defineProperty(process, LOADED, { value: true });
    try {
        attach();
    } catch {
        // The run's directory is gone, so there is nobody to report to.
    }
}
