import test from 'ava';
import shop from '../../src/shop.cjs';
import { request } from '../transport.cjs';

test.before(() => shop.forward('before'));
test('pays', async (t) => {
    await shop.pay('pay');
    t.truthy(await request('own'));
});
test.serial('asserts', test.macro((t, value) => t.is(value, 2)), 1);
test('throws', () => shop.refuse('error'));
