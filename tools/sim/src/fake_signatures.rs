//! Cheap stand-ins for the signatures that simulated nodes exchange only with each other.
//!
//! A thousand nodes that all meet send a million pings, thousands of prunes a second, and a repair request for every
//! shred that they miss. Real signatures for those would be most of a simulation's work.

use sha2::{Digest as _, Sha256};
use solana_keypair::Keypair;
use sundog_types::{
    Pubkey, Signature,
    alpenglow::Scheme,
    sign::{Check, Identity, Sign, SignRole, Verifier, Verify},
};

fn fake_signature(identity: &Pubkey, message: &[u8]) -> Signature {
    let half: [u8; 32] = Sha256::new()
        .chain_update(identity)
        .chain_update(message)
        .finalize()
        .into();
    let mut bytes = [0; 64];
    bytes[..32].copy_from_slice(&half);
    Signature::from(bytes)
}

/// Signs blocks and gossip values with real signatures, but pings, pongs, prunes and repair requests with fake ones.
pub struct FakeSigner(Identity);

impl FakeSigner {
    pub(crate) fn new(keypair: &Keypair) -> Self {
        Self(Identity::new(keypair.insecure_clone()))
    }
}

impl Sign for FakeSigner {
    fn identity(&self) -> Pubkey {
        self.0.identity()
    }

    fn sign(&self, role: SignRole, message: &[u8]) -> Signature {
        let me = self.identity();
        // The signed data of a prune begins with the identity of the node that sends it, that of a value with the
        // value's kind.
        if matches!(role, SignRole::PingPong | SignRole::Repair) || message.starts_with(me.as_ref()) {
            fake_signature(&me, message)
        } else {
            self.0.sign(role, message)
        }
    }

    fn signed(&self, other: &Pubkey, message: &[u8], signature: &Signature) -> bool {
        *signature == fake_signature(other, message)
    }
}

/// The signer of a full validator. It fakes only the signatures of repair requests, and accepts real ones too.
pub(crate) struct FakeRepairSigner(Identity, Scheme);

impl FakeRepairSigner {
    pub(crate) fn new(keypair: &Keypair, scheme: Scheme) -> Self {
        Self(Identity::new(keypair.insecure_clone()), scheme)
    }
}

impl Sign for FakeRepairSigner {
    fn identity(&self) -> Pubkey {
        self.0.identity()
    }

    fn sign(&self, role: SignRole, message: &[u8]) -> Signature {
        if role == SignRole::Repair {
            fake_signature(&self.identity(), message)
        } else {
            self.0.sign(role, message)
        }
    }

    fn signed(&self, other: &Pubkey, message: &[u8], signature: &Signature) -> bool {
        *signature == fake_signature(other, message) || self.0.signed(other, message, signature)
    }

    fn scheme(&self) -> Scheme {
        self.1
    }
}

/// Verifies what a [`FakeSigner`] signs for gossip.
#[derive(Default)]
pub(crate) struct FakeVerifier(Verifier);

impl Verify for FakeVerifier {
    fn holds_all(&self, checks: &[Check<'_>]) -> Vec<bool> {
        self.0.holds_all(checks)
    }

    fn holds_once(&self, signer: &Pubkey, message: &[u8], signature: &Signature) -> bool {
        *signature == fake_signature(signer, message)
    }
}
