// Names tests, selects them, and reports their results in the same way for every runner.
'use strict';

const path = require('node:path');
const { markAsTest, relative } = require('./code.cjs');
const { noteEnd } = require('./idle.cjs');
const { emit, errorText, settings } = require('./run.cjs');
const { closeScope, openScope } = require('./scopes.cjs');

/** The longest delay that a timer accepts, about 25 days. */
const NO_TIMEOUT_MS = 2 ** 31 - 1;
const ID_CHARS = 480;
// Fake timers replace the clock later.
const now = process.hrtime.bigint;
const selectedFiles = settings.files?.map((file) => path.resolve(settings.root, file));

class TestFile {
    /** @type {Map<string, number>} */
    #repeats = new Map();

    /** @param {string} file */
    constructor(file) {
        markAsTest(file);
        this.name = relative(file);
    }

    /** Tests must be added in the order of their definition, selected or not. @param {string[]} titles */
    add(titles) {
        let id = [this.name, ...titles].join(' > ').replace(/\p{Cc}/gu, ' ').toWellFormed();
        if (id.length > ID_CHARS) {
            const digest = require('node:crypto').createHash('sha256').update(id).digest('hex');
            id = `${id.slice(0, ID_CHARS - 12).toWellFormed()}... ${digest.slice(0, 8)}`;
        }
        const repeat = (this.#repeats.get(id) ?? 0) + 1;
        this.#repeats.set(id, repeat);
        return new TestCase(repeat > 1 ? `${id} #${repeat}` : id, this.name);
    }

    /** Reports a failure outside any test, under the file's name. @param {unknown} error */
    fail(error) {
        emit({ event: 'end', test: this.name, status: 'failed', ms: 0, error: errorText(error), is_assertion: false });
    }
}

class TestCase {
    /** @type {import('./scopes.cjs').Scope | undefined} */
    #scope;
    #startedAt = 0n;
    #hasEnded = false;

    /** @param {string} id @param {string} file */
    constructor(id, file) {
        this.id = id;
        this.file = file;
        this.isSelected = settings.tests?.some((name) => this.hasName(name)) ?? true;
    }

    /** @param {string} name */
    hasName(name) {
        return this.id === name || this.id.endsWith(` > ${name}`);
    }

    /** A retry continues the first attempt. */
    start() {
        if (this.#scope || !this.isSelected) return this.#scope;
        this.#startedAt = now();
        this.#scope = openScope({ test: this.id, isHook: false });
        emit({ event: 'start', test: this.id, file: this.file });
        return this.#scope;
    }

    /** Only the first result counts. @param {'passed' | 'failed' | 'skipped'} status @param {any} [error] */
    end(status, error) {
        if (this.#hasEnded || !this.isSelected) return;
        this.#hasEnded = true;
        closeScope(this.#scope);

        const ms = this.#scope ? Number((now() - this.#startedAt) / 1_000_000n) : 0;
        const hasError = status === 'failed' && error !== undefined && error !== null;
        const isAssertion = hasError && (/Assert/.test(`${error.name} ${error.constructor?.name}`) || Boolean(error.matcherResult));
        emit({ event: 'end', test: this.id, status, ms, error: hasError ? errorText(error) : null, is_assertion: isAssertion });
        noteEnd(this.id);
    }
}

/** @param {string} file */
function isFileSelected(file) {
    return selectedFiles?.includes(path.resolve(file)) ?? true;
}

/** @param {TestCase | undefined} test The test that the hook serves, unless it serves a whole suite. */
function openHook(test) {
    return openScope({ test: test?.id ?? null, isHook: true });
}

/** @typedef {TestFile} File */
/** @typedef {TestCase} Case */

module.exports = { NO_TIMEOUT_MS, TestFile, selectedFiles, isFileSelected, openHook };
