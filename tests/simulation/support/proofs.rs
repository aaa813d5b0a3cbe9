//! Proofs that are made from the ledgers of simulated nodes, true and forged.

use super::PATIENCE;
use bytes::Bytes;
use solana_transaction::versioned::VersionedTransaction;
use std::sync::Arc;
use sundog_ledger::{Ledger, MemoryStore};
use sundog_light::{Footers, prove::Blocks};
use sundog_runtime::{Bank, RootedAccounts};
use sundog_sim::World;
use sundog_types::{Epoch, ShredIndex, Slot, alpenglow::Outline, header::Header, stakes::EpochStakes};

/// A cluster, seen from its first node.
pub(crate) struct Chain(pub World);

impl Chain {
    pub(crate) fn ledger(&self) -> Ledger {
        Ledger::new(Arc::<MemoryStore>::clone(&self.0.hosts[0].store))
    }

    pub(crate) fn view(&self) -> &sundog_node::View {
        self.0.hosts[0].observed.view.as_ref().expect("it runs")
    }

    pub(crate) fn genesis(&self) -> Arc<Bank> {
        Bank::genesis_block(
            &self.0.genesis,
            Arc::new(RootedAccounts::new(Arc::new(MemoryStore::new()))),
        )
        .expect("a genesis")
    }

    /// Runs until the newest block is one for which this holds, and returns its bank.
    pub(crate) fn run_to(&mut self, holds: impl Fn(&Bank) -> bool) -> Arc<Bank> {
        assert!(self.0.run_until(2 * PATIENCE, |world| {
            world.hosts[0]
                .observed
                .view
                .as_ref()
                .is_some_and(|view| holds(&view.processed))
        }));
        Arc::clone(&self.view().processed)
    }
}

impl Blocks for Chain {
    fn slots_from(&self, first: Slot, limit: usize) -> Vec<Slot> {
        let ancestors = self.view().processed.slot_hashes().into_iter().rev();
        ancestors
            .map(|(slot, _)| Slot::new(slot))
            .filter(|slot| *slot >= first)
            .take(limit)
            .collect()
    }

    fn header(&self, slot: Slot) -> Option<Header> {
        self.ledger().header(slot).expect("memory")
    }

    fn transactions(&self, slot: Slot) -> Vec<VersionedTransaction> {
        self.ledger()
            .transactions(slot)
            .expect("memory")
            .into_iter()
            .map(|executed| executed.transaction)
            .collect()
    }

    fn stakes_at(&self, slot: Slot) -> Option<Arc<EpochStakes>> {
        self.view()
            .processed
            .epoch_stakes(Epoch::new(self.0.genesis.epoch_schedule.get_epoch(slot.get())))
    }

    fn footers(&self) -> Option<&dyn Footers> {
        self.view().processed.consensus().has_certificates().then_some(self)
    }
}

impl Footers for Chain {
    fn outline(&self, slot: Slot) -> Option<Outline> {
        self.ledger().outline(slot).expect("memory")
    }

    fn data_shred(&self, slot: Slot, index: ShredIndex) -> Option<Bytes> {
        self.ledger().data_shred(slot, index).expect("memory")
    }

    fn keys_at(&self, slot: Slot) -> Option<Vec<Vec<u8>>> {
        let key = |account| self.view().processed.bls_key(Epoch::ZERO, account).map(Vec::from);
        self.stakes_at(slot)?.by_vote_account.keys().map(key).collect()
    }

    fn shred_version(&self, slot: Slot) -> u16 {
        self.view().processed.shred_version_at(slot)
    }
}

/// A copy of a proof with a change.
pub(crate) fn forged<T: Clone>(proof: &T, change: impl FnOnce(&mut T)) -> T {
    let mut copy = proof.clone();
    change(&mut copy);
    copy
}
