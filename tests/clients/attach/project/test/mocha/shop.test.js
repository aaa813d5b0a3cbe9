const { describe, it, before, beforeEach } = globalThis;

function hurried(name, body) {
    it(name, function () {
        this.timeout(1);
        return body();
    });
}
require('../define.cjs')({ describe, it, before, beforeEach, hurried });
