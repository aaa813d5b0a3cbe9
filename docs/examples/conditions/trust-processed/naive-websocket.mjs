// Bug: the same as in naive.mjs, with a subscription. The node behind a WebSocket can be on a fork too.

import { createSolanaRpcSubscriptions } from '@solana/kit';
import { send, sign } from '../client.mjs';
import { testPayments } from '../shop.mjs';

const subscriptions = createSolanaRpcSubscriptions(process.env.SOLANA_WS_URL ?? 'ws://127.0.0.1:8900');

await testPayments(async (payment) => {
  const [signed, stop] = [await sign(payment), new AbortController()];
  const request = subscriptions.signatureNotifications(signed.signature, { commitment: 'processed' });
  const notifications = await request.subscribe({ abortSignal: stop.signal });
  await Promise.all([notifications[Symbol.asyncIterator]().next(), send(signed)]);
  stop.abort();
});
