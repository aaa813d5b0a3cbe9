/* global Deno */
import assert from 'node:assert';

Deno.test('the preload has not attached', () => assert.ok(!(Symbol.for('sundog.preload') in globalThis.process)));
