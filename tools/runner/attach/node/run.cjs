// The directory that `sundog test` shares with the suite: settings and ports come in, and events go out.
'use strict';

// These are taken before a suite can mock them.
const { existsSync, openSync, readFileSync, realpathSync, writeSync } = require('node:fs');
const { stripVTControlCharacters } = require('node:util');
const { threadId } = require('node:worker_threads');

const ERROR_CHARS = 300;
/** Further problems in one process are dropped. */
const PROBLEMS_MAX = 16;
const LOOPBACK = /^(localhost\.?|127(\.\d+){3}|0\.0\.0\.0|\[?::1?\]?)$/i;

const directory = process.env._SUNDOG_ATTACH ?? '';
/**
 * @type {{
 *     root: string, product: string[], tests: string[] | null, files: string[] | null, lift_timeouts: boolean,
 *     only_test?: string, skips_time?: boolean, leaves_dead_socket?: boolean, redirects?: Record<string, number>,
 * }}
 */
const settings = { product: [], ...JSON.parse(readFileSync(`${directory}/settings.json`, 'utf8')) };
settings.root = realpathSync(settings.root);

/** Names this thread. The time sets it apart from an earlier process with the same id. */
const thread = `${process.pid}.${threadId}.${Date.now().toString(36)}`;
const events = openSync(`${directory}/events.jsonl`, 'a');
const problems = new Set();

/** Serializes without lone surrogates, which strict JSON parsers reject. @param {object} value */
function toJson(value) {
    return JSON.stringify(value, (_, member) => (typeof member === 'string' ? member.toWellFormed() : member));
}

/** @param {object} event */
function emit(event) {
    try {
        writeSync(events, `${toJson(event)}\n`);
    } catch {
        // A full disk must not fail the test that happens to be running.
    }
}

/** @param {string} message */
function problem(message) {
    if (problems.has(message) || problems.size === PROBLEMS_MAX) return;
    problems.add(message);
    emit({ event: 'problem', message });
}

/** The start of an error's message, without colors. @param {any} error */
function errorText(error) {
    try {
        const text = stripVTControlCharacters(String(error?.message || error));
        return text.slice(0, ERROR_CHARS).replace(/[^\P{Cc}\n]/gu, ' ');
    } catch {
        return 'an error without a message';
    }
}

/** @param {string | URL} url */
function isGateway(url) {
    try {
        const { hostname, port } = new URL(url);
        return LOOPBACK.test(hostname) && existsSync(`${directory}/ports/${port || 80}`);
    } catch {
        return false;
    }
}

module.exports = { LOOPBACK, directory, settings, thread, toJson, emit, problem, errorText, isGateway };
