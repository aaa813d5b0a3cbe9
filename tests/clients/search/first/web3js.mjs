import { Keypair, SystemProgram, Transaction, sendAndConfirmTransaction } from '@solana/web3.js';

/** @param {import('@solana/web3.js').Connection} connection @param {Keypair} wallet */
export async function pay(connection, wallet) {
  const transfer = SystemProgram.transfer({ fromPubkey: wallet.publicKey, toPubkey: Keypair.generate().publicKey, lamports: 1e9 });
  await sendAndConfirmTransaction(connection, new Transaction().add(transfer), [wallet]);
}
