// Draws the shape of a small payment client from a seed.

import { createHash } from 'node:crypto';

/** Each bug, and the verdict that it deserves. */
export const BUGS = {
  // The wait returns success for a transaction that failed.
  'ignores-err': 'false-success',
  // It returns success for one that expired.
  'ignores-expiry': 'false-success',
  // The sender says `paid`, and nothing in the product ever checks.
  'never-confirms': 'false-success',
  // An error from the send makes it sign a new transaction.
  'signs-again': 'paid-twice',
  // It takes a missing notification for a lost transaction, and pays again.
  'trusts-socket': 'paid-twice',
  // It reports a failure after an error from the send, or from a status check.
  'denies-after-send': 'false-failure',
  'denies-after-poll': 'false-failure',
};

const CHOICES = {
  library: ['web3js', 'kit', 'python'],
  confirmer: ['sender', 'sender', 'second call', 'second call', 'test'],
  wait: ['poll', 'subscribe'],
  // Whether the test has confirmed its airdrop on the connection that it gives to the product.
  isShared: [true, false],
  layers: [0, 1, 2],
  report: ['throw', 'boolean', 'object'],
  asserts: ['nothing', 'result', 'balance', 'balance through the product'],
  bug: [...Object.keys(BUGS), ...Object.keys(BUGS).map(() => null)],
};

/** The same seed always gives the same shape. Half of all shapes have a bug. */
export function shapeOf(seed) {
  const draw = (name, choices) => choices[createHash('sha256').update(`${seed} ${name}`).digest().readUInt32LE() % choices.length];
  const shape = { seed, ...Object.fromEntries(Object.entries(CHOICES).map(([name, choices]) => [name, draw(name, choices)])) };

  // A bug needs the code that it is in.
  if (shape.bug === 'never-confirms') shape.confirmer = 'test';
  else if (shape.confirmer === 'test' && ['ignores-err', 'ignores-expiry', 'trusts-socket', 'denies-after-poll'].includes(shape.bug)) {
    shape.confirmer = draw('other confirmer', ['sender', 'second call']);
  }
  if (shape.bug === 'trusts-socket') shape.wait = 'subscribe';
  return shape;
}

/** Joins the parts of a source file, and leaves out those that are `false`. */
export const lines = (...parts) => parts.flat().filter((part) => part !== false).join('\n');

/** The names of a function and of the helpers between it and the work, outermost first. */
export const layered = (name, { layers }) => [name, ...Array.from({ length: layers }, (_, index) => `${name}${index + 1}`)];
