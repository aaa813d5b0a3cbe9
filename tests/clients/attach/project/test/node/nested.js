const { test } = require('node:test');
const shop = require('../../src/shop.cjs');

test('parent', { concurrency: true }, async (t) => {
    await Promise.all(['one', 'two', 'three'].map((name) => t.test(name, () => shop.pay(name))));
});
test('other', () => shop.pay('other'));
