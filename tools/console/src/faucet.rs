//! Agave's faucet protocol, for `--faucet-port`. The faucet only signs a transfer, and its client sends it.

use crate::server;
use solana_address::Address;
use solana_keypair::Keypair;
use solana_signer::Signer as _;
use solana_transaction::Transaction;
use std::{io, net::TcpListener, sync::Arc, time::Duration};
use sundog_types::{Hash, LAMPORTS_PER_SOL};
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::TcpStream,
};

/// A request is a tag of zero, the lamports, the recipient and a blockhash.
const REQUEST_BYTES: usize = 4 + 8 + 32 + 32;
/// The same limit as for `requestAirdrop`.
pub const LAMPORTS_MAX: u64 = 1_000_000 * LAMPORTS_PER_SOL;
/// Clients connect for one request, so few are open at a time.
const CONNECTIONS_MAX: usize = 64;
const IDLE_TIMEOUT: Duration = Duration::from_secs(10);

/// Serves the faucet until the process ends.
pub fn serve(listener: TcpListener, faucet: Keypair, lamports_max: u64) -> io::Result<()> {
    let faucet = Arc::new(faucet);
    let serve = move |stream| respond(stream, Arc::clone(&faucet), lamports_max);
    server::spawn(listener, CONNECTIONS_MAX, serve, std::future::pending::<()>())
}

async fn respond(mut stream: TcpStream, faucet: Arc<Keypair>, lamports_max: u64) -> io::Result<()> {
    let mut request = [0; REQUEST_BYTES];
    loop {
        tokio::time::timeout(IDLE_TIMEOUT, stream.read_exact(&mut request)).await??;

        // A length of zero is a refusal.
        let transaction = transfer(&request, &faucet, lamports_max).unwrap_or_default();
        let response = [&(transaction.len() as u16).to_le_bytes()[..], &transaction].concat();
        tokio::time::timeout(IDLE_TIMEOUT, stream.write_all(&response)).await??;
    }
}

fn transfer(request: &[u8], faucet: &Keypair, lamports_max: u64) -> Option<Vec<u8>> {
    let (tag, lamports, to, blockhash): (u32, u64, Address, Hash) = bincode::deserialize(request).ok()?;
    if tag != 0 || lamports > lamports_max {
        return None;
    }
    let from = faucet.pubkey();
    let transfer = solana_system_interface::instruction::transfer(&from, &to, lamports);
    bincode::serialize(&Transaction::new_signed_with_payer(
        &[transfer],
        Some(&from),
        &[faucet],
        blockhash,
    ))
    .ok()
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use std::io::{Read as _, Write as _};

    proptest! {
        #[test]
        fn any_request_gets_its_transfer_or_a_refusal(tag in 0..2_u32, lamports in 0..2 * LAMPORTS_MAX, to: [u8; 32], hash: [u8; 32], cut in 0..REQUEST_BYTES) {
            let request = [&tag.to_le_bytes()[..], &lamports.to_le_bytes(), &to, &hash].concat();
            let faucet = Keypair::new_from_array([1; 32]);
            assert_eq!(transfer(&request[..cut], &faucet, LAMPORTS_MAX), None);

            let response = transfer(&request, &faucet, LAMPORTS_MAX);
            assert_eq!(response.is_some(), tag == 0 && lamports <= LAMPORTS_MAX);
            if let Some(bytes) = response {
                let transaction: Transaction = bincode::deserialize(&bytes).unwrap();
                transaction.verify().unwrap();
                let message = transaction.message;
                assert_eq!((message.account_keys[1].to_bytes(), message.recent_blockhash.to_bytes()), (to, hash));
                assert_eq!(message.instructions[0].data[4..], lamports.to_le_bytes());
            }
        }
    }

    #[test]
    fn a_connection_beyond_the_limit_is_closed_and_the_others_are_served() {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = listener.local_addr().unwrap();
        serve(listener, Keypair::new(), LAMPORTS_MAX).unwrap();
        let mut streams = Vec::from_iter((0..=CONNECTIONS_MAX).map(|_| std::net::TcpStream::connect(address).unwrap()));
        assert_eq!(streams[CONNECTIONS_MAX].read(&mut [0]).unwrap(), 0);

        let mut length = [9; 2];
        streams[0]
            .write_all(&[0xff; REQUEST_BYTES])
            .and_then(|()| streams[0].read_exact(&mut length))
            .unwrap();
        assert_eq!(length, [0, 0]);
    }
}
