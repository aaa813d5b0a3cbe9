const { worded } = require('./wording.js');

class LocalnetError extends Error {
  name = 'LocalnetError';
}

/**
 * The event behind each error of a command.
 * @type {WeakMap<object, import('./events.js').Problem>}
 */
const PROBLEMS = new WeakMap();

/** @param {{ message: string, code?: string, remedy?: string }} fields */
function codedError({ message, code, remedy }) {
  return Object.assign(new LocalnetError(message), { code, remedy });
}

/**
 * @param {import('./events.js').Problem} problem
 * @param {readonly string[]} words The command line.
 */
function commandError(problem, words) {
  const error = codedError(worded(problem, words));
  PROBLEMS.set(error, problem);
  return error;
}

/**
 * The error of a command, in terms of the method that built its command line.
 * @param {Error} error
 * @param {Iterable<[string, string]>} options The method's option for each flag.
 */
function methodError(error, options) {
  const problem = PROBLEMS.get(error);
  return problem ? codedError(worded(problem, [], options)) : error;
}

module.exports = { LocalnetError, codedError, commandError, methodError };
