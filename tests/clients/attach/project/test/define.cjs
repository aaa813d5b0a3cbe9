// The same tests for every JavaScript runner.
const assert = require('node:assert');
const { spawnSync } = require('node:child_process');
const shop = require('../src/shop.cjs');
const { request } = require('./transport.cjs');

module.exports = ({ describe, it, before, beforeEach, hurried }) => {
    describe('shop', () => {
        let worker, giveJob;
        before(async () => {
            worker = shop.startWorker(new Promise((resolve) => (giveJob = resolve)));
            await shop.forward('before');
        });

        it('test_origins', async () => {
            await shop.pay('pay');
            await request('own');
            await shop.forward('forward');
            await Promise.all([1, 2, 3].map(() => shop.pay('loop')));
            await shop.fanOut(['fan', 'fan']);
            await shop.useTransports();
            giveJob();
            await worker.done;
            spawnSync(process.execPath, ['src/script.cjs']);
        });

        it('test_outcomes', async () => {
            await assert.rejects(shop.refuse('thrown'));
            await shop.giveBack('false', false);
            await shop.giveBack('status', { status: 402 });
            await shop.giveBack('fine', { err: null, status: 200 });
            await shop.recover();
        });

        it('test_assertion', () => assert.equal(1, 2));
        it('test_error', () => shop.refuse('error'));
        it.skip('test_skipped', () => {});
        hurried('test_slow', () => request('slow'));
    });

    describe('each', () => {
        beforeEach(() => shop.forward('each'));
        it('test_twin', () => {});
        it('test_twin', () => {});
    });

    describe('broken', () => {
        before(() => shop.refuse('broken'));
        it('test_blocked', () => {});
    });
};
