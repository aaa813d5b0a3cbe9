// Records Surfpool's responses to script.mjs in surfpool-VERSION.json. surfpool.mjs says how to install it in DIR.
//
//     node record.mjs DIR

import { writeFileSync } from 'node:fs';
import { SLOT_MS, run } from './script.mjs';
import { startSurfnet } from './surfpool.mjs';

const { version, rpc, stop } = startSurfnet(process.argv[2], 'clock', SLOT_MS);
try {
  // One step a line, so that a changed response is a changed line.
  const topics = Object.entries(await run(rpc)).map(
    ([topic, steps]) => `${JSON.stringify(topic)}: [\n${steps.map((step) => JSON.stringify(step)).join(',\n')}\n]`,
  );
  writeFileSync(new URL(`surfpool-${version}.json`, import.meta.url), `{\n${topics.join(',\n')}\n}\n`);
} finally {
  stop();
}
