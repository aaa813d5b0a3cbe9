// Checks the Node preload and the pytest plugin of `sundog test` under every supported runner.
import assert from 'node:assert/strict';
import path from 'node:path';
import { before, describe, it } from 'node:test';
import { run, site } from './harness.mjs';

function javascript(name, command, file) {
    const unloadable = file.replace(/shop.*/, 'unloadable.test.js');
    return { name, command, file, unloadable, product: 'src/shop.cjs', wrapper: 'test/transport.cjs' };
}

const VITEST = ['vitest', 'run', '--no-cache', '--testTimeout=60000', '--hookTimeout=60000'];
const RUNNERS = {
    'node:test': javascript('node:test', ['node', '--test'], 'test/node/shop.test.js'),
    mocha: javascript('mocha', ['mocha', '--timeout=60000'], 'test/mocha/shop.test.js'),
    jest: javascript('jest', ['jest', '--testTimeout=60000'], 'test/jest/shop.test.js'),
    'vitest forks': javascript('vitest', [...VITEST, '--pool=forks'], 'test/vitest/shop.test.mjs'),
    'vitest threads': javascript('vitest', [...VITEST, '--pool=threads'], 'test/vitest/shop.test.mjs'),
    pytest: {
        name: 'pytest',
        command: [process.env.SUNDOG_PYTHON, '-B', '-m', 'pytest', '-p', 'no:cacheprovider', '-p', 'no:time_machine'],
        file: 'test/pytest/test_shop.py',
        unloadable: 'test/pytest/test_unloadable.py',
        product: 'src/till.py',
        wrapper: 'test/transport.py',
    },
};

/** The distinct combinations of some fields. */
const distinct = (items, ...fields) => [...new Set(items.map((item) => fields.map((field) => String(item[field])).join(' | ')))];

function checkOrigins({ name, file, product, wrapper }, { requests }) {
    const test = `${file} > shop > test_origins`;
    assert.deepEqual(distinct(requests('pay'), 'site', 'entry'), [`${site(product, 'send')} | ${site(product, 'pay')}`]);
    assert.deepEqual(distinct(requests('forward'), 'site'), [site(product, 'forward')]);
    for (const method of ['pay', 'forward', 'loop', 'fan', 'transport', 'socket', 'worker', 'script']) {
        assert.deepEqual(distinct(requests(method), 'method', 'role', 'test'), [`${method} | product | ${test}`]);
    }

    assert.deepEqual(requests('own'), [{ method: 'own', test, role: 'test', site: site(wrapper, 'own'), entry: null, call: null }]);
    assert.deepEqual(distinct(requests('before'), 'role', 'test'), ['hook | null']);
    assert.equal(distinct(requests('each'), 'role', 'test')[0], `hook | ${file} > each > test_twin`);
    assert.deepEqual(requests('elsewhere'), [{ method: 'elsewhere' }]);
    for (const { message } of requests('socket')) assert.ok(message.includes('[{"text":"}"},18446744073709551615]'), message);
    if (name === 'vitest') {
        assert.deepEqual(distinct(requests('mapped'), 'role', 'site'), [`hook | ${site('src/mapped.ts', 'mapped')}`]);
    }
}

function checkCalls({ requests, events }) {
    assert.deepEqual(['pay', 'loop', 'fan'].map((method) => distinct(requests(method), 'call').length), [1, 3, 1]);

    const outcomes = (method) => events('call').filter(({ call }) => call === requests(method)[0].call);
    for (const method of ['pay', 'loop', 'fan', 'forward', 'fine', 'recovered']) {
        assert.deepEqual(outcomes(method).map(({ failed }) => failed), [false], method);
    }
    for (const method of ['thrown', 'false', 'status', 'error']) {
        assert.deepEqual(outcomes(method).map(({ failed }) => failed), [true], method);
    }
    assert.equal(outcomes('thrown')[0].error, 'refused');
}

function checkResults({ name, file }, { code, events, output }) {
    assert.deepEqual(events('problem'), []);
    assert.deepEqual(distinct(events('runner'), 'name'), [name]);
    assert.notEqual(code, 0, output);

    const results = events('end').map(({ test, status }) => {
        const starts = events('start').filter((start) => start.test === test && start.file === file);
        return [test.replace(`${file} > `, ''), status, starts.length];
    });
    assert.deepEqual(results.sort(), [
        ['broken > test_blocked', 'failed', 0],
        ...(name === 'pytest' ? [] : [['each > test_twin #2', 'passed', 1]]),
        ['each > test_twin', 'passed', 1],
        ['shop > test_assertion', 'failed', 1],
        ['shop > test_error', 'failed', 1],
        ['shop > test_origins', 'passed', 1],
        ['shop > test_outcomes', 'passed', 1],
        ['shop > test_skipped', 'skipped', 0],
        ['shop > test_slow', 'failed', 1],
    ]);

    assert.doesNotMatch(events('start', 'end').map(({ event }) => event).join(), /start,start/);

    const end = (title) => events('end').find(({ test }) => test.endsWith(title));
    assert.equal(end('test_assertion').is_assertion, true);
    assert.deepEqual(distinct([end('test_error'), end('test_blocked')], 'error', 'is_assertion'), ['refused | false']);
}

