import { getTransferSolInstruction } from '@solana-program/system';
import * as kit from '@solana/kit';

/** @param {{rpc: any, rpcSubscriptions: any}} clients @param {kit.KeyPairSigner} source */
export async function pay(clients, source) {
  const { address: destination } = await kit.generateKeyPairSigner();
  const { value: lifetime } = await clients.rpc.getLatestBlockhash().send();
  const transfer = getTransferSolInstruction({ source, destination, amount: 1_000_000_000n });
  const transaction = await kit.pipe(
    kit.createTransactionMessage({ version: 0 }),
    (message) => kit.setTransactionMessageFeePayerSigner(source, message),
    (message) => kit.setTransactionMessageLifetimeUsingBlockhash(lifetime, message),
    (message) => kit.appendTransactionMessageInstruction(transfer, message),
    kit.signTransactionMessageWithSigners,
  );
  await kit.sendAndConfirmTransactionFactory(clients)(transaction, { commitment: 'confirmed' });
}
