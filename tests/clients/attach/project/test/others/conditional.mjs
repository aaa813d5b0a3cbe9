import test from 'ava';
import shop from '../../src/shop.cjs';

test.serial.runIf(true)('runs', (t) => t.notThrowsAsync(shop.pay('pay')));
test.skipIf(true).serial('skips', (t) => t.notThrowsAsync(shop.pay('pay')));
