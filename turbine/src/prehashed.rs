//! Shreds whose Merkle roots the thread that received them has already computed, many at a time with SIMD. This is only
//! a cache: a shred that is not here is hashed when it is checked, with the same result.

use bytes::Bytes;
use std::collections::VecDeque;
use sundog_types::shred::{DropReason, Parsed, Shred, hash_roots};

/// Parses datagrams and computes their Merkle roots, for [`crate::Turbine::expect`]. Malformed ones are left out.
#[must_use]
pub fn prehash(datagrams: &[Bytes]) -> Vec<Shred<Parsed>> {
    let shreds: Vec<_> = datagrams.iter().filter_map(|bytes| Shred::raw(bytes.clone()).parse().ok()).collect();
    hash_roots(&shreds);
    shreds
}

/// Whether a shred was parsed from this very buffer. The shred keeps its buffer alive and unchanged, so the address
/// identifies the contents.
#[must_use]
pub fn is_parsed_from(shred: &Shred<Parsed>, datagram: &Bytes) -> bool {
    shred.payload().as_ptr() == datagram.as_ptr() && shred.payload().len() <= datagram.len()
}

/// The shreds that are about to arrive, in order. Each batch replaces the last, so the caller's batches bound it.
#[derive(Default)]
pub(crate) struct Prehashed(pub(crate) VecDeque<Shred<Parsed>>);

impl Prehashed {
    /// Parses a datagram, unless that was done already. Expected shreds that came before it are forgotten.
    pub(crate) fn parse(&mut self, datagram: Bytes) -> Result<Shred<Parsed>, DropReason> {
        let Some(position) = self.0.iter().position(|shred| is_parsed_from(shred, &datagram)) else {
            return Shred::raw(datagram).parse();
        };
        Ok(self.0.drain(..=position).next_back().expect("it was just found"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Shredder;
    use sundog_types::{Hash, Slot, sign::Identity};

    #[test]
    fn only_the_buffer_that_was_hashed_gets_its_root() {
        let leader = Identity::new(solana_keypair::Keypair::new_from_array([7; 32]));
        let mut shredder = Shredder::new(Slot::new(5), Slot::new(4), 1, Hash::default()).unwrap();
        let set = shredder.shred(&[1; 5_000], 0, false, &leader).unwrap().swap_remove(0);
        let mut datagrams: Vec<Bytes> = set.data.iter().map(|shred| shred.payload().clone()).collect();
        datagrams.push(Bytes::from_static(b"not a shred"));
        let mut prehashed = Prehashed(prehash(&datagrams).into());
        assert_eq!(prehashed.0.len(), set.data.len());

        let mut forged = datagrams[0].to_vec();
        forged[200] ^= 1;
        assert_ne!(prehashed.parse(forged.into()).unwrap().merkle_root(), Ok(set.root));
        assert!(prehashed.parse(datagrams[0].slice(..100)).is_err(), "a truncated view of the same buffer");
        assert_eq!(prehashed.0.len(), set.data.len());

        assert_eq!(prehashed.parse(datagrams[2].clone()).unwrap().merkle_root(), Ok(set.root));
        assert_eq!(prehashed.0.len(), set.data.len() - 3);
        assert_eq!(prehashed.parse(datagrams[0].clone()).unwrap().merkle_root(), Ok(set.root));
    }
}
