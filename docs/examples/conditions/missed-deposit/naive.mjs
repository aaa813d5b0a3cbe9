// Bug: it resubscribes after a disconnect, but a subscription does not replay what happened in between.

import { listen, testListener } from './listener.mjs';

await testListener(listen);
