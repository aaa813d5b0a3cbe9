import { createRequire } from 'node:module';
import { describe, it, beforeAll, beforeEach } from 'vitest';
import { mapped } from '../../src/mapped.ts';

await mapped(process.env.GATEWAY_URL);
const hurried = (name, body) => it(name, body, 1);
createRequire(import.meta.url)('../define.cjs')({ describe, it, before: beforeAll, beforeEach, hurried });
