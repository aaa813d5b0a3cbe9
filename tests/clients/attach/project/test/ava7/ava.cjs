const test = require('ava');
const shop = require('../../src/shop.cjs');
const { request } = require('../transport.cjs');

test.before(() => shop.forward('before'));
test('pays', async (t) => {
    await shop.pay('pay');
    t.truthy(await request('own'));
});
test.serial('asserts', test.macro((t, value) => t.is(value, 2)), 1);
test('throws', () => shop.refuse('error'));
