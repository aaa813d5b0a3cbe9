//! Lets the network thread compute the Merkle roots of a batch of shreds with SIMD, before Turbine sees them.
//!
//! This is only an optimization. Any other shred is hashed when it is verified, with the same result.

use bytes::Bytes;
use sundog_types::shred::{Parsed, Shred, hash_roots};

/// Parses datagrams and computes their Merkle roots, for [`crate::Turbine::expect`]. Malformed ones are left out.
#[must_use]
pub fn prehash(datagrams: &[Bytes]) -> Vec<Shred<Parsed>> {
    let shreds: Vec<_> = datagrams
        .iter()
        .filter_map(|bytes| Shred::raw(bytes.clone()).parse().ok())
        .collect();
    hash_roots(&shreds);
    shreds
}

/// Whether a shred was parsed from this very buffer. The shred keeps its buffer alive and unchanged, so the address
/// identifies the contents.
#[must_use]
pub fn is_parsed_from(shred: &Shred<Parsed>, datagram: &Bytes) -> bool {
    shred.payload().as_ptr() == datagram.as_ptr() && shred.payload().len() <= datagram.len()
}
