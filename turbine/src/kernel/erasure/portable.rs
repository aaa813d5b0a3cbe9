//! The backend for every CPU: `reed-solomon-erasure`, the library that Agave uses.

use super::{COUNT, Shards};
use reed_solomon_erasure::galois_8::ReedSolomon;
use std::sync::LazyLock;

/// Building it inverts a matrix. It also keeps a bounded cache of decoding matrices.
static CODE: LazyLock<ReedSolomon> = LazyLock::new(|| ReedSolomon::new(COUNT, COUNT).expect("64 shards fit GF(256)"));

/// Computes the shards at the `wanted` positions from those at the `known` ones.
pub(super) fn run(known: &[u8; COUNT], wanted: &[u8], shards: &mut Shards<'_, '_>) {
    // The library refuses empty shards.
    if shards.from[0].is_empty() || wanted.is_empty() {
        return;
    }
    if known.iter().chain(wanted).map(|place| usize::from(*place)).eq(0..2 * COUNT) {
        return CODE.encode_sep(&shards.from, shards.into).expect("the caller checked counts and lengths");
    }
    let mut set: Vec<Option<Vec<u8>>> = vec![None; 2 * COUNT];
    for (place, shard) in known.iter().zip(shards.from) {
        set[usize::from(*place)] = Some(shard.to_vec());
    }
    let wants_code = wanted.iter().any(|place| usize::from(*place) >= COUNT);
    let restored = if wants_code { CODE.reconstruct(&mut set) } else { CODE.reconstruct_data(&mut set) };
    restored.expect("any 32 shards determine the others");
    for (place, shard) in wanted.iter().zip(shards.into.iter_mut()) {
        shard.copy_from_slice(set[usize::from(*place)].as_ref().expect("it was restored"));
    }
}
