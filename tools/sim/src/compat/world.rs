//! Released methods of the world of full validators, and the implementation of its released [`Fault`].
//!
//! The world calls the `compat_` methods as it routes effects. They do nothing unless [`Host::fault`] has been set.

use super::fault::Fault;
use crate::{Host, Network, Port, World, WorldConfig, votes::checker::HaltCause};
use bytes::Bytes;
use rand::Rng as _;
use solana_keypair::Keypair;
use solana_signer::Signer as _;
use std::time::Duration;
use sundog_faults::Flaw;
use sundog_node::{BlockTampering, Done, Input, Job, ShredJob};
use sundog_types::{Now, Slot, shred::View};

/// How many copies and forgeries of each shred a flooding node sends.
const FLOOD_COPIES: usize = 10;

#[doc(hidden)]
impl World {
    /// The world's configuration.
    pub const fn config(&self) -> &WorldConfig {
        &self.config
    }

    /// The virtual time.
    pub const fn now(&self) -> Now {
        self.engine.now()
    }

    /// Changes the delay and loss of all links.
    pub const fn set_network(&mut self, network: Network) {
        self.config.network = network;
        self.engine.network = network;
    }

    /// Why the cluster is stalled, if it is.
    pub fn standstill(&self) -> Option<HaltCause> {
        self.checkers.tower.halt_cause()
    }

    /// The earlier name of `start_journal`.
    pub fn start_film(&mut self) {
        self.start_journal();
    }

    /// The earlier name of `end_journal`.
    pub fn end_film(&mut self, broken: Option<String>) -> sundog_watch::Batch {
        self.end_journal(broken)
    }

    /// Injects a gossip packet.
    pub fn gossip(&mut self, to: usize, from: usize, bytes: Bytes) {
        self.deliver(to, Duration::ZERO, Input::Gossip { from: Port::Gossip.address(from), bytes });
    }

    /// Injects a shred.
    pub fn shred(&mut self, to: usize, from: usize, bytes: Bytes) {
        let from = sundog_turbine::Sender::Peer(self.hosts[from].identity.pubkey());
        self.deliver(to, Duration::ZERO, Input::Shred { from, bytes });
    }

    /// Tampers with the entries that a faulty leader is about to shred, and sends the other versions of its block.
    pub(crate) fn compat_tamper_with_job(&mut self, host: usize, job: &mut Job) {
        let Job::Shred(batch) = job else { return };
        let Some(tampering) = self.hosts[host].tampering_for(batch, self.config.seed) else { return };

        // Each version goes directly to its recipients, because the Turbine tree would mix them.
        for (version, sets) in (1..).zip(tampering.tell(batch)) {
            let versions = &self.hosts[host].versions;
            let recipients: Vec<usize> = (0..versions.len()).filter(|to| versions[*to] == version).collect();
            for shred in sets.iter().flat_map(|set| set.data.iter().chain(&set.code)) {
                for to in &recipients {
                    self.send_shred(host, *to, shred.payload().clone());
                }
            }
        }
    }

    /// Implements [`Fault::Floods`].
    pub(crate) fn compat_flood(&mut self, host: usize, shred: &Bytes) {
        let Some((Fault::Floods, _)) = self.hosts[host].fault else { return };

        for to in (0..self.hosts.len()).filter(|to| *to != host) {
            for _ in 0..FLOOD_COPIES {
                self.send_shred(host, to, shred.clone());

                // A shred starts with its signature.
                let mut forged = shred.to_vec();
                forged[..8].copy_from_slice(&self.rng.r#gen::<u64>().to_le_bytes());
                self.send_shred(host, to, forged.into());
            }
        }
    }
}

impl Host {
    /// The slot in which [`Self::fault`] took effect.
    #[must_use]
    pub fn lied_in(&self) -> Option<Slot> {
        self.faults.compat_tampering.as_ref().map(|tampering| tampering.slot)
    }

    /// Applies [`Self::fault`] once more, in the first leader slot from the given one on.
    pub fn lie_again(&mut self, from: Slot) {
        self.fault = self.fault.map(|(fault, _)| (fault, from));
        self.faults.compat_tampering = None;
    }

    /// Implements [`Fault::NotDecodable`].
    pub(crate) fn compat_spoil(&self, done: &mut Done) {
        let Some(tampering) = &self.faults.compat_tampering else { return };
        tampering.spoil(done);
    }

    /// Whether a shred is withheld from host `to`, because that host receives another version of the block.
    pub(crate) fn compat_withholds(&self, to: usize, shred: &[u8]) -> bool {
        matches!(self.fault, Some((Fault::TwoVersions, _)))
            && self.versions.get(to).is_some_and(|version| *version != 0)
            && View::read(shred).is_ok_and(|shred| Some(shred.slot()) == self.lied_in())
    }

    /// How this batch's block is tampered with, if it is the block that the fault applies to.
    fn tampering_for(&mut self, batch: &ShredJob, seed: u64) -> Option<&mut BlockTampering> {
        let (fault, from) = self.fault?;
        let node = self.node.as_ref()?;
        let slot = batch.shredder.slot();

        if self.faults.compat_tampering.is_none() && slot >= from {
            let flaw = match fault {
                Fault::WrongEntryHash => Some(Flaw::Hash),
                Fault::WrongTickCount => Some(Flaw::Ticks),
                Fault::InvalidTransaction => Some(Flaw::Transaction),
                Fault::NotDecodable => Some(Flaw::Erasure),
                Fault::TwoVersions | Fault::Floods => None,
            };
            let tampering = self.faults.compat_tampering.insert(BlockTampering::new(node, batch, flaw));
            if fault == Fault::TwoVersions {
                for _ in 0..self.versions.iter().copied().max().unwrap_or_default() {
                    tampering.add_version(batch, World::faucet(seed), Keypair::new_from_array([6; 32]).pubkey());
                }
            }
            self.faults.byzantine_slots.insert(slot);
        }

        self.faults.compat_tampering.as_mut().filter(|tampering| tampering.slot == slot)
    }
}
