import { Localnet, LocalnetError } from 'sundog-localnet';
import { afterAll, beforeAll, expect, test } from 'vitest';

const TIMEOUT_MS = 120_000;

let localnet;
beforeAll(async () => {
  localnet = await Localnet.start({ validators: 1, instant: true });
}, TIMEOUT_MS);
afterAll(() => localnet?.stop(), TIMEOUT_MS);

test('a wallet is funded', async () => {
  expect(await localnet.fund('9aE476sH92Vz7DMPyq5WLPkrKWivxeuTKEFKd2sZZcde')).toMatch(/^\w{80,}$/);
  await expect(localnet.kill(7)).rejects.toBeInstanceOf(LocalnetError);
}, TIMEOUT_MS);
