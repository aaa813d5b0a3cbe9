// Describes who is making the current request.
'use strict';

const { currentFlow } = require('./flows.cjs');
const { locate } = require('./frames.cjs');
const { attachIfImported } = require('./node-test.cjs');
const { settings, toJson } = require('./run.cjs');
const { responsibleScope } = require('./scopes.cjs');
const { hasMissedVitest } = require('./vitest.cjs');

/** The origin as JSON. */
function origin() {
    attachIfImported();
    const { scope: starter, call, site } = currentFlow();
    const scope = hasMissedVitest() ? null : responsibleScope(starter);
    const test = scope?.test ?? null;
    const place = { site: locate(site), entry: locate(call?.entry) };

    // A plain script is all product, unless the user has said which part is.
    if (!scope && settings.product.length === 0) return toJson({ test, role: 'product', ...place, call: null });
    if (!call) return toJson({ test, role: 'test', ...place, call: null });

    call.test ??= test;
    return toJson({ test, role: scope?.isHook ? 'hook' : 'product', ...place, call: call.id });
}

module.exports = { origin };
