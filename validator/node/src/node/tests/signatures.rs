//! Only the simulator may run a node on the stand-in for BLS.

use crate::fixture::{self, START};
use std::sync::Arc;
use sundog_runtime::{Rules, genesis::GenesisRules};
use sundog_types::{
    Pubkey, Signature,
    alpenglow::Scheme,
    sign::{Identity, Sign, SignRole, Verifier},
};

struct StandInSigner(Identity);

impl Sign for StandInSigner {
    fn identity(&self) -> Pubkey {
        self.0.identity()
    }

    fn sign(&self, role: SignRole, message: &[u8]) -> Signature {
        self.0.sign(role, message)
    }

    fn scheme(&self) -> Scheme {
        Scheme::StandIn
    }
}

#[test]
fn a_real_node_refuses_fake_bls_in_its_signer_and_its_verifier() {
    let boot = || fixture::boot(GenesisRules::new(Rules::default()).with_alpenglow(), &[1_000], |_| ()).0;

    let (real, _) = boot().start(boot().signer(), START).expect("it boots");
    assert!(real.require_real_signatures(&Verifier::default()).is_ok());
    assert!(
        real.require_real_signatures(&Verifier::default().with_scheme(Scheme::StandIn))
            .is_err()
    );

    let signer = StandInSigner(Identity::new(boot().identity.insecure_clone()));
    let (simulated, _) = boot().start(Arc::new(signer), START).expect("it boots");
    assert!(simulated.require_real_signatures(&Verifier::default()).is_err());
}
