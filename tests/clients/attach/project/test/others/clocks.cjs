const assert = require('node:assert');
const { execFile, spawn } = require('node:child_process');
const { pbkdf2, pbkdf2Sync } = require('node:crypto');
const { once } = require('node:events');
const { test } = require('node:test');
const { setTimeout: sleep } = require('node:timers/promises');
const { promisify } = require('node:util');
const { Worker } = require('node:worker_threads');
const shop = require('../../src/shop.cjs');

const HOUR_MS = 3_600_000;
/** Skipped time would pass this deadline within a few ticks, and real time never does. */
const DEADLINE_MS = 10 * 60_000;
const SPIN = 'for (const start = Date.now(); Date.now() - start < 1500; );';
const WORK = {
    'a worker': () => once(new Worker(SPIN, { eval: true }), 'exit'),
    'a child process': () => promisify(execFile)(process.execPath, ['-e', SPIN]),
    'the thread pool': () => promisify(pbkdf2)('password', 'salt', 2_000_000, 64, 'sha512'),
    'Web Crypto': async () => {
        const key = await crypto.subtle.importKey('raw', Buffer.from('password'), 'PBKDF2', false, ['deriveBits']);
        await crypto.subtle.deriveBits({ name: 'PBKDF2', hash: 'SHA-512', salt: Buffer.from('salt'), iterations: 2_000_000 }, key, 512);
    },
};

/** @param {number[]} time The result of `process.hrtime`. */
const toMs = ([seconds, ns]) => seconds * 1000 + ns / 1e6;

async function decryptNonsense() {
    const key = await crypto.subtle.generateKey({ name: 'AES-GCM', length: 128 }, false, ['decrypt']);
    await crypto.subtle.decrypt({ name: 'AES-GCM', iv: Buffer.alloc(12) }, key, Buffer.alloc(32));
}

test('every clock moves', async () => {
    await shop.forward('forward');
    const { hrtime } = process;
    const clocks = [Date.now, () => performance.now(), () => toMs(hrtime()), () => Number(hrtime.bigint()) / 1e6, () => process.uptime() * 1000];
    clocks.push(
        () => Temporal.Now.instant().epochMilliseconds,
        () => Temporal.Now.zonedDateTimeISO().epochMilliseconds,
        () => Temporal.Now.plainDateTimeISO('UTC').toZonedDateTime('UTC').epochMilliseconds,
    );
    const [starts, since] = [clocks.map((clock) => clock()), hrtime()];

    await sleep(HOUR_MS + 999);
    const passed = [...clocks.map((clock, index) => clock() - starts[index]), toMs(hrtime(since))];
    assert.deepEqual(passed.map((ms) => Math.round(ms / HOUR_MS)), [1, 1, 1, 1, 1, 1, 1, 1, 1]);
    assert.ok(hrtime()[1] < 1e9);
});

for (const [name, work] of Object.entries(WORK)) {
    test(`no time is skipped while ${name} works`, async () => {
        await shop.forward('forward');
        const started = Date.now();
        await work();
        assert.ok(Date.now() - started < DEADLINE_MS, 'time was skipped');
        await sleep(DEADLINE_MS);
    });
}

test('idle helpers, finished work and a validator do not stop the skipping', async (t) => {
    await shop.forward('forward');
    const worker = new Worker('setInterval(() => {}, 1e9)', { eval: true });
    const [service, validator] = [spawn('cat'), spawn('cat', { argv0: 'solana-test-validator' })];
    t.after(() => Promise.all([worker.terminate(), service.kill(), validator.kill()]));
    worker.unref();
    service.unref();
    pbkdf2Sync('password', 'salt', 1, 64, 'sha512');
    await assert.rejects(decryptNonsense());
    await once(spawn('no-such-program'), 'error');

    const started = Date.now();
    await sleep(HOUR_MS);
    assert.equal(Math.round((Date.now() - started) / HOUR_MS), 1);
});
