const { test } = require('uvu');
const shop = require('../../src/shop.cjs');
const { request } = require('../transport.cjs');

test('pays', async () => {
    await shop.pay('pay');
    await request('own');
});
test.run();
