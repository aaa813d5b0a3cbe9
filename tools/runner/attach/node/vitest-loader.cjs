// Exposes the functions of Vitest's runner, an ES module that exports few of them.
'use strict';

const { onImport } = require('./patch.cjs');

const KEY = 'sundog.vitest';
const PACKAGE = /\/(@vitest\/runner|vitest)\/dist\//;
const WRAPPED = ['startTests', 'runFiles', 'runTest', 'withTimeout'];
const EPILOGUE = `({ ${WRAPPED} } = process[Symbol.for('${KEY}')]({ ${WRAPPED}, getFn, setFn }));`;

/** @param {string} source */
function isRunner(source) {
    return [...WRAPPED, 'getFn', 'setFn'].every((name) => source.includes(`function ${name}(`));
}

/** @param {(functions: object) => object} patch Receives the runner's functions, and returns their replacements. */
function onRunnerLoad(patch) {
    onImport(KEY, (url, source) => (PACKAGE.test(url) && isRunner(source()) ? EPILOGUE : undefined), patch);
}

module.exports = { onRunnerLoad };
