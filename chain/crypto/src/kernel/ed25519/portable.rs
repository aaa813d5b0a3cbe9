//! The strict check on any processor. `sign/strict.rs` says why it accepts what the library's does.

use crate::{Pubkey, Signature};
use ed25519_dalek::Verifier as _;

/// The canonical encodings of the points whose order divides the cofactor.
pub(crate) const SMALL_ORDER: [[u8; 32]; 8] = {
    /// A point of order eight. Its negation has the same encoding with the sign bit set.
    const EIGHTH: [u8; 32] = [
        0x26, 0xe8, 0x95, 0x8f, 0xc2, 0xb2, 0x27, 0xb0, 0x45, 0xc3, 0xf4, 0x89, 0xf2, 0xef, 0x98, 0xf0, 0xd5, 0xdf,
        0xac, 0x05, 0xd3, 0xc6, 0x33, 0x39, 0xb1, 0x38, 0x02, 0x88, 0x6d, 0x53, 0xfc, 0x05,
    ];
    const OTHER_EIGHTH: [u8; 32] = [
        0xc7, 0x17, 0x6a, 0x70, 0x3d, 0x4d, 0xd8, 0x4f, 0xba, 0x3c, 0x0b, 0x76, 0x0d, 0x10, 0x67, 0x0f, 0x2a, 0x20,
        0x53, 0xfa, 0x2c, 0x39, 0xcc, 0xc6, 0x4e, 0xc7, 0xfd, 0x77, 0x92, 0xac, 0x03, 0x7a,
    ];
    const fn ends(mut bytes: [u8; 32], first: u8, last: u8) -> [u8; 32] {
        bytes[0] = first;
        bytes[31] = last;
        bytes
    }
    [
        ends([0; 32], 1, 0),
        ends([0xff; 32], 0xec, 0x7f),
        [0; 32],
        ends([0; 32], 0, 0x80),
        EIGHTH,
        ends(EIGHTH, 0x26, 0x85),
        OTHER_EIGHTH,
        ends(OTHER_EIGHTH, 0xc7, 0xfa),
    ]
};

/// A public key that can sign: its point is on the curve and not of small order. It is kept decompressed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct VerifyingKey(ed25519_dalek::VerifyingKey);

impl VerifyingKey {
    /// Decompresses a key. `None` if no signature by this key is accepted.
    #[must_use]
    pub fn new(key: &Pubkey) -> Option<Self> {
        let key = ed25519_dalek::VerifyingKey::from_bytes(key.as_array()).ok()?;
        (!key.is_weak()).then_some(Self(key))
    }

    /// The key in its compressed encoding.
    #[must_use]
    pub fn as_bytes(&self) -> &[u8; 32] {
        self.0.as_bytes()
    }

    /// Whether the key signed the message, by the strict check.
    #[must_use]
    pub fn verify(&self, message: &[u8], signature: &Signature) -> bool {
        let signature = ed25519_dalek::Signature::from_bytes(signature.as_array());
        !SMALL_ORDER.contains(signature.r_bytes()) && self.0.verify(message, &signature).is_ok()
    }
}
