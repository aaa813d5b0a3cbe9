// A module hook that lets vitest.cjs wrap the functions of Vitest's runner, which is an ES module and exports few of them.
'use strict';

const WRAPPED = ['startTests', 'runFiles', 'runTest', 'withTimeout'];
const EPILOGUE = `\n;({ ${WRAPPED} } = process[Symbol.for('sundog.vitest')]({ ${WRAPPED}, getFn, setFn }));\n`;

/** @type {import('node:module').LoadHook} */
exports.load = async (url, context, nextLoad) => {
    const loaded = await nextLoad(url, context);
    if (loaded.format !== 'module' || !/\/(@vitest\/runner|vitest)\/dist\//.test(url)) return loaded;

    const source = typeof loaded.source === 'string' ? loaded.source : new TextDecoder().decode(loaded.source);
    const isRunner = [...WRAPPED, 'getFn', 'setFn'].every((name) => source.includes(`function ${name}(`));
    return isRunner ? { ...loaded, source: source + EPILOGUE } : loaded;
};
