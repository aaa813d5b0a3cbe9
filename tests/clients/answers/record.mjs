// Records what solana-test-validator answers, for the suite to compare with. With a new one on its usual ports:
//
//     solana-test-validator --reset --quiet \
//       --rpc-pubsub-enable-block-subscription --rpc-pubsub-enable-vote-subscription &
//     node record.mjs
//
// Version 3.1.12 panics at the flag for blocks: build it with `enable_block_subscription` set in its `main`.
// On another port: node record.mjs http://127.0.0.1:PORT

import { writeFileSync } from 'node:fs';
import { answers } from './answers.mjs';
import { Node } from './node.mjs';

const rpc = new URL(process.argv[2] ?? 'http://127.0.0.1:8899');
const websocket = `ws://${rpc.hostname}:${Number(rpc.port) + 1}`;
const told = await answers(new Node({ rpc: rpc.href, websocket }));

// One answer a line, so that a change of an answer is a change of one line.
const lines = (list) => list.map((item) => JSON.stringify(item)).join(',\n');
const topics = Object.entries(told).map(([topic, list]) => `${JSON.stringify(topic)}: [\n${lines(list)}\n]`);
writeFileSync(new URL('answers.json', import.meta.url), `{\n${topics.join(',\n')}\n}\n`);
