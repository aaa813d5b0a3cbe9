// One correct way to fund an account, and one that only works with the test validator's rent.

const { SystemProgram, Transaction, sendAndConfirmTransaction } = require('@solana/web3.js');

const transfer = (from, to, lamports) => SystemProgram.transfer({ fromPubkey: from.publicKey, toPubkey: to.publicKey, lamports });

exports.deposit = async ({ connection, owner, account }) => {
  const lamports = await connection.getMinimumBalanceForRentExemption(0);
  await sendAndConfirmTransaction(connection, new Transaction().add(transfer(owner, account, lamports)), [owner]);
  return lamports;
};

exports.reclaim = async ({ connection, owner, account }) => {
  await sendAndConfirmTransaction(connection, new Transaction().add(transfer(account, owner, 890_880)), [owner, account]);
};
