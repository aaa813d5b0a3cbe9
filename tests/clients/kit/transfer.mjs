// Confirms a transfer and cleans up nothing, like a user's first script. Arguments: RPC_URL WEBSOCKET_URL

import { getTransferSolInstruction } from '@solana-program/system';
import * as kit from '@solana/kit';

const SOL = 1_000_000_000n;
const commitment = 'confirmed';
const rpc = kit.createSolanaRpc(process.argv[2]);
const clients = { rpc, rpcSubscriptions: kit.createSolanaRpcSubscriptions(process.argv[3]) };
const source = await kit.generateKeyPairSigner();
const { address: destination } = await kit.generateKeyPairSigner();

await kit.airdropFactory(clients)({ recipientAddress: source.address, lamports: kit.lamports(2n * SOL), commitment });
const { value: lifetime } = await rpc.getLatestBlockhash().send();
const transfer = getTransferSolInstruction({ source, destination, amount: SOL });
const transaction = await kit.pipe(
  kit.createTransactionMessage({ version: 0 }),
  (message) => kit.setTransactionMessageFeePayerSigner(source, message),
  (message) => kit.setTransactionMessageLifetimeUsingBlockhash(lifetime, message),
  (message) => kit.appendTransactionMessageInstruction(transfer, message),
  kit.signTransactionMessageWithSigners,
);
await kit.sendAndConfirmTransactionFactory(clients)(transaction, { commitment });
console.log(`received ${(await rpc.getBalance(destination).send()).value}`);
