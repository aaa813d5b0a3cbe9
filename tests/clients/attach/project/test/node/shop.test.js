const { describe, it, before, beforeEach } = require('node:test');

const hurried = (name, body) => it(name, { timeout: 1 }, body);
require('../define.cjs')({ describe, it, before, beforeEach, hurried });
