// Records Surfpool's responses to script.mjs, offline, in surfpool-VERSION.json. Install Surfpool outside the repository:
//
//     npm install --prefix DIR @solana/surfpool-linux-x64-gnu@1.5.0
//     node record.mjs DIR

import { writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { resolve } from 'node:path';
import { SLOT_MS, run } from './script.mjs';

const PACKAGE = '@solana/surfpool-linux-x64-gnu';

const require = createRequire(resolve(process.argv[2], 'package.json'));
const { version } = require(`${PACKAGE}/package.json`);
const surfnet = require(PACKAGE).Surfnet.startWithConfig({ offline: true, blockProductionMode: 'clock', slotTimeMs: SLOT_MS });
// Surfpool queues events for its embedder.
const draining = setInterval(() => surfnet.drainEvents(), SLOT_MS);
try {
  // One step a line, so that a changed response is a changed line.
  const topics = Object.entries(await run(surfnet.rpcUrl)).map(
    ([topic, steps]) => `${JSON.stringify(topic)}: [\n${steps.map((step) => JSON.stringify(step)).join(',\n')}\n]`,
  );
  writeFileSync(new URL(`surfpool-${version}.json`, import.meta.url), `{\n${topics.join(',\n')}\n}\n`);
} finally {
  clearInterval(draining);
  surfnet.stop();
}
