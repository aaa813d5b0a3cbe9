// Describes what a call returned or threw by its structure, so that the verdict need not read its wording.
'use strict';

const { inspect, types } = require('node:util');
const { kindOf } = require('./code.cjs');
const { errorText } = require('./run.cjs');

/** Further fields, deeper levels and further signatures are left out, which keeps an event within its line. */
const FIELDS_MAX = 32;
const DEPTH_MAX = 3;
const SIGNATURES_MAX = 8;
const SIGNATURE = /^[1-9A-HJ-NP-Za-km-z]{80,88}$/;
/** Short enough not to be an address, so it is the same in every run. */
const LABEL = /^\p{L}[\p{L}_ -]{0,23}$/u;
const FIELD_NAME = /^\w{1,24}$/;

/** Stands for a value, without the parts that differ from run to run. @param {unknown} value */
function tokenOf(value) {
    if (value === null || value === undefined) return 'null';
    if (typeof value === 'string') return LABEL.test(value) || value === '' ? `'${value}'` : 'text';
    if (typeof value === 'boolean') return String(value);
    if (typeof value === 'number' || typeof value === 'bigint') return /^\d$/.test(String(value)) ? String(value) : 'number';
    return Array.isArray(value) ? `list of ${value.length}` : 'object';
}

/** The product's getters could have side effects, so this reads stored data only. @param {any} value @param {string} name */
function fieldOf(value, name) {
    return value[Symbol.toStringTag] === 'Response' ? value[name] : Object.getOwnPropertyDescriptor(value, name)?.value;
}

/** @param {any} value @returns {string[]} */
function namesIn(value) {
    if (typeof value !== 'object' || value === null || types.isProxy(value) || ArrayBuffer.isView(value)) return [];
    // The limbs of a big number, such as a public key, are different in every run.
    if (Object.hasOwn(value, 'words') && Object.hasOwn(value, 'negative')) return [];
    return Object.keys(Array.isArray(value) ? value.slice(0, FIELDS_MAX) : value).filter((name) => FIELD_NAME.test(name));
}

/** A token for each field by its path, outermost first, and the signatures among them. @param {unknown} root */
function survey(root) {
    /** @type {Record<string, string>} */
    const shape = {};
    const signatures = [];
    const fields = [{ path: 'result', value: root, depth: 0 }];
    for (const { path, value, depth } of fields) {
        shape[path] = tokenOf(value);
        if (typeof value === 'string' && SIGNATURE.test(value)) signatures.push(value);
        if (depth === DEPTH_MAX) continue;
        for (const name of namesIn(value).slice(0, FIELDS_MAX - fields.length)) {
            fields.push({ path: `${path}.${name}`, value: fieldOf(value, name), depth: depth + 1 });
        }
    }
    return { shape, signatures: signatures.slice(0, SIGNATURES_MAX) };
}

/** Describes a returned value that is an error by convention. @param {any} value */
function evidentFailure(value) {
    if (value === false) return 'returned false';
    if (typeof value !== 'object' || value === null || types.isProxy(value)) return null;
    if (types.isNativeError(value) || value instanceof Error) return errorText(value);

    const error = fieldOf(value, 'error') || fieldOf(value, 'err');
    if (error && typeof error !== 'function') {
        return errorText(typeof error === 'object' && !error.message ? inspect(error) : error);
    }
    const status = fieldOf(value, 'status');
    if (typeof status === 'number' && status >= 400) return `returned status ${status}`;
    const flag = ['ok', 'success'].find((name) => fieldOf(value, name) === false);
    return flag ? `returned ${flag}: false` : null;
}

/** @param {unknown} value */
function returned(value) {
    const error = evidentFailure(value);
    return { failed: error !== null, error, ...survey(value) };
}

/** @param {any} error */
function thrown(error) {
    const maker = /^\s+at (?:.*?\()?(.*):\d+:\d+\)?$/m.exec(String(error?.stack))?.[1];
    return {
        failed: true,
        error: errorText(error),
        error_type: String(error?.constructor?.name),
        is_passed_on: maker !== undefined && kindOf(maker) === 'dependency',
        signatures: survey(error).signatures,
    };
}

module.exports = { returned, thrown };
