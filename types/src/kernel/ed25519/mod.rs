//! Strict Ed25519 verification of many signatures, each on its own, in the lanes of vectors.
//!
//! Signatures are not combined into one equation: every lane computes the point of its own signature, and compares its
//! encoding with that signature's first half, as [`crate::sign::verify`] describes. Where the processor lacks the
//! instructions, the library verifies one signature after the other.

#![allow(unsafe_code)]

#[cfg(target_arch = "x86_64")]
mod field;
#[cfg(target_arch = "x86_64")]
mod lanes;
#[cfg(target_arch = "x86_64")]
mod point;

use crate::{Pubkey, Signature, sign::strict::verify};

/// The number of signatures verified side by side.
pub const LANES: usize = 8;

/// A signature to verify.
#[derive(Clone, Copy, Debug)]
pub struct Check<'a> {
    /// The key that should have signed.
    pub signer: &'a Pubkey,
    pub message: &'a [u8],
    pub signature: &'a Signature,
}

/// An implementation of signature verification. Values exist only for those that this processor can run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Kernel {
    /// Whether it verifies in lanes, and not one signature after the other with the library.
    has_lanes: bool,
}

impl Kernel {
    /// All implementations that this processor can run, the fastest last.
    #[must_use]
    pub fn available() -> Vec<Self> {
        let mut kernels = vec![Self { has_lanes: false }, Self::best()];
        kernels.dedup();
        kernels
    }

    /// The fastest implementation.
    #[must_use]
    pub fn best() -> Self {
        #[cfg(target_arch = "x86_64")]
        let has_lanes = super::Cpu::in_use() == super::Cpu::Avx512 && is_x86_feature_detected!("avx512ifma");
        #[cfg(not(target_arch = "x86_64"))]
        let has_lanes = false;
        Self { has_lanes }
    }

    /// Whether its lanes are faster for so many signatures than one after the other.
    #[must_use]
    pub fn is_worth_it(self, signatures: usize) -> bool {
        self.has_lanes && signatures > 1
    }

    /// Verifies each signature by the strict check, and writes whether it is valid to `answers`.
    ///
    /// # Panics
    /// If `answers` and `checks` differ in length.
    pub fn verify(self, checks: &[Check<'_>], answers: &mut [bool]) {
        assert_eq!(checks.len(), answers.len(), "an answer for every check");
        #[cfg(target_arch = "x86_64")]
        if self.has_lanes {
            for (checks, answers) in checks.chunks(LANES).zip(answers.chunks_mut(LANES)) {
                let lanes = lanes::Lanes::new(checks);
                // SAFETY: this way is only taken where the processor has the features.
                let found = unsafe { lanes.hold() };
                answers.copy_from_slice(&found[..answers.len()]);
            }
            return;
        }
        for (check, answer) in checks.iter().zip(answers) {
            *answer = verify(check.signer, check.message, check.signature);
        }
    }
}
