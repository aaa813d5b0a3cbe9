// Searches generated clients with `sundog test`, and compares its findings with their bugs.

import { execFile } from 'node:child_process';
import { copyFileSync, existsSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import * as javascript from './javascript.mjs';
import * as python from './python.mjs';
import { BUGS, lines } from './shape.mjs';

/** The most clients in one project. A run gives each of its tests a fault, so they share its cost. */
const GROUP_MAX = 16;
/** Enough for every planned fault on a busy machine. */
const BUDGET_S = 3_000;

/** Splits shapes into projects of one library each. */
export function groupsOf(shapes) {
  const groups = [];
  for (const shape of shapes) {
    const group = groups.find((each) => each[0].library === shape.library && each.length < GROUP_MAX);
    if (group) group.push(shape);
    else groups.push([shape]);
  }
  return groups;
}

/** Writes a project with a product and a test for each shape, and returns its test command. */
function writeProject(directory, shapes) {
  const [{ library }] = shapes;
  const [language, extension] = library === 'python' ? [python, 'py'] : [javascript, 'mjs'];
  const testFile = library === 'python' ? 'test/test_clients.py' : 'test/clients.test.mjs';
  for (const folder of ['src', 'test']) mkdirSync(join(directory, folder), { recursive: true });

  for (const shape of shapes) writeFileSync(join(directory, `src/client${shape.seed}.${extension}`), language.product(shape));
  writeFileSync(join(directory, testFile), lines(language.testHeader(library), shapes.map(language.test)));
  copyFileSync(join(import.meta.dirname, `support/${library}.${extension}`), join(directory, `test/${library}.${extension}`));
  // Another suite installs time-machine, whose plugin would keep Sundog from skipping any time.
  if (library === 'python') return [process.env.SUNDOG_PYTHON, '-m', 'pytest', '-p', 'no:time_machine', testFile];

  symlinkSync(join(import.meta.dirname, '..', library, 'node_modules'), join(directory, 'node_modules'));
  return [process.execPath, '--test', testFile];
}

/**
 * Searches one project. Each shape gets the `verdicts` of its findings, and `isRight` if those are just what it deserves.
 * A lead that is listed under a finding counts, as it does for a user.
 */
export async function search(directory, shapes) {
  const flags = ['--validators', '1', '--rpc-port', '0', '--jobs', '1', '--budget', String(BUDGET_S), '--timeout', '900', '--report', 'report'];
  const words = ['test', ...flags, '--conditions', join(import.meta.dirname, 'faults.toml'), '--', ...writeProject(directory, shapes)];
  const env = { ...process.env, NODE_TEST_CONTEXT: undefined };
  const { code, output } = await new Promise((resolve) => {
    execFile(process.env.SUNDOG_PROGRAM, words, { cwd: directory, env }, (error, stdout, stderr) => resolve({ code: error?.code ?? 0, output: stdout + stderr }));
  });
  writeFileSync(join(directory, 'output.txt'), output);

  const file = join(directory, 'report/report.json');
  const { runs = [], is_finished: isFinished } = existsSync(file) ? JSON.parse(readFileSync(file)) : {};
  if (![0, 1].includes(code) || !isFinished || runs[0].failure) throw new Error(`the search ended with ${code}:\n${output}`);

  const found = runs.map((run) => run.check).filter((check) => check?.is_finding || check?.state === 'likely');
  return shapes.map((shape) => {
    const own = found.filter(({ verdict: [, line] }) => line.startsWith(`src/client${shape.seed}.`));
    const verdicts = [...new Set(own.map(({ verdict: [name] }) => name))];
    return { ...shape, verdicts, isRight: shape.bug ? verdicts.includes(BUGS[shape.bug]) : verdicts.length === 0 };
  });
}
