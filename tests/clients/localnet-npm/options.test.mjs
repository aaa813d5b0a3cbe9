// Every option either has its effect, or is named in a warning.

import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { Localnet } from 'sundog-localnet';

async function call({ rpc }, method, ...params) {
  const body = JSON.stringify({ jsonrpc: '2.0', id: 1, method, params });
  const response = await fetch(rpc, { method: 'POST', headers: { 'content-type': 'application/json' }, body });
  return (await response.json()).result;
}

test('alpenglow is applied, and options that are not are named in warnings', async (t) => {
  const directory = mkdtempSync(join(tmpdir(), 'sundog-options-'));
  t.after(() => rmSync(directory, { recursive: true }));
  const emitWarning = t.mock.method(process, 'emitWarning', () => {});
  const warnings = () => emitWarning.mock.calls.map((warning) => warning.arguments[0]).join('\n');
  const options = { directory, validators: 1, fast: true, alpenglow: true };

  const first = await Localnet.start(options);
  try {
    assert.ok(await call(first.nodes[0], 'getAgGenesisCert'));
    assert.equal(warnings(), '');
  } finally {
    await first.stop();
  }

  const resumed = await Localnet.start({ ...options, instant: true, cheatCodes: true });
  try {
    assert.match(warnings(), /unknown option "cheatCodes"; .*cheatcodes/);
    assert.match(warnings(), /original settings; ignored: .*instant/);
    await assert.rejects(resumed.setAccount(resumed.nodes[0].identity, { lamport: 1 }));
    await resumed.pause(0, { for: '1s' });
    assert.match(warnings(), /unknown option "lamport"[^]*unknown option "for"; the options here are duration/);
  } finally {
    await resumed.stop();
  }
});
