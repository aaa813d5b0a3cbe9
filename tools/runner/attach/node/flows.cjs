// Follows who started each piece of asynchronous work. The stack of a request rarely shows that, because libraries send
// from timers and promise chains. So each promise, timer and socket remembers the user code that led to its creation.
'use strict';

const { createHook, executionAsyncResource } = require('node:async_hooks');
const { promiseHooks } = require('node:v8');
const { callOnStack } = require('./calls.cjs');
const { kindOf } = require('./code.cjs');
const { capture } = require('./frames.cjs');
const { errorText, problem } = require('./run.cjs');

/**
 * A flow holds no reference to its parent, so an endless poller uses constant memory.
 * @typedef {object} Flow
 * @property {import('./scopes.cjs').Scope} [scope]
 * @property {import('./calls.cjs').ProductCall} [call] Absent while test code acts by itself.
 * @property {NodeJS.CallSite} [site]
 * @property {NodeJS.CallSite} [via] The line of the product that called the site's function.
 * @property {NodeJS.CallSite} [callee] The function that the site called.
 * @property {boolean} [isCallStart] Whether the call has yet to return to its caller.
 * @property {boolean} [isFromSocket] Whether a socket's event started it, so that it only names whoever opened the socket.
 */

/** @type {Flow} */
const UNKNOWN = {};
/** Work that runs no user code needs no stacks. Linking ES modules takes a great many promises. @type {Flow} */
const UNTRACED = {};
/** @type {WeakMap<object, Flow>} */
const flows = new WeakMap();
const SOCKET_RESOURCES = new Set(['TCPWRAP', 'TCPCONNECTWRAP', 'TLSWRAP', 'HTTPCLIENTREQUEST']);
/** The user code that last called into a dependency. @type {Flow} */
let latestCaller = UNKNOWN;
let isRecording = false;
let recorded = 0;

/** @param {NodeJS.CallSite} frame */
function isLinker(frame) {
    if (frame.getFileName() !== 'node:internal/modules/esm/module_job') return false;
    return /link$|^addJobsToDependencyGraph$/i.test(frame.getFunctionName() ?? '');
}

/** @param {Function} [outside] The outermost of our own functions on the stack. @returns {Flow} */
function currentFlow(outside = currentFlow) {
    const inherited = flows.get(executionAsyncResource()) ?? UNKNOWN;
    if (inherited === UNTRACED) return inherited;
    const frames = capture(outside);
    if (frames.slice(0, 3).some(isLinker)) return UNTRACED;

    const { scope, call } = inherited;
    const kinds = frames.map((frame) => kindOf(frame.getFileName()));
    const site = frames[kinds.indexOf('product')];
    const callee = site ? frames[kinds.indexOf('product') - 1] : inherited.callee;

    // Test code that runs within a call is a spy or a transport wrapper.
    if (call && !site) return { scope, call, site: inherited.site, via: inherited.via, callee, isFromSocket: inherited.isFromSocket };
    const depth = kinds.indexOf(site ? 'product' : 'test');
    if (depth < 0) return inherited;

    /** @type {Flow} */
    let flow = { scope, site: frames[depth] };
    const via = frames[kinds.indexOf('product', depth + 1)];
    if (call) flow = { scope, call, site, via, callee };
    else if (site) flow = { scope, site, via, callee, call: callOnStack(frames, kinds.lastIndexOf('product')), isCallStart: true };
    if (kinds[depth - 1] === 'dependency') latestCaller = flow;
    return flow;
}

/**
 * The likeliest origin of a request that a socket's event has sent. A client that shares a WebSocket subscribes once that
 * opens, whoever opened it.
 * @param {Flow} flow
 */
function likelyFlow(flow) {
    return flow.call && !flow.call.hasReturned ? flow : latestCaller;
}

/**
 * @param {object} resource
 * @param {Promise<unknown>} [parent] The promise that a new one waits for.
 * @param {boolean} [isSocket]
 */
function record(resource, parent, isSocket) {
    if (isRecording) return;
    isRecording = true;
    try {
        const flow = currentFlow(record);
        flows.set(resource, isSocket && flow !== UNTRACED ? { ...flow, isFromSocket: true } : flow);
        if (flow !== UNTRACED) recorded++;

        // A call's result is the promise that it creates and its caller waits for.
        if (parent && !flow.call) {
            const awaited = flows.get(parent);
            if (awaited?.isCallStart) awaited.call?.watch(parent);
        }
    } catch (error) {
        problem(`call sites are unreliable: ${errorText(error)}`);
    } finally {
        isRecording = false;
    }
}

/**
 * Runs the body of a test or hook, so that all the work it starts belongs to its scope.
 * @template T
 * @param {import('./scopes.cjs').Scope | undefined} scope
 * @param {() => T} body
 */
function runInScope(scope, body) {
    return runInFlow({ scope }, body);
}

/** Starts work of our own, which does not count as activity. @param {() => unknown} body */
function untraced(body) {
    runInFlow(UNTRACED, body);
}

/** Grows whenever the app starts asynchronous work. */
function activity() {
    return recorded;
}

/**
 * @template T
 * @param {Flow} flow
 * @param {() => T} body
 */
function runInFlow(flow, body) {
    const resource = executionAsyncResource();
    const outer = flows.get(resource) ?? UNKNOWN;
    flows.set(resource, flow);
    try {
        return body();
    } finally {
        flows.set(resource, outer);
    }
}

function install() {
    promiseHooks.onInit(record);
    createHook({
        init(_id, type, _trigger, resource) {
            // A server handles a request for the running test, whoever started the server.
            if (type !== 'PROMISE' && type !== 'HTTPINCOMINGMESSAGE') record(resource, undefined, SOCKET_RESOURCES.has(type));
        },
    }).enable();
}

module.exports = { install, currentFlow, likelyFlow, runInScope, untraced, activity };