for (const [title, runner] of Object.entries(RUNNERS)) {
    const { name, command, file, unloadable } = runner;

    describe(title, () => {
        let whole;
        before(async () => (whole = await run([...command, file])));

        it('gives each request its test, role and call site', () => checkOrigins(runner, whole));
        it('tells calls apart and reports how they end', () => checkCalls(whole));
        it('reports the result of every test', () => checkResults(runner, whole));

        it('runs only the selected tests, without timeouts, and with the given product code', async () => {
            const twin = `${file} > each > test_twin${name === 'pytest' ? '' : ' #2'}`;
            const settings = { tests: ['test_slow', twin], files: [file], lift_timeouts: true, product: ['**/transport.{py,cjs}'] };
            const paths = name === 'pytest' ? [] : [file, unloadable];
            const { code, output, events, requests } = await run([...command, ...paths], settings);

            assert.equal(code, 0, output);
            assert.deepEqual(distinct(events('end'), 'test', 'status'), [`${file} > shop > test_slow | passed`, `${twin} | passed`]);
            assert.deepEqual([...requests('broken'), ...requests('pay'), ...events('problem')], []);
            assert.deepEqual(requests('each').map((request) => request.site), [site(runner.wrapper, 'own')]);
        });

        it('reports a file that fails to load', async () => {
            const { code, events } = await run([...command, unloadable]);
            assert.notEqual(code, 0);
            assert.deepEqual(distinct(events('end'), 'test', 'status'), [`${unloadable} | failed`]);
            assert.match(events('end')[0].error, /cannot load/);
        });
    });
}

it('concurrent subtests keep their own requests, and their parent runs for them', async () => {
    const { requests, events } = await run(['node', 'test/node/nested.js'], { tests: ['parent > one', 'parent > two'] });
    const parent = 'test/node/nested.js > parent';
    assert.deepEqual(distinct(events('start'), 'test'), [parent, `${parent} > one`, `${parent} > two`]);
    for (const name of ['one', 'two']) assert.deepEqual(distinct(requests(name), 'test'), [`${parent} > ${name}`]);
});

it('a plain script is all product, and its unhandled rejection still ends it', async () => {
    const { code, requests, events } = await run(['node', 'src/script.cjs']);
    assert.equal(code, 1);
    assert.deepEqual(distinct(requests('script'), 'role', 'test', 'site'), [`product | null | ${site('src/shop.cjs', 'send')}`]);
    assert.deepEqual(events('runner'), []);
});

it('an excluded file is not product code', async () => {
    const { requests } = await run(['node', 'src/script.cjs'], { product: ['!src/shop.*'] });
    assert.deepEqual(distinct(requests('script'), 'site'), ['src/script.cjs:2']);
});

const OTHERS = {
    ava: ['ava', '--timeout=10m', 'test/others/ava.mjs'],
    'ava without threads': ['ava', '--timeout=10m', '--no-worker-threads', 'test/others/ava.mjs'],
    'ava 7, which is CommonJS,': ['test/ava7/node_modules/.bin/ava', '--timeout=10m', 'test/ava7/ava.cjs'],
    tape: ['tape', 'test/others/tape.cjs'],
};
for (const [name, command] of Object.entries(OTHERS)) {
    it(`${name} gets call sites, results and a selection`, async () => {
        const file = command.at(-1);
        const { requests, events, output } = await run(command);
        assert.deepEqual(events('problem'), []);
        assert.deepEqual(distinct(requests('pay'), 'role', 'test', 'site'), [`product | ${file} > pays | ${site('src/shop.cjs', 'send')}`], output);
        assert.deepEqual(distinct(requests('own'), 'role'), ['test']);
        assert.deepEqual(distinct(requests('before'), 'role'), name === 'tape' ? [] : ['hook']);
        const results = ['asserts | failed | true', 'pays | passed | false', 'throws | failed | false'];
        assert.deepEqual(distinct(events('end'), 'test', 'status', 'is_assertion').sort(), results.map((result) => `${file} > ${result}`));

        const selected = await run(command, { tests: ['pays'], lift_timeouts: true });
        assert.equal(selected.code, 0, selected.output);
        assert.deepEqual(distinct(selected.events('end'), 'test'), [`${file} > pays`]);
    });
}

