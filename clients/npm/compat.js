// Supports a binary from before JSON events, which SUNDOG_PROGRAM or PATH may still name.

const { warn } = require('./warnings.js');

/**
 * Whether such a binary is ready. Its own warnings cannot be passed on, so this warns about that.
 * @param {import('./events.js').Events} events
 * @param {string} output
 */
function isOldAndReady(events, output) {
  if (events.has('starting') || !output.includes('\nlocalnet ready')) return false;
  warn({ code: 'old-binary', message: 'this sundog binary is too old to report ignored options; upgrade it' });
  return true;
}

module.exports = { isOldAndReady };
