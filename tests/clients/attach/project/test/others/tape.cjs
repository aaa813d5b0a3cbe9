const test = require('tape');
const shop = require('../../src/shop.cjs');
const { request } = require('../transport.cjs');

test('pays', async (t) => {
    await shop.pay('pay');
    t.ok(await request('own'));
});
test('asserts', async (t) => t.test('in a subtest', async (inner) => inner.equal(1, 2)));
test('throws', () => shop.refuse('error'));
