// The same tests in a second worker.
require('./first.test.js');
