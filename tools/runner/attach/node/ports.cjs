// Leads connections for a hard-coded port to this job's own gateway, so that several jobs can run at once.
'use strict';

const { Socket } = require('node:net');
const { before } = require('./patch.cjs');
const { LOOPBACK, settings } = require('./run.cjs');

/** @param {unknown} _ @param {any[]} args */
function redirect(_, args) {
    // `net.connect` passes its arguments on as one array.
    const list = Array.isArray(args[0]) ? args[0] : args;
    const port = settings.redirects?.[list[0]?.port];
    if (port && LOOPBACK.test(list[0].host ?? 'localhost')) list[0] = { ...list[0], host: '127.0.0.1', port };
}

function install() {
    if (Object.keys(settings.redirects ?? {}).length > 0) before(Socket.prototype, 'connect', redirect);
}

module.exports = { install };
