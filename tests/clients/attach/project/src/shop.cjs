// Product code. Each request's method names the case that it stands for.
const { once } = require('node:events');
const http = require('node:http');
const Ws = require('ws');
const { request } = require('../test/transport.cjs');

async function send(method) {
    return await request(method); // site: send
}

exports.pay = async (method) => { // site: pay
    await send(method);
    await send(method);
};

exports.forward = (method) => request(method); // site: forward
exports.fanOut = (methods) => Promise.all(methods.map(send));
exports.giveBack = (method, value) => send(method).then(() => value);
exports.recover = () => exports.refuse('recovered').catch(() => 'fine');
exports.startWorker = (job) => ({ done: job.then(() => send('worker')) });

exports.refuse = async (method) => {
    await send(method);
    throw new Error('refused');
};

exports.useTransports = async () => {
    const url = process.env.GATEWAY_URL;
    const [response] = await once(http.request(url, { method: 'POST' }).end('{"method":"transport"}'), 'response');
    response.resume();

    for (const Client of [Ws, WebSocket]) {
        const socket = new Client(url.replace('http', 'ws'));
        await new Promise((resolve) => (socket.onopen = resolve));
        socket.send('{"method":"socket","params":[{"text":"}"},18446744073709551615]}');
        await new Promise((resolve) => (socket.onmessage = resolve));
        socket.close();
    }
    await request('elsewhere', process.env.OTHER_URL);
};
