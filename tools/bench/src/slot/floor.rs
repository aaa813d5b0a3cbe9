//! The least that one more validator can cost each node in a slot, under Tower BFT.
//!
//! Its vote has two signatures: one on the gossip value, and one on the transaction, which the block repeats. Executing it
//! changes its vote account and its fee payer, so the bank hash takes each out of the lattice hash and adds it again.
//! Decoding, executing, storing and sending the vote are left out, so no implementation can reach this floor.

use crate::keep;
use bytes::Bytes;
use serde::Serialize;
use solana_account::AccountSharedData;
use solana_keypair::Keypair;
use solana_vote_interface::state::VoteStateV4;
use sundog_os::kernel::thread::cpu_time;
use sundog_runtime::lattice::Lattice;
use sundog_types::{Hash, Pubkey, payments::transfer, sign::Verifier};

const SIGNATURES_PER_VOTE: f64 = 2.0;
/// A slot's votes can be verified together, and their keys are known in advance.
const BATCH: u8 = 16;
const ROUNDS: u32 = 200;

/// CPU time for one vote, in microseconds.
#[derive(Serialize)]
pub(super) struct Floor {
    pub signatures_us: f64,
    pub lattice_us: f64,
}

impl Floor {
    pub(super) fn measure() -> Self {
        let signed = |number| {
            transfer(
                &Keypair::new_from_array([number; 32]),
                &Pubkey::default(),
                1,
                Hash::default(),
            )
        };
        let encoded = |number| Bytes::from(bincode::serialize(&signed(number)).expect("a transaction serializes"));
        let (packets, verifier) = (Vec::from_iter((0..BATCH).map(encoded)), Verifier::of_keys());
        let batch_us = mean_us(|| keep(sundog_gulfstream::check_packets(&packets, &verifier)));

        let accounts = [VoteStateV4::size_of(), 0]
            .map(|bytes| AccountSharedData::new_with_data(1, vec![0; bytes], &Pubkey::default()));
        let mut lattice = Lattice::default();
        let lattice_us = mean_us(|| {
            for account in &accounts {
                lattice.add(&Pubkey::default(), account);
                lattice.remove(&Pubkey::default(), account);
            }
        });
        Self {
            signatures_us: SIGNATURES_PER_VOTE * batch_us / f64::from(BATCH),
            lattice_us,
        }
    }

    pub(super) fn total_us(&self) -> f64 {
        self.signatures_us + self.lattice_us
    }
}

fn mean_us(mut work: impl FnMut()) -> f64 {
    // The first round fills the caches.
    work();
    let started = cpu_time();
    for _ in 0..ROUNDS {
        work();
    }
    cpu_time().saturating_sub(started).as_secs_f64() * 1e6 / f64::from(ROUNDS)
}
