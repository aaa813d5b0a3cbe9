//! Signs the protocols' messages with the node's identity, after checking each against its role, and verifies signatures.
//!
//! A bug in gossip must not be able to sign a vote: every message is checked against the shape that its role allows
//! before it is signed.

pub mod impersonation;
mod key_cache;
mod precomputed;
mod strict;
mod verifier;

pub use strict::verify;
pub use verifier::Verifier;

use crate::{Pubkey, Signature, bls::Scheme};
use solana_keypair::Keypair;
use solana_signer::Signer as _;

/// What a signature is for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SignRole {
    /// The Merkle root of an FEC set, by its leader or a retransmitter: 32 bytes.
    ShredRoot,
    /// A CRDS value, or a prune message: starts with a tag or a public key, at most 1,232 bytes.
    Gossip,
    /// A ping token or a pong hash: 32 bytes.
    PingPong,
    /// A repair request: starts with tag 8 to 14.
    Repair,
    /// A saved tower.
    Tower,
}

/// Signs for one identity.
pub trait Sign: Send + Sync {
    /// The public key it signs for.
    fn identity(&self) -> Pubkey;

    /// Signs `message` in a role.
    ///
    /// # Panics
    /// If the message does not have the shape that the role allows: only a bug can ask for that.
    fn sign(&self, role: SignRole, message: &[u8]) -> Signature;

    /// Whether another node signed a repair request, or a ping or pong of the repair ports. A simulation whose nodes
    /// sign these in a cheaper way checks them in that way.
    fn signed(&self, other: &Pubkey, message: &[u8], signature: &Signature) -> bool {
        verify(other, message, signature)
    }

    /// How this node signs Alpenglow's votes.
    fn scheme(&self) -> Scheme {
        Scheme::Bls
    }
}

/// A signature to verify.
#[derive(Clone, Copy, Debug)]
pub struct Check<'a> {
    /// The key that should have signed.
    pub signer: &'a Pubkey,
    pub message: &'a [u8],
    pub signature: &'a Signature,
}

/// Verifies signatures: the counterpart of [`Sign`].
pub trait Verify {
    /// Whether each signature is valid. For messages that may arrive again, so that an answer may be remembered.
    fn holds_all(&self, checks: &[Check<'_>]) -> Vec<bool>;

    /// Whether `signer` signed a message that does not arrive again.
    fn holds_once(&self, signer: &Pubkey, message: &[u8], signature: &Signature) -> bool;
}

impl Verify for Verifier {
    fn holds_all(&self, checks: &[Check<'_>]) -> Vec<bool> {
        self.holds_all(checks)
    }

    fn holds_once(&self, signer: &Pubkey, message: &[u8], signature: &Signature) -> bool {
        self.holds_once(signer, message, signature)
    }
}

/// Whether `message` has the shape of `role`.
#[must_use]
pub(crate) fn fits_role(role: SignRole, message: &[u8]) -> bool {
    match role {
        SignRole::ShredRoot | SignRole::PingPong => message.len() == 32,
        SignRole::Gossip => message.len() > 32 && message.len() <= 1_232,
        SignRole::Repair => (80..=200).contains(&message.len()) && matches!(message.get(..4), Some([8..=14, 0, 0, 0])),
        SignRole::Tower => message.len() > 32 && message.len() <= 4_096,
    }
}

/// A node's identity key in memory.
pub struct Identity(Keypair);

impl Identity {
    /// Takes charge of a key.
    #[must_use]
    pub fn new(keypair: Keypair) -> Self {
        Self(keypair)
    }
}

impl Sign for Identity {
    fn identity(&self) -> Pubkey {
        self.0.pubkey()
    }

    fn sign(&self, role: SignRole, message: &[u8]) -> Signature {
        assert!(
            fits_role(role, message),
            "a message of {} bytes is not a {role:?}",
            message.len()
        );
        self.0.sign_message(message)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_signature_made_in_a_role_verifies() {
        let identity = Identity::new(Keypair::new());
        let signature = identity.sign(SignRole::PingPong, &[7; 32]);
        assert!(signature.verify(identity.identity().as_ref(), &[7; 32]));
    }

    #[test]
    #[should_panic(expected = "is not a ShredRoot")]
    fn a_message_of_another_shape_is_not_signed() {
        let _ = Identity::new(Keypair::new()).sign(SignRole::ShredRoot, &[0; 33]);
    }
}
