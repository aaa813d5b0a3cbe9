// Captures stack frames, and maps them to lines of the original source.
'use strict';

const { existsSync, readFileSync } = require('node:fs');
const { SourceMap, findSourceMap } = require('node:module');
const path = require('node:path');
const { relative, toPath } = require('./code.cjs');

/** @typedef {NodeJS.CallSite} Frame */

const FRAMES_MAX = 200;
/** A full cache starts over. */
const CACHE_MAX = 4096;

/** @type {Map<string, string>} */
const locations = new Map();
/** @param {Error} _ @param {Frame[]} frames */
const keepSynchronous = (_, frames) => frames.filter((frame) => !frame.isAsync());

/** The synchronous stack outside a function, innermost frame first. @param {Function} outside @returns {Frame[]} */
function capture(outside) {
    const { prepareStackTrace, stackTraceLimit } = Error;
    try {
        Error.prepareStackTrace = keepSynchronous;
        Error.stackTraceLimit = FRAMES_MAX;
        /** @type {{stack?: unknown}} */
        const holder = {};
        Error.captureStackTrace(holder, outside);
        // V8 ignores the formatter while it is formatting another stack.
        return Array.isArray(holder.stack) ? holder.stack : [];
    } finally {
        Error.prepareStackTrace = prepareStackTrace;
        Error.stackTraceLimit = stackTraceLimit;
    }
}

/** @param {Frame} frame */
function position(frame) {
    return `${frame.getFileName()}:${frame.getLineNumber()}:${frame.getColumnNumber()}`;
}

/** Jest, Vitest and ts-node keep their maps in memory, and install a stack formatter that applies them. @param {Frame} frame */
function fromFormatter(frame) {
    const text = String(Error.prepareStackTrace?.(new Error(), [frame]));
    const match = /(?:\(|at )((?:file:\/\/)?\/.*):(\d+):\d+\)?$/.exec(text);
    return match && !text.includes(position(frame)) ? `${relative(match[1])}:${match[2]}` : undefined;
}

/** Finds the map of a compiled file, and the folder that its sources are relative to. @param {string} file */
function readMap(file) {
    const folder = path.dirname(file);
    const url = /\/\/# sourceMappingURL=(\S+)\s*$/.exec(readFileSync(file, 'utf8'))?.[1];
    if (!url) return { folder };
    if (url.startsWith('data:')) {
        return { folder, map: new SourceMap(JSON.parse(Buffer.from(url.split(',')[1], 'base64').toString())) };
    }
    const mapFile = path.resolve(folder, url);
    return { folder: path.dirname(mapFile), map: new SourceMap(JSON.parse(readFileSync(mapFile, 'utf8'))) };
}

/** @param {Frame} frame */
function fromMap(frame) {
    const name = frame.getFileName() ?? '';
    const loaded = findSourceMap(name);
    const { folder, map } = loaded ? { folder: path.dirname(toPath(name)), map: loaded } : readMap(toPath(name));
    const entry = map?.findEntry((frame.getLineNumber() ?? 1) - 1, (frame.getColumnNumber() ?? 1) - 1);
    if (!entry || !('originalSource' in entry)) return undefined;
    const source = path.resolve(folder, toPath(entry.originalSource));
    return existsSync(source) ? `${relative(source)}:${entry.originalLine + 1}` : undefined;
}

/** Describes a frame as "src/chain.ts:37". @param {Frame | undefined} frame */
function locate(frame) {
    if (!frame) return null;
    let location = locations.get(position(frame));
    for (const lookUp of [fromFormatter, fromMap]) {
        try {
            location ??= lookUp(frame);
        } catch {
            // A missing or broken map leaves the line that ran.
        }
    }
    location ??= `${relative(frame.getFileName() ?? '')}:${frame.getLineNumber()}`;

    if (locations.size === CACHE_MAX) locations.clear();
    locations.set(position(frame), location);
    return location;
}

module.exports = { capture, position, locate };
