//! Airdrops from a `solana-faucet`, which holds the key in another process. It signs the transfer, and we submit it.

use crate::{faucet::Request, node::NodeHandle};
use solana_transaction::versioned::VersionedTransaction;
use std::{
    io::{self, Read, Write as _},
    net::{SocketAddr, TcpStream},
    time::Duration,
};
use sundog_rpc::chain::{AirdropRefusal, Submission};
use sundog_types::{Hash, Signature};

/// How long the faucet may take for each step. Other calls wait for this thread, so we give up early.
const TIMEOUT: Duration = Duration::from_secs(2);

/// The only kind of request that a faucet knows.
const AIRDROP_TAG: u32 = 0;

/// Has the faucet sign a transfer, and submits it. It uses the client's `blockhash` if that is still valid.
pub(crate) fn airdrop(
    faucet: SocketAddr,
    node: &NodeHandle,
    request: &Request,
    blockhash: Option<Hash>,
) -> Result<Signature, AirdropRefusal> {
    let view = node.view();
    let bank = &view.confirmed;
    let blockhash = blockhash.filter(|hash| bank.is_blockhash_valid(hash)).unwrap_or_else(|| bank.last_blockhash());

    let (bytes, signature) = ask(faucet, request, &blockhash).map_err(|error| {
        AirdropRefusal::Refused(format!(
            "The faucet at {faucet} signed no airdrop ({error}); check that solana-faucet runs there, and its limits"
        ))
    })?;

    let last_valid_block_height = bank.last_valid_block_height(&blockhash);
    node.submit(Submission { bytes, signature, last_valid_block_height, retries_max: None })?;
    Ok(signature)
}

fn ask(faucet: SocketAddr, request: &Request, blockhash: &Hash) -> io::Result<(Vec<u8>, Signature)> {
    let mut stream = TcpStream::connect_timeout(&faucet, TIMEOUT)?;
    stream.set_read_timeout(Some(TIMEOUT))?;
    stream.set_write_timeout(Some(TIMEOUT))?;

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
    Ok((bytes, signature.ok_or_else(|| io::Error::other("its response has no transaction"))?))
}

#[cfg(test)]
mod tests {
    use super::*;
    use solana_keypair::Keypair;
    use sundog_types::{Pubkey, payments::transfer};

    #[test]
    fn a_response_is_read_whole_or_refused() {
        let transaction = transfer(&Keypair::new_from_array([1; 32]), &Pubkey::default(), 7, Hash::default());
        let bytes = bincode::serialize(&transaction).unwrap();
        let response = [&(bytes.len() as u16).to_le_bytes()[..], &bytes].concat();
        assert_eq!(read_transaction(&response[..]).unwrap(), (bytes, transaction.signatures[0]));
        assert!(read_transaction(&[0, 0][..]).is_err());

        for index in 0..response.len() {
            assert!(read_transaction(&response[..index]).is_err());

            // A changed byte may still give a transaction, but never a panic.
            let mut changed = response.clone();
            changed[index] ^= 0xFF;
            let _ = read_transaction(&changed[..]);
        }
    }
}
