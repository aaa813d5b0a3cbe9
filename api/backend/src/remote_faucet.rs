//! Airdrops from a `solana-faucet`, which holds the key in another process. It signs the transfer, and we submit it.

use crate::{faucet::Request, node::NodeHandle};
use solana_transaction::versioned::VersionedTransaction;
use std::{
    io::{self, Read, Write as _},
    net::{SocketAddr, TcpStream, ToSocketAddrs as _},
    time::Duration,
};
use sundog_rpc::chain::{AirdropRefusal, Submission};
use sundog_types::{Hash, Signature};

/// How long the faucet may take for each step, as in Agave. The call has a thread of its own, so it holds up no other.
const TIMEOUT: Duration = Duration::from_secs(10);

/// The only kind of request that a faucet knows.
const AIRDROP_TAG: u32 = 0;

/// Has the faucet sign a transfer, and submits it. It uses the client's `blockhash` if that is still valid.
pub(crate) fn airdrop(
    faucet: &str,
    node: &NodeHandle,
    request: &Request,
    blockhash: Option<Hash>,
) -> Result<Signature, AirdropRefusal> {
    let view = node.view();
    let bank = &view.confirmed;
    let blockhash = blockhash
        .filter(|hash| bank.is_blockhash_valid(hash))
        .unwrap_or_else(|| bank.last_blockhash());

    let signed = resolve(faucet).and_then(|address| ask(address, request, &blockhash, TIMEOUT));
    let (bytes, signature) = signed.map_err(|error| refusal(faucet, &error))?;

    let last_valid_block_height = bank.last_valid_block_height(&blockhash);
    node.submit(Submission {
        bytes,
        signature,
        last_valid_block_height,
        retries_max: None,
    })?;
    Ok(signature)
}

/// Prefers IPv4, as entrypoints do.
fn resolve(faucet: &str) -> io::Result<SocketAddr> {
    faucet
        .to_socket_addrs()?
        .min_by_key(SocketAddr::is_ipv6)
        .ok_or_else(|| io::Error::other("it has no address"))
}

fn refusal(faucet: impl std::fmt::Display, error: &io::Error) -> AirdropRefusal {
    let what = match error.kind() {
        // Unix reports a socket's timeout as `WouldBlock`.
        io::ErrorKind::TimedOut | io::ErrorKind::WouldBlock => {
            format!("did not respond within {} s", TIMEOUT.as_secs())
        }
        _ => format!("signed no airdrop ({error})"),
    };
    AirdropRefusal::Refused(format!(
        "The faucet at {faucet} {what}; check that solana-faucet runs there, and its limits"
    ))
}

fn ask(faucet: SocketAddr, request: &Request, blockhash: &Hash, timeout: Duration) -> io::Result<(Vec<u8>, Signature)> {
    let mut stream = TcpStream::connect_timeout(&faucet, timeout)?;
    stream.set_read_timeout(Some(timeout))?;
    stream.set_write_timeout(Some(timeout))?;

    let fields = (AIRDROP_TAG, request.lamports, request.to, blockhash);
    stream.write_all(&bincode::serialize(&fields).expect("a request serializes"))?;
    read_transaction(stream)
}

/// A response is a length of two bytes, and then a transaction. A length of zero is a refusal.
fn read_transaction(mut response: impl Read) -> io::Result<(Vec<u8>, Signature)> {
    let mut length = [0; 2];
    response.read_exact(&mut length)?;
    let mut bytes = vec![0; u16::from_le_bytes(length).into()];
    response.read_exact(&mut bytes)?;

    let transaction = bincode::deserialize::<VersionedTransaction>(&bytes).ok();
    let signature = transaction.and_then(|transaction| transaction.signatures.first().copied());
    Ok((
        bytes,
        signature.ok_or_else(|| io::Error::other("its response has no transaction"))?,
    ))
}

#[cfg(test)]
mod tests {
    use super::*;
    use solana_keypair::Keypair;
    use sundog_types::{Pubkey, payments::transfer};

    #[test]
    fn a_response_is_read_whole_or_refused() {
        let transaction = transfer(
            &Keypair::new_from_array([1; 32]),
            &Pubkey::default(),
            7,
            Hash::default(),
        );
        let bytes = bincode::serialize(&transaction).unwrap();
        let response = [&(bytes.len() as u16).to_le_bytes()[..], &bytes].concat();
        assert_eq!(
            read_transaction(&response[..]).unwrap(),
            (bytes, transaction.signatures[0])
        );
        assert!(read_transaction(&[0, 0][..]).is_err());

        for index in 0..response.len() {
            assert!(read_transaction(&response[..index]).is_err());

            // A changed byte may still give a transaction, but never a panic.
            let mut changed = response.clone();
            changed[index] ^= 0xFF;
            let _ = read_transaction(&changed[..]);
        }
    }

    #[test]
    fn a_silent_faucet_is_reported_as_not_responding() {
        let silent = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let (address, request) = (
            silent.local_addr().unwrap(),
            Request {
                to: Pubkey::default(),
                lamports: 1,
            },
        );
        let error = ask(address, &request, &Hash::default(), Duration::from_millis(1)).unwrap_err();
        assert!(
            refusal(address, &error)
                .to_string()
                .contains("did not respond within 10 s"),
            "{error}"
        );
    }
}
