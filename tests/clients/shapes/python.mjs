// Writes a shape as a product and a test, for solana-py.

import { layered, lines } from './shape.mjs';

const PRIMITIVES = `import asyncio
import contextlib
import itertools
from types import SimpleNamespace

from solana.rpc.commitment import Confirmed
from solana.rpc.models import TxOpts
from solana.rpc.websocket_api import SolanaWsClient
from solders.system_program import TransferParams, transfer
from solders.transaction import Transaction
from solders.transaction_status import TransactionConfirmationStatus

async def patiently(request):
    while True:
        try:
            return await request()
        except Exception:
            await asyncio.sleep(0.2)

async def sign(order, lamports):
    lifetime = (await patiently(lambda: order.client.get_latest_blockhash())).value
    payment = transfer(TransferParams(from_pubkey=order.payer.pubkey(), to_pubkey=order.to, lamports=lamports))
    transaction = Transaction.new_signed_with_payer([payment], order.payer.pubkey(), [order.payer], lifetime.blockhash)
    return SimpleNamespace(signature=transaction.signatures[0], bytes=bytes(transaction), last_height=lifetime.last_valid_block_height)

async def broadcast(order, signed):
    await order.client.send_raw_transaction(signed.bytes, opts=TxOpts(skip_preflight=True))

async def status(order, signed):
    return await order.client.get_signature_statuses([signed.signature], search_transaction_history=True)

def is_confirmed(found):
    return found is not None and found.confirmation_status != TransactionConfirmationStatus.Processed

async def notification(order, signed):
    async with SolanaWsClient(order.websocket_url) as socket:
        await socket.signature_subscribe(signature=signed.signature, commitment=Confirmed)
        found = (await status(order, signed)).value[0]
        return found if is_confirmed(found) else (await socket.recv()).result.value

async def listen(order, signed):
    with contextlib.suppress(Exception):
        return await asyncio.wait_for(notification(order, signed), 5)

async def balance_of(order):
    return (await patiently(lambda: order.client.get_balance(order.to))).value
`;

const REPORTS = {
  throw: { paid: 'return', unpaid: 'raise RuntimeError("the payment failed")', check: 'assert result is None' },
  boolean: { paid: 'return True', unpaid: 'return False', check: 'assert result' },
  object: { paid: 'return {"ok": True}', unpaid: 'return {"ok": False}', check: 'assert result["ok"]' },
};

function sending({ bug }) {
  const onError = { 'signs-again': 'continue', 'denies-after-send': 'return None' }[bug] ?? 'pass';
  return `async def send(order, first=0):
    for extra in itertools.count(first):
        signed = await sign(order, order.lamports + extra)
        try:
            await broadcast(order, signed)
        except Exception:
            ${onError}
        return signed
`;
}

function waiting({ bug, wait }) {
  const succeeded = (found) => (bug === 'ignores-err' ? 'True' : `${found}.err is None`);
  const lookUp = bug === 'denies-after-poll' ? 'status(order, signed)' : 'patiently(lambda: status(order, signed))';
  return lines(
    'async def settle(order, signed):',
    wait === 'subscribe' && '    told = await listen(order, signed)',
    wait === 'subscribe' && bug !== 'denies-after-poll' && `    if told is not None:\n        return ${succeeded('told')}`,
    bug === 'trusts-socket' && '    signed = await send(order, 1)',
    `    expired_at = None
    for round in itertools.count(1):
        try:
            found = await ${lookUp}
        except Exception:
            return False
        if is_confirmed(found.value[0]):
            return ${succeeded('found.value[0]')}
        if found.value[0] is None and expired_at is not None and found.context.slot >= expired_at:
            return ${bug === 'ignores-expiry' ? 'True' : 'False'}
        await asyncio.sleep(0.2)
        if round % 4:
            continue
        epoch = (await patiently(lambda: order.client.get_epoch_info())).value
        if epoch.block_height > signed.last_height:
            expired_at = expired_at or epoch.absolute_slot`,
    bug !== 'ignores-expiry' && '        else:\n            with contextlib.suppress(Exception):\n                await broadcast(order, signed)',
    '',
  );
}

function exported(name, parameters, body, shape) {
  const names = layered(name, shape);
  const bodies = [...names.slice(1).map((inner) => `return await ${inner}(${parameters})`), body];
  return names.map((each, depth) => `async def ${each}(${parameters}):\n    ${bodies[depth]}\n`);
}

/** The source of a shape's product. */
export function product(shape) {
  const { paid, unpaid } = REPORTS[shape.report];
  const send = `signed = await send(order)\n    if signed is None:\n        ${unpaid}`;
  const confirm = `if await settle(order, signed):\n        ${paid}\n    ${unpaid}`;
  const receipt = `${shape.bug === 'never-confirms' ? 'signed.paid = True\n    ' : ''}return signed`;
  return lines(
    PRIMITIVES,
    sending(shape),
    shape.confirmer !== 'test' && waiting(shape),
    shape.confirmer === 'sender' ? exported('pay', 'order', `${send}\n    ${confirm}`, shape) : exported('submit', 'order', `${send}\n    ${receipt}`, shape),
    shape.confirmer === 'second call' && exported('confirm', 'order, signed', confirm, shape),
  );
}

/** The import and the test of a shape's product. */
export function test(shape) {
  const { seed, confirmer, asserts } = shape;
  const name = `client${seed}`;
  const submit = `signed = await ${name}.submit(order)\n        assert signed.signature`;
  const steps = {
    sender: `result = await ${name}.pay(order)`,
    'second call': `${submit}\n        result = await ${name}.confirm(order, signed)`,
    test: `${submit}\n        await python.confirm(order.client, signed.signature)`,
  };
  return lines(
    `from src import ${name}`,
    `def test_${name}():`,
    '    async def steps(order):',
    `        ${steps[confirmer]}`,
    asserts !== 'nothing' && confirmer !== 'test' && `        ${REPORTS[shape.report].check}`,
    asserts === 'balance' && '        assert (await order.client.get_balance(order.to)).value == order.lamports',
    asserts === 'balance through the product' && `        assert await ${name}.balance_of(order) == order.lamports`,
    `    python.run(steps, is_shared=${shape.isShared ? 'True' : 'False'})`,
    '',
  );
}

/** What the tests begin with. */
export const testHeader = () => 'import python';
