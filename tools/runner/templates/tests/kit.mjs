import { test } from 'node:test';
import * as kit from '@solana/kit';

test('the product sends a transaction', async () => {
    const rpc = kit.createSolanaRpc(process.env.SOLANA_RPC_URL ?? 'http://127.0.0.1:8899');
    const rpcSubscriptions = kit.createSolanaRpcSubscriptions(process.env.SOLANA_WS_URL ?? 'ws://127.0.0.1:8900');
    const wallet = await kit.generateKeyPairSigner();
    const airdrop = kit.airdropFactory({ rpc, rpcSubscriptions });
    await airdrop({ recipientAddress: wallet.address, lamports: kit.lamports(10_000_000_000n), commitment: 'confirmed' });

    // Import your product, and call it here with these clients and this wallet:
    // await pay({ rpc, rpcSubscriptions }, wallet);
});
