//! Faster verification for a key that signs repeatedly, with `curve25519-dalek`.
//!
//! For a key A and a signature (R, s), `verify_strict` accepts exactly if:
//!
//! 1. s is below the order of the group;
//! 2. A decompresses to a point that is not of small order;
//! 3. R decompresses to a point that is not of small order;
//! 4. `[s]B - [k]A` compresses to the bytes of R, where k is the hash of R, A and the message.
//!
//! This module checks the same conditions with less work:
//!
//! - A is decompressed and checked only once.
//! - With `[2^128]A` at hand, the library multiplies by both halves of k at once, which takes half the doublings. The
//!   halves add up to k as integers, so the result is also exact for a key outside the prime-order subgroup.
//! - If 4 holds, R is the computed point, so 3 needs no decompression.
//! - The points of a batch are compressed with one shared inversion.
//!
//! Each signature still has its own equation. One equation for a whole batch would accept signatures that Agave rejects.

use super::Check;
use crate::Pubkey;
use curve25519_dalek_5::{EdwardsPoint, HalfWidthScalar, Scalar, edwards::CompressedEdwardsY};
use sha2::{Digest as _, Sha512};

/// The multiples of a public key A that verifying its signatures needs.
#[derive(Debug)]
pub(super) struct PrecomputedKey {
    /// `-A`, for the low half of k.
    low: EdwardsPoint,
    /// `-[2^128]A`, for the high half of k.
    high: EdwardsPoint,
}

impl PrecomputedKey {
    /// Costs about half a verification. `None` if no signature by this key is valid.
    pub(super) fn new(key: &Pubkey) -> Option<Self> {
        let low = -CompressedEdwardsY(key.to_bytes()).decompress()?;
        if low.is_small_order() {
            return None;
        }

        let two_to_128 = Scalar::from(u128::MAX) + Scalar::ONE;
        let high = EdwardsPoint::vartime_double_scalar_mul_basepoint(&two_to_128, &low, &Scalar::ZERO);
        Some(Self { low, high })
    }

    /// Computes the point that the signature's R must encode. `None` if the signature is invalid whatever R is.
    fn expected_r(&self, check: &Check<'_>) -> Option<EdwardsPoint> {
        let [r, s] = halves(check.signature.as_array());
        let s = Scalar::from_canonical_bytes(s).into_option()?;

        let hash = Sha512::new()
            .chain_update(r)
            .chain_update(check.signer)
            .chain_update(check.message)
            .finalize();
        let k = Scalar::from_bytes_mod_order_wide(&hash.into());
        let [k_low, k_high] = halves(k.as_bytes()).map(HalfWidthScalar::from_bytes);

        let point = EdwardsPoint::vartime_triple_scalar_mul_basepoint(&k_low, &self.low, &k_high, &self.high, &s);
        (!point.is_small_order()).then_some(point)
    }
}

/// Signatures that wait for the last step of their verification.
#[derive(Default)]
pub(super) struct Batch {
    /// The caller's index of each signature, and its R.
    claimed: Vec<(usize, CompressedEdwardsY)>,
    expected: Vec<EdwardsPoint>,
}

impl Batch {
    /// Adds a signature. `key` must be that of its signer.
    pub(super) fn push(&mut self, index: usize, check: &Check<'_>, key: &PrecomputedKey) {
        if let Some(point) = key.expected_r(check) {
            let [r, _] = halves(check.signature.as_array());
            self.claimed.push((index, CompressedEdwardsY(r)));
            self.expected.push(point);
        }
    }

    /// The indexes of the valid signatures.
    pub(super) fn valid(self) -> Vec<usize> {
        // The library would compute its inversion even for no points.
        if self.expected.is_empty() {
            return Vec::new();
        }

        let expected = EdwardsPoint::compress_batch_alloc(&self.expected);
        let pairs = self.claimed.into_iter().zip(expected);
        pairs
            .filter_map(|((index, claimed), expected)| (claimed == expected).then_some(index))
            .collect()
    }
}

fn halves<const HALF: usize>(bytes: &[u8]) -> [[u8; HALF]; 2] {
    bytes
        .as_chunks()
        .0
        .try_into()
        .expect("the bytes are twice as long as a half")
}
