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
        return encode(shards);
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

/// Adds up the parity shard by shard. Zeros add nothing, and the padding of a small set is nearly all zeros.
fn encode(shards: &mut Shards<'_, '_>) {
    for code in shards.into.iter_mut() {
        code.fill(0);
    }
    for (place, data) in shards.from.iter().enumerate() {
        let Some(last) = data.iter().rposition(|byte| *byte != 0) else { continue };
        let mut code: Vec<&mut [u8]> = shards.into.iter_mut().map(|code| &mut code[..=last]).collect();
        CODE.encode_single_sep(place, &data[..=last], &mut code).expect("the caller checked counts and lengths");
    }
}
