// Correct with 400 ms slots, and wrong with shorter ones. Do not copy this cache.

import { fetchLifetime, serve } from './service.mjs';

// A blockhash lasts 150 blocks, which used to be a minute.
const CACHE_MS = 50_000;

let cached = { lifetime: await fetchLifetime(), at: Date.now() };

await serve(async () => {
  if (Date.now() - cached.at > CACHE_MS) cached = { lifetime: await fetchLifetime(), at: Date.now() };
  return cached.lifetime;
});
