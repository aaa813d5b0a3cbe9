//! Strict Ed25519 verification of many signatures, each on its own, in the lanes of vectors.
//!
//! Signatures are not combined into one equation: each gets the answer that [`crate::sign::verify`] describes. With
//! AVX-512 IFMA every lane computes the point of its own signature. With AVX2 the lanes hold the coordinates of one
//! point, which also serves signatures that come alone, and keys that have a table. Where the processor has neither, the
//! library verifies one signature after the other.

#![allow(unsafe_code)]

#[cfg(target_arch = "x86_64")]
mod avx2;
#[cfg(target_arch = "x86_64")]
mod field;
#[cfg(target_arch = "x86_64")]
mod lanes;
#[cfg(target_arch = "x86_64")]
mod point;

pub(crate) mod portable;

use crate::{Pubkey, Signature};
use portable::VerifyingKey;

/// The number of signatures verified side by side.
pub const LANES: usize = 8;
/// Idle lanes of AVX-512 take as long as busy ones, so AVX2 is sooner done with fewer signatures than this.
const BUSY_LANES_MIN: usize = 4;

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
pub struct Kernel(pub(crate) Way);

/// A processor that can go one way can go those before it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Way {
    Library,
    Avx2,
    Ifma,
}

impl Kernel {
    /// All implementations that this processor can run within the limit of the process, the fastest last.
    #[must_use]
    pub fn available() -> Vec<Self> {
        [Way::Library, Way::Avx2, Way::Ifma].into_iter().filter(|way| *way <= Self::best().0).map(Self).collect()
    }

    /// The fastest implementation for many signatures.
    #[must_use]
    pub fn best() -> Self {
        #[cfg(target_arch = "x86_64")]
        if super::Cpu::Avx2.is_allowed() && is_x86_feature_detected!("avx2") && is_x86_feature_detected!("fma") {
            let has_ifma = super::Cpu::in_use() == super::Cpu::Avx512 && is_x86_feature_detected!("avx512ifma");
            return Self(if has_ifma { Way::Ifma } else { Way::Avx2 });
        }
        Self(Way::Library)
    }

    /// The fastest implementation for so many signatures.
    pub(crate) fn best_for(signatures: usize) -> Self {
        Self(Self::best().0.min(if signatures < BUSY_LANES_MIN { Way::Avx2 } else { Way::Ifma }))
    }

    /// How many of so many signatures it verifies as fast as tables would: those that fill the lanes of AVX-512.
    pub(crate) fn as_fast_as_tables(self, signatures: usize) -> usize {
        if self.0 == Way::Ifma { signatures / LANES * LANES } else { 0 }
    }

    /// Whether it is faster for so many signatures than the library.
    #[must_use]
    pub fn is_worth_it(self, signatures: usize) -> bool {
        match self.0 {
            Way::Library => false,
            Way::Avx2 => signatures > 0,
            Way::Ifma => signatures > 1,
        }
    }

    /// Verifies each signature by the strict check, and writes whether it is valid to `answers`.
    ///
    /// # Panics
    /// If `answers` and `checks` differ in length.
    pub fn verify(self, checks: &[Check<'_>], answers: &mut [bool]) {
        assert_eq!(checks.len(), answers.len(), "an answer for every check");
        for (checks, answers) in checks.chunks(LANES).zip(answers.chunks_mut(LANES)) {
            match self.0 {
                #[cfg(target_arch = "x86_64")]
                Way::Ifma => {
                    let lanes = lanes::Lanes::new(checks);
                    // SAFETY: this way is only taken where the processor has the features.
                    let found = unsafe { lanes.hold() };
                    answers.copy_from_slice(&found[..answers.len()]);
                }
                // SAFETY: as above.
                #[cfg(target_arch = "x86_64")]
                Way::Avx2 => unsafe { avx2::verify(checks, answers) },
                _ => {
                    for (Check { signer, message, signature }, answer) in checks.iter().zip(answers) {
                        *answer = VerifyingKey::new(signer).is_some_and(|key| key.verify(message, signature));
                    }
                }
            }
        }
    }
}

/// Multiples of a key, with which its signatures cost half as much. Values exist only where the processor can use them.
#[derive(Debug)]
pub(crate) struct Table {
    key: Pubkey,
    #[cfg(target_arch = "x86_64")]
    multiples: avx2::Table,
}

impl Table {
    /// Whether keys can have tables on this processor.
    pub(crate) fn is_possible() -> bool {
        Kernel::best().0 >= Way::Avx2
    }

    /// `None` if tables are not possible, or if no signature by this key is accepted.
    pub(crate) fn new(key: &Pubkey) -> Option<Self> {
        if !Self::is_possible() {
            return None;
        }
        Some(Self {
            key: *key,
            // SAFETY: the processor has the features, as was just asked.
            #[cfg(target_arch = "x86_64")]
            multiples: unsafe { avx2::Table::new(key) }?,
        })
    }

    pub(crate) fn key(&self) -> &Pubkey {
        &self.key
    }

    /// Like [`Kernel::verify`], with the table of each signer.
    pub(crate) fn verify(checks: &[(Check<'_>, &Self)], answers: &mut [bool]) {
        assert_eq!(checks.len(), answers.len(), "an answer for every check");
        assert!(checks.iter().all(|(check, table)| *check.signer == table.key), "each table is that of its signer");
        // So many share an inversion: more would save nothing, and crowd the tables out of the processor's cache.
        #[cfg(target_arch = "x86_64")]
        for (checks, answers) in checks.chunks(4 * LANES).zip(answers.chunks_mut(4 * LANES)) {
            // SAFETY: there is a table, so the processor has the features.
            unsafe { avx2::verify_with(checks, answers) };
        }
    }
}
