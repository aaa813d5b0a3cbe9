//! Packet verification that simulated nodes can share.

use crate::{Checked, DropReason, check_with};
use sha2::{Digest as _, Sha256};
use sundog_types::{
    Pubkey, Signature,
    kernel::ed25519::Check,
    sign::{Verifier, Verify},
};

/// Verifies packets, and remembers the signatures of their values.
pub struct Known {
    signatures: MessageSignatures,
    verifier: Verifier,
}

impl Known {
    /// Creates a verifier. Its cache has a fixed size, whatever `_bits` is.
    pub fn new(_bits: u32, signatures: MessageSignatures) -> Self {
        Self { signatures, verifier: Verifier::default() }
    }

    /// Decodes, sanitizes and verifies a packet.
    pub fn check(&mut self, bytes: &[u8]) -> Result<Checked, DropReason> {
        match self.signatures {
            MessageSignatures::Real => check_with(bytes, &self.verifier),
            MessageSignatures::Stamps => check_with(bytes, &Stamped(&self.verifier)),
        }
    }
}

/// How pings, pongs and prunes are signed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MessageSignatures {
    Real,
    Stamps,
}

/// A cheap stand-in for a signature. Anyone can forge it, so it is only for simulations.
pub fn stamp(identity: &Pubkey, message: &[u8]) -> Signature {
    let half: [u8; 32] = Sha256::new().chain_update(identity).chain_update(message).finalize().into();
    let mut bytes = [0; 64];
    bytes[..32].copy_from_slice(&half);
    Signature::from(bytes)
}

struct Stamped<'a>(&'a Verifier);

impl Verify for Stamped<'_> {
    fn holds_all(&self, checks: &[Check<'_>]) -> Vec<bool> {
        self.0.holds_all(checks)
    }

    fn holds_once(&self, signer: &Pubkey, message: &[u8], signature: &Signature) -> bool {
        *signature == stamp(signer, message)
    }
}
