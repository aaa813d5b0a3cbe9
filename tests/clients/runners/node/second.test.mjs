// The same test in a second worker.
import './first.test.mjs';
