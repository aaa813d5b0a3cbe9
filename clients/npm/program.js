// Finds the `sundog` binary.

const { execFile } = require('node:child_process');
const { existsSync } = require('node:fs');
const { resolve } = require('node:path');
const { promisify } = require('node:util');
const { LocalnetError } = require('./error.js');

/** Only a standalone package has this file. */
const BUNDLED = resolve(__dirname, 'bin/sundog');
/** The optional dependency that holds the portable package's binary. */
const PLATFORM_PACKAGE = `sundog-localnet-${process.platform}-${process.arch}`;

const run = promisify(execFile);

/** The binary that was installed with this package, if any. */
function packagedProgram() {
  if (existsSync(BUNDLED)) return BUNDLED;
  try {
    return resolve(require.resolve(`${PLATFORM_PACKAGE}/package.json`), '../bin/sundog');
  } catch {
    return undefined;
  }
}

/** The packaged binary comes before `PATH`, because its version matches this package. */
async function findProgram() {
  const named = process.env.SUNDOG_PROGRAM || packagedProgram() || 'sundog';
  const program = named.includes('/') ? resolve(named) : named;
  try {
    await run(program, ['--version']);
  } catch (error) {
    // npm cannot check the version of glibc, but the dynamic loader names the one that is missing.
    const said = /** @type {{ stderr?: string }} */ (error).stderr?.trim();
    const install = `install it as ${PLATFORM_PACKAGE} or from a checkout with \`cargo install --locked --path validator\``;
    const message = `the program ${named} cannot be run; ${install}, or name it in the variable SUNDOG_PROGRAM`;
    throw new LocalnetError(said ? `${message}\n${said}` : message, { cause: error });
  }
  return program;
}

module.exports = { PLATFORM_PACKAGE, run, findProgram, packagedProgram };
