// Sorts source files into product code, test code and dependencies.
'use strict';

const path = require('node:path');
const { fileURLToPath } = require('node:url');
const { settings } = require('./run.cjs');

/** @typedef {'product' | 'test' | 'dependency'} Kind */

const DEPENDENCY = /(^|\/)(node_modules|\.yarn)\/|(^|\/)\.pnp\./;
const TEST_FOLDER = /(^|\/)(tests?|specs?|e2e|fixtures|test[-_]?(utils|helpers)|__(tests?|mocks|fixtures)__)\//i;
const TEST_FILE = /[._-](test|spec)\.[^/]+$|(^|\/)((jest|vitest|vite|test[-_]?(utils|helpers))\.|\.mocharc)[^/]*$/i;
/** A full cache starts over. */
const CACHE_MAX = 20_000;
/** @type {Record<string, string>} */
const WILDCARDS = { '**/': '(.*/)?', '**': '.*', '*': '[^/]*', '?': '[^/]' };

const included = settings.product.filter((glob) => !glob.startsWith('!')).map(compile);
const excluded = settings.product.filter((glob) => glob.startsWith('!')).map((glob) => compile(glob.slice(1)));
const testFiles = new Set();
/** @type {Map<string, Kind>} */
const kinds = new Map();

/** @param {string} glob @returns {string} */
function translate(glob) {
    return glob.replace(/\*\*\/?|\{[^{}]*\}|[^\w/]/g, (token) => {
        if (token in WILDCARDS) return WILDCARDS[token];
        return token.length > 1 ? `(${token.slice(1, -1).split(',').map(translate).join('|')})` : `\\${token}`;
    });
}

/** @param {string} glob */
function compile(glob) {
    return new RegExp(`^${translate(path.resolve(settings.root, glob))}(/|$)`);
}

/** @param {string} name A path or a file URL. */
function toPath(name) {
    return name.startsWith('file:///') ? fileURLToPath(name) : name;
}

/** @param {string} name */
function relative(name) {
    return path.relative(settings.root, toPath(name));
}

/** @param {string} file @returns {Kind} */
function classify(file) {
    if (!path.isAbsolute(file) || path.dirname(file) === __dirname) return 'dependency';
    const name = relative(file);
    const otherwise = DEPENDENCY.test(name) ? 'dependency' : 'test';

    if (excluded.some((glob) => glob.test(file))) return otherwise;
    if (included.length > 0) return included.some((glob) => glob.test(file)) ? 'product' : otherwise;

    const isInTestFolder = !name.startsWith('../') && TEST_FOLDER.test(name);
    const isTest = testFiles.has(file) || isInTestFolder || TEST_FILE.test(name);
    return isTest || otherwise === 'dependency' ? otherwise : 'product';
}

/** @param {string | null | undefined} name A stack frame's file. */
function kindOf(name) {
    if (!name) return 'dependency';
    let kind = kinds.get(name);
    if (!kind) {
        if (kinds.size === CACHE_MAX) kinds.clear();
        kind = classify(toPath(name));
        kinds.set(name, kind);
    }
    return kind;
}

/** Notes that a file defines tests, whatever its name. @param {string} name */
function markAsTest(name) {
    const file = path.resolve(toPath(name));
    if (testFiles.has(file)) return;
    testFiles.add(file);
    kinds.clear();
}

module.exports = { toPath, relative, kindOf, markAsTest };
