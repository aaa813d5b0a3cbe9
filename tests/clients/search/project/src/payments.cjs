// One correct way to pay, and three with a bug each.

const { setTimeout: sleep } = require('node:timers/promises');
const { ComputeBudgetProgram, SystemProgram, Transaction } = require('@solana/web3.js');
const bs58 = require('bs58');

async function sign({ connection, buyer, seller }, microLamports = 1) {
  const transaction = new Transaction({ feePayer: buyer.publicKey, ...(await connection.getLatestBlockhash()) });
  transaction.add(ComputeBudgetProgram.setComputeUnitPrice({ microLamports }));
  transaction.add(SystemProgram.transfer({ fromPubkey: buyer.publicKey, toPubkey: seller, lamports: 1e9 }));
  transaction.sign(buyer);
  return transaction;
}

async function hasLanded({ connection }, transaction) {
  for (; ; await sleep(100)) {
    const hasExpired = (await connection.getBlockHeight()) > transaction.lastValidBlockHeight + 1;
    const { value } = await connection.getSignatureStatus(bs58.encode(transaction.signature));
    if (value && value.confirmationStatus !== 'processed') return !value.err;
    if (hasExpired) return false;
  }
}

exports.pay = async (order) => {
  const transaction = await sign(order);
  await order.connection.sendRawTransaction(transaction.serialize()).catch(() => {});
  if (!(await hasLanded(order, transaction))) throw new Error('the payment expired');
};

exports.payAndSignAgain = async (order) => {
  for (let price = 1; ; price++) {
    const transaction = await sign(order, price);
    const isSent = await order.connection.sendRawTransaction(transaction.serialize()).catch(() => false);
    if (isSent && (await hasLanded(order, transaction))) return;
  }
};

exports.payOrGiveUp = async (order) => {
  const transaction = await sign(order);
  await order.connection.sendRawTransaction(transaction.serialize());
  if (!(await hasLanded(order, transaction))) throw new Error('the payment expired');
};

exports.payAndHope = async (order) => {
  const transaction = await sign(order);
  await order.connection.sendRawTransaction(transaction.serialize()).catch(() => {});
  await hasLanded(order, transaction);
};
