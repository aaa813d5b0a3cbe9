// Counts a blockhash's life in blocks, as the chain does.

import { fetchLifetime, rpc, serve } from './service.mjs';

// What a payment gets to land in.
const MARGIN_BLOCKS = 75n;

let cached = await fetchLifetime();

await serve(async () => {
  const height = await rpc.getBlockHeight({ commitment: 'confirmed' }).send();
  if (height + MARGIN_BLOCKS > cached.lastValidBlockHeight) cached = await fetchLifetime();
  return cached;
});
