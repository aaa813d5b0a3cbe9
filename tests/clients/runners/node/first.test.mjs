import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { Localnet } from 'sundog-localnet';

let localnet;
before(async () => (localnet = await Localnet.start({ validators: 1, instant: true })));
after(() => localnet?.stop());

test('a wallet is funded', async () => {
  assert.match(await localnet.fund('9aE476sH92Vz7DMPyq5WLPkrKWivxeuTKEFKd2sZZcde'), /^\w{80,}$/);
});
