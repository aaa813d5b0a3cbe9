// The same tests in a second worker.
import './first.test.mjs';
