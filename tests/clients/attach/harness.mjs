// Plays the part of `sundog test`: runs a command in project/ with the preload and the plugin, against a mock gateway.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { text } from 'node:stream/consumers';
import { WebSocketServer } from 'ws';

const ATTACH = path.resolve(import.meta.dirname, '../../../tools/runner/attach');
const ROOT = path.join(import.meta.dirname, 'project');
/** Longer than the timeout of every `test_slow`. */
const SLOW_MS = 400;

async function listen(requests) {
    const server = createServer(async (request, response) => {
        const wantedMs = /^\/sundog\/skip\/(\d+)$/.exec(request.url)?.[1];
        if (wantedMs) return response.end(wantedMs);

        const { method } = JSON.parse(await text(request).catch(() => '{}'));
        const header = request.headers['x-sundog-origin'];
        requests.push({ method, ...(header && JSON.parse(Buffer.from(header, 'base64'))) });
        setTimeout(() => response.end('{"result":1}'), method === 'slow' ? SLOW_MS : 0);
    });
    server.keepAliveTimeout = 0;
    new WebSocketServer({ server }).on('connection', (socket) => {
        socket.on('message', (message) => {
            const { method, sundog } = JSON.parse(message);
            requests.push({ method, message: String(message), ...sundog });
            socket.send('{"result":1}');
        });
    });
    await once(server.listen(0, '127.0.0.1'), 'listening');
    return server;
}

export async function run([program, ...args], { isRedirected, ...settings } = {}) {
    const requests = [];
    const [gateway, other] = [await listen(requests), await listen(requests)];
    const directory = mkdtempSync(path.join(tmpdir(), 'sundog-attach-'));
    try {
        const redirects = isRedirected ? { [other.address().port]: gateway.address().port } : {};
        const defaults = { root: ROOT, product: [], tests: null, files: null, lift_timeouts: false, redirects };
        writeFileSync(`${directory}/settings.json`, JSON.stringify({ ...defaults, ...settings }));
        writeFileSync(`${directory}/events.jsonl`, '');
        mkdirSync(`${directory}/ports`);
        writeFileSync(`${directory}/ports/${gateway.address().port}`, '');

        const env = {
            PATH: `${import.meta.dirname}/node_modules/.bin:${process.env.PATH}`,
            _SUNDOG_ATTACH: directory,
            NODE_OPTIONS: `--require "${ATTACH}/node/preload.cjs"`,
            PYTEST_PLUGINS: 'sundog_pytest',
            PYTHONPATH: `${ATTACH}/python`,
            DENO_DIR: `${directory}/deno`,
            DENO_NO_UPDATE_CHECK: '1',
            COVERAGE_FILE: `${directory}/coverage`,
            GATEWAY_URL: `http://127.0.0.1:${gateway.address().port}`,
            OTHER_URL: `http://127.0.0.1:${other.address().port}`,
        };
        // Nothing serves the other port then, so only a redirected request gets a response.
        if (isRedirected) other.on('connection', (socket) => socket.destroy());
        const child = spawn(program, args, { cwd: ROOT, env, stdio: ['ignore', 'pipe', 'pipe'] });
        const [stdout, stderr, [code]] = await Promise.all([text(child.stdout), text(child.stderr), once(child, 'exit')]);

        const lines = readFileSync(`${directory}/events.jsonl`, 'utf8').split('\n').filter(Boolean);
        return {
            code,
            output: stdout + stderr,
            requests: (method) => requests.filter((request) => request.method === method),
            events: (...kinds) => lines.map((line) => JSON.parse(line)).filter(({ event }) => kinds.includes(event)),
        };
    } finally {
        gateway.close();
        other.close();
        rmSync(directory, { recursive: true });
    }
}

/** The file and line that a comment marks with "site: NAME". */
export function site(file, name) {
    const lines = readFileSync(path.join(ROOT, file), 'utf8').split('\n');
    return `${file}:${lines.findIndex((line) => line.endsWith(`site: ${name}`)) + 1}`;
}
