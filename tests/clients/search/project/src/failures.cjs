// Three senders that never read `err`, and one that does.

const { setTimeout: sleep } = require('node:timers/promises');

async function confirm(connection, signature) {
  for (; ; await sleep(100)) {
    const { value } = await connection.getSignatureStatus(signature);
    if (value && value.confirmationStatus !== 'processed') return value;
  }
}

exports.transfer = async (connection, sign) => void (await confirm(connection, await connection.sendRawTransaction(await sign())));
exports.transferTokens = async (connection, sign) => void (await confirm(connection, await connection.sendRawTransaction(await sign())));
exports.callProgram = async (connection, sign) => void (await confirm(connection, await connection.sendRawTransaction(await sign())));

exports.sendCarefully = async (connection, sign) => {
  for (;;) {
    const { err } = await confirm(connection, await connection.sendRawTransaction(await sign()));
    if (!err) return;
  }
};
