// Holds back V8's optimizing compiler in a quick run. It takes a quarter of a short run's CPU time, and the process ends
// before that pays off.
'use strict';

const { setTimeout } = require('node:timers');
const { setFlagsFromString } = require('node:v8');
const { settings } = require('./run.cjs');

const SHORT_RUN_MS = 12_000;

/** This comes before the clock is patched, so that the timer runs in real time. */
function install() {
    if (!settings.skips_time) return;
    setFlagsFromString('--no-turbofan');
    setTimeout(() => setFlagsFromString('--turbofan'), SHORT_RUN_MS).unref();
}

module.exports = { install };
