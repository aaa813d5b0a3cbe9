// Describes who is making the current request.
'use strict';

const { currentFlow, likelyFlow } = require('./flows.cjs');
const { locate } = require('./frames.cjs');
const { noteRequest } = require('./idle.cjs');
const { attachIfImported } = require('./node-test.cjs');
const { emit, settings, toJson } = require('./run.cjs');
const { responsibleScope } = require('./scopes.cjs');
const { hasMissedVitest } = require('./vitest.cjs');

const STOCK_CLIENT = /\/node_modules\/@(solana|solana-program|coral-xyz|anchor-lang|metaplex-foundation)\//;
let hasReportedTestFile = false;

/** @param {NodeJS.CallSite | undefined} callee */
function clientOf(callee) {
    return STOCK_CLIENT.test(callee?.getFileName() ?? '') ? (callee?.getFunctionName() ?? 'the client') : null;
}

/**
 * The origin as JSON.
 * @param {string | URL} [url] The gateway, for an HTTP request.
 * @param {boolean} [namesTransaction] Whether the runner can correct a guess, by the signature in the request.
 */
function origin(url, namesTransaction) {
    attachIfImported();
    const flow = currentFlow();
    const isGuess = Boolean(namesTransaction && flow.isFromSocket);
    const { scope: starter, call, site, via, callee } = isGuess ? likelyFlow(flow) : flow;
    const scope = hasMissedVitest() ? null : responsibleScope(starter);
    const test = scope?.test ?? null;
    const place = { site: locate(site), entry: locate(call?.entry), is_guess: isGuess || undefined };
    if (url) noteRequest(test, url);

    if (!scope && call?.isFromTestFile && !hasReportedTestFile) {
        hasReportedTestFile = true;
        emit({ event: 'unknown-runner' });
    }

    // A plain script is all product, unless the user has said which part is.
    if (!scope && settings.product.length === 0) return toJson({ test, role: 'product', ...place, call: null });
    if (!call) return toJson({ test, role: 'test', ...place, call: null });

    call.noteRequest(test);
    const caller = { call: call.id, via: locate(via), client: clientOf(callee), has_returned: call.hasReturned || undefined };
    return toJson({ test, role: scope?.isHook ? 'hook' : 'product', ...place, ...caller });
}

module.exports = { origin };