it('a conditional test of ava is traced or skipped', async () => {
    const file = 'test/others/conditional.mjs';
    const { requests, events, output } = await run(['ava', '--timeout=10m', file]);
    assert.deepEqual(distinct(requests('pay'), 'role', 'test'), [`product | ${file} > runs`], output);
    assert.deepEqual(distinct(events('end'), 'test', 'status').sort(), [`${file} > runs | passed`, `${file} > skips | skipped`]);
});

it('the preload prints no deprecation warning', async () => {
    const command = ['node', '--pending-deprecation', '--import', 'node:os', 'test/others/waits.cjs'];
    const { code, output } = await run(command, { skips_time: true, isRedirected: true });
    assert.equal(code, 0, output);
    assert.doesNotMatch(output, /Warning/);
});

it('an unknown runner is noticed, and then counts as one test whose own requests are spared', async () => {
    const command = ['uvu', 'test/others', 'uvu'];
    assert.equal((await run(command)).events('unknown-runner').length, 1);
    const { requests } = await run(command, { only_test: 'all' });
    assert.deepEqual(distinct([...requests('pay'), ...requests('own')], 'role', 'test'), ['product | all', 'test | all']);
});

for (const [name, file] of [['node:test', 'test/others/waits.cjs'], ['pytest', 'test/others/waits.py']]) {
    const runner = RUNNERS[name];

    it(`${name} skips hours of waiting, and describes a result by its structure`, async () => {
        const { code, output, events } = await run([...runner.command, file], { skips_time: true });
        assert.equal(code, 0, output);
        assert.deepEqual(events('problem'), []);
        const [{ shape, signatures }] = events('call');
        assert.deepEqual([shape['result.confirmed'], shape['result.state'], signatures], ['false', "'sent'", ['5'.repeat(88)]]);
    });

    it(`${name} moves every clock, and skips no time while a thread or a process works`, async () => {
        const { code, output, events } = await run([...runner.command, file.replace('waits', 'clocks')], { skips_time: true });
        assert.equal(code, 0, output);
        assert.deepEqual(events('problem', 'uvloop'), []);
    });

    it(`${name} leads a hard-coded port to the job's own gateway`, async () => {
        const { code, output, requests } = await run([...runner.command, runner.file], { tests: ['test_origins'], isRedirected: true });
        assert.equal(code, 0, output);
        assert.equal(requests('elsewhere').length, 1);
    });
}

it('mocha exits beside a dead WebSocket, but only after its teardown and with its own exit code', async () => {
    const command = ['mocha', 'test/others/failing.cjs', '--require', './test/others/lingers.cjs'];
    const { code, output } = await run(command, { leaves_dead_socket: true });
    assert.equal(code, 1, output);
    assert.match(output, /1 failing[^]*torn down/);
    assert.doesNotMatch(output, /still alive/);

    assert.match((await run(command)).output, /still alive/);
});

it('time is skipped only under a Node whose timers really move', async () => {
    const probe = (sabotage) => `
        const clock = require('../../../../tools/runner/attach/node/clock.cjs');
        ${sabotage}
        clock.tryMovingTimer();
        setTimeout(() => console.log(clock.canAdvance()), 2);`;
    const frozenTimers = 'Object.getPrototypeOf(setTimeout(() => {})).refresh = function () { return this; };';
    assert.equal((await run(['node', '-e', probe('')])).output, 'true\n');
    assert.equal((await run(['node', '-e', probe(frozenTimers)])).output, 'false\n');
});

for (const [when, ...flags] of [['as a plugin'], ['by a test', '-p', 'no:time_machine']]) {
    it(`the clocks are left alone once time-machine is loaded ${when}`, async () => {
        const command = [process.env.SUNDOG_PYTHON, '-B', '-m', 'pytest', '-p', 'no:cacheprovider', ...flags];
        const { code, output, events } = await run([...command, 'test/others/travels.py'], { skips_time: true });
        assert.equal(code, 0, output);
        assert.deepEqual(events('problem', 'skip'), []);
    });
}

for (const permission of ['--allow-net', '--allow-all']) {
    it(`a Deno suite passes untouched with ${permission}`, async () => {
        const deno = path.join(path.dirname(process.env.SUNDOG_PYTHON), 'deno');
        const { code, output, events } = await run([deno, 'test', '--no-lock', permission, 'test/others/deno.mjs']);
        assert.equal(code, 0, output);
        assert.match(output, /1 passed/);
        assert.deepEqual(events('problem', 'runner'), []);
    });
}

it('uvloop is reported and keeps call sites, and pytest-cov keeps the message of an exception', async () => {
    const { requests, events } = await run([...RUNNERS.pytest.command, '--cov=src', 'test/others/waits.py::test_uvloop']);
    assert.equal(events('uvloop').length, 1);
    assert.deepEqual(distinct(requests('forward'), 'role', 'site'), [`product | ${site('src/till.py', 'forward')}`]);
    assert.deepEqual(distinct(events('call').slice(-1), 'error', 'error_type'), ['refused | RuntimeError']);
});
