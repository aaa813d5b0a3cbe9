// A slow teardown for Mocha. Its timer stands for the heartbeat of a WebSocket that never closes.
const { setTimeout: sleep } = require('node:timers/promises');

exports.mochaGlobalTeardown = async () => {
    await sleep(700);
    console.log('torn down');
    setTimeout(() => console.log('still alive'), 2000);
};
