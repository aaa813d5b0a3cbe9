const { describe, it, beforeAll, beforeEach } = globalThis;

const hurried = (name, body) => it(name, body, 1);
require('../define.cjs')({ describe, it, before: beforeAll, beforeEach, hurried });
