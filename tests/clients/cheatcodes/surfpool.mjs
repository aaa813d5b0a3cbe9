// Starts Surfpool's embedded build, offline. Install it outside the repository:
//
//     npm install --prefix DIR @solana/surfpool-linux-x64-gnu@1.5.0

import { createRequire } from 'node:module';
import { resolve } from 'node:path';

const PACKAGE = '@solana/surfpool-linux-x64-gnu';

export function startSurfnet(directory, blockProductionMode, slotTimeMs) {
  const require = createRequire(resolve(directory, 'package.json'));
  const { version } = require(`${PACKAGE}/package.json`);
  const surfnet = require(PACKAGE).Surfnet.startWithConfig({ offline: true, blockProductionMode, slotTimeMs });
  // Surfpool queues events for its embedder.
  const draining = setInterval(() => surfnet.drainEvents(), slotTimeMs);
  const stop = () => {
    clearInterval(draining);
    surfnet.stop();
  };
  return { version, rpc: surfnet.rpcUrl, websocket: surfnet.wsUrl, stop };
}
