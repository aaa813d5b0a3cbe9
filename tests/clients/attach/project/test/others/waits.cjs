const assert = require('node:assert');
const { once } = require('node:events');
const { test } = require('node:test');
const { setTimeout: sleep } = require('node:timers/promises');
const shop = require('../../src/shop.cjs');

const HOUR_MS = 3_600_000;

test('waits', async () => {
    await shop.giveBack('pending', { confirmed: false, state: 'sent', signature: '5'.repeat(88) });
    await shop.forward('slow');

    const started = new Date();
    const order = [];
    const timeout = AbortSignal.timeout(HOUR_MS);
    await Promise.all([sleep(2 * HOUR_MS).then(() => order.push(2)), once(timeout, 'abort').then(() => order.push(1))]);
    assert.deepEqual(order, [1, 2]);
    assert.equal(Math.round((new Date() - started) / HOUR_MS), 2);
});
