// Confirms a transfer and cleans up nothing, like a user's first script. Arguments: RPC_URL WEBSOCKET_URL

import {
  Connection,
  Keypair,
  LAMPORTS_PER_SOL,
  SystemProgram,
  Transaction,
  sendAndConfirmTransaction,
} from '@solana/web3.js';

const [rpc, wsEndpoint] = process.argv.slice(2);
const connection = new Connection(rpc, { commitment: 'confirmed', wsEndpoint });
const payer = Keypair.generate();
const toPubkey = Keypair.generate().publicKey;

const signature = await connection.requestAirdrop(payer.publicKey, 2 * LAMPORTS_PER_SOL);
await connection.confirmTransaction({ signature, ...(await connection.getLatestBlockhash()) });
const transfer = SystemProgram.transfer({ fromPubkey: payer.publicKey, toPubkey, lamports: LAMPORTS_PER_SOL });
await sendAndConfirmTransaction(connection, new Transaction().add(transfer), [payer]);
console.log(`received ${await connection.getBalance(toPubkey)}`);
