// Runs a localnet until it ends by itself or the test process is gone.
//
// The test process holds the other end of this one's input. That closes however the process ends, also when it is
// killed and can clean up nothing itself.

const { spawn } = require('node:child_process');
const { rmSync } = require('node:fs');

/** The program kills nodes that take longer than 10 s to stop, so it has ended by then. */
const STOP_MS = 30_000;

const [temporary, program, ...flags] = process.argv.slice(2);
const localnet = spawn(program, flags, { stdio: ['ignore', 'inherit', 'inherit'] });

function stop() {
  localnet.kill('SIGTERM');
  setTimeout(() => localnet.kill('SIGKILL'), STOP_MS);
}

process.stdin.once('end', stop).once('error', stop).resume();
localnet.once('exit', (code) => {
  rmSync(temporary, { recursive: true, force: true });
  process.exit(code ?? 1);
});
