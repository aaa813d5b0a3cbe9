// Records what solana-test-validator answers, for the suite to compare with. With a new one on its usual ports:
//
//     solana-test-validator --reset --quiet \
//       --rpc-pubsub-enable-block-subscription --rpc-pubsub-enable-vote-subscription &
//     node record.mjs
//
// It writes answers-VERSION.json. `tests/fixtures/agave/record` does all of this.
// On another port: node record.mjs http://127.0.0.1:PORT

import { writeFileSync } from 'node:fs';
import { answers } from './answers.mjs';
import { Node } from './node.mjs';

const rpc = new URL(process.argv[2] ?? 'http://127.0.0.1:8899');
const websocket = `ws://${rpc.hostname}:${Number(rpc.port) + 1}`;
const node = new Node({ rpc: rpc.href, websocket });
const told = await answers(node);
const { 'solana-core': version } = await node.result('getVersion');

// One answer a line, so that a change of an answer is a change of one line.
const lines = (list) => list.map((item) => JSON.stringify(item)).join(',\n');
const topics = Object.entries(told).map(([topic, list]) => `${JSON.stringify(topic)}: [\n${lines(list)}\n]`);
writeFileSync(new URL(`answers-${version}.json`, import.meta.url), `{\n${topics.join(',\n')}\n}\n`);
