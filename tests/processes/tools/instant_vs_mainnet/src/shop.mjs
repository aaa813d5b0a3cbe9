// A product with one common bug for each kind of fault. It gets signed copies of a payment, and takes the next to sign again.
import { setTimeout as sleep } from 'node:timers/promises';

/** Both are shorter than their faults at mainnet's pace, and longer than them with 50 ms slots. */
const REQUEST_MS = 6_000;
const CONFIRM_MS = 12_000;
const CONFIRMED = { commitment: 'confirmed' };
const SEND = { encoding: 'base64', preflightCommitment: 'confirmed' };

/** The first request after a set-up waits for the lagging nodes, which takes longer with longer slots. */
const PATIENT_MS = 300_000;

const rpc = (method, ...params) => rpcWithin(REQUEST_MS, method, ...params);

async function rpcWithin(ms, method, ...params) {
    const response = await fetch(process.env.SOLANA_RPC_URL, {
        method: 'POST',
        headers: { 'content-type': 'application/json' },
        body: JSON.stringify({ jsonrpc: '2.0', id: 1, method, params }),
        signal: AbortSignal.timeout(ms),
    });
    const { result, error } = await response.json();
    if (error) throw new Error(error.message);
    return result;
}

/** It never reads `err`. */
async function isConfirmed(signature) {
    const { value } = await rpc('getSignatureStatuses', [signature]);
    return value[0] !== null && value[0].confirmationStatus !== 'processed';
}

async function poll(signature) {
    for (const end = Date.now() + CONFIRM_MS; Date.now() < end; await sleep(250)) {
        if (await isConfirmed(signature)) return true;
    }
    return false;
}

/** As web3.js does, it subscribes and then checks the status once. */
function listen(signature) {
    const socket = new WebSocket(process.env.SOLANA_WS_URL);
    let timer;
    const heard = new Promise((resolve) => {
        timer = setTimeout(resolve, CONFIRM_MS, false);
        const request = { jsonrpc: '2.0', id: 1, method: 'signatureSubscribe', params: [signature, CONFIRMED] };
        socket.onopen = () => socket.send(JSON.stringify(request));
        socket.onmessage = async ({ data }) => {
            if (JSON.parse(data).method || (await isConfirmed(signature))) resolve(true);
        };
    });
    return heard.finally(() => {
        clearTimeout(timer);
        socket.close();
    });
}

/** It takes an error or a timeout as proof that nothing landed. */
async function payWith(confirm, copies) {
    for (const copy of copies) {
        try {
            if (await confirm(await rpc('sendTransaction', copy, SEND))) return;
        } catch {
            continue;
        }
    }
    throw new Error('not paid');
}

export const pay = (copies) => payWith(poll, copies);
export const payAndListen = (copies) => payWith(listen, copies);

/** It expects every node to have its payment. */
export async function payAndRead([payment], seller) {
    await poll(await rpcWithin(PATIENT_MS, 'sendTransaction', payment, SEND));
    if ((await rpc('getBalance', seller, CONFIRMED)).value === 0) throw new Error('no such seller');
}

/** It takes a bundle's id for success. */
export async function payInBundle([payment], tip) {
    await rpc('sendBundle', [payment, tip], { encoding: 'base64' });
    await rpc('getSlot');
}

/** It cannot read version 1. */
export async function readHistory(address) {
    for (const { signature } of await rpc('getSignaturesForAddress', address, CONFIRMED)) {
        await rpc('getTransaction', signature, { ...CONFIRMED, maxSupportedTransactionVersion: 0 });
    }
}
