//! Proofs from Alpenglow's finalization certificates, with real BLS signatures.

use crate::support::proofs::{Chain, forged};
use sundog_light::{
    Certificate, Trust,
    prove::{self, Wanted},
};
use sundog_runtime::state_sync::stakes_of;
use sundog_sim::{Setup, World, WorldConfig};
use sundog_types::{Epoch, Hash, alpenglow::Scheme};

fn chain(seed: u64, stakes: &[u64]) -> Chain {
    let config = WorldConfig {
        seed,
        stakes: stakes.to_vec(),
        ..WorldConfig::default()
    };
    Chain(World::new(WorldConfig {
        setup: Setup::alpenglow(Scheme::Bls),
        ..config
    }))
}

fn trust(chain: &Chain) -> Trust {
    Trust::new(stakes_of(&chain.genesis(), Epoch::ZERO).expect("the first stakes"))
}

#[test]
fn a_certificate_proves_a_bank_hash_on_either_path_and_no_changed_copy_does() {
    for absent in [2, 1] {
        let mut chain = chain(1, &[500, 300, 200]);
        chain.run_to(|bank| bank.block_height() >= 2);
        chain.0.kill(absent);
        let bank = chain.run_to(|bank| bank.block_height() >= 6);
        chain.run_to(|bank| bank.block_height() >= 10);
        let proof = prove::certificate(&chain, bank.slot(), Wanted { depth: 0, rooted: true }).expect("it is final");
        let trust = trust(&chain);
        let proven = |proof: &Certificate| proof.verify(&trust).ok().map(|block| block.header.hash());
        assert_eq!(proven(&proof), Some(bank.hash()));

        assert_eq!(
            proven(&forged(&proof, |it| it.headers[0].blockhash = Hash::default())),
            None
        );
        assert_eq!(proven(&forged(&proof, |it| it.voted = it.voted.next())), None);
        assert!(
            proof.verify(&self::trust(&self::chain(2, &[500, 300, 200]))).is_err(),
            "other keys"
        );
        let changed = |at: usize| {
            let mut bytes = proof.votes[0].to_vec();
            bytes[at] ^= 1;
            forged(&proof, |it| it.votes[0] = bytes.into())
        };
        // The keys, the certificate and the number of FEC sets come before the shreds, whose signatures prove nothing.
        let accepted: Vec<usize> = (0..300)
            .step_by(3)
            .filter(|at| proven(&changed(*at)).is_some())
            .collect();
        assert!(accepted.is_empty(), "{accepted:?}");
    }
}
