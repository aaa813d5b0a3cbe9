//! What the RPC reads about the past: the ledger, as seen from the confirmed bank and from the processed bank.
//!
//! The two can be on different forks. As in Agave, only the confirmed bank's ancestry decides what is confirmed.

use crate::{
    handles::policies::Policies,
    view::{bank_at, fork_at, winning_level},
};
use arc_swap::ArcSwapOption;
use std::{
    ops::RangeInclusive,
    sync::{Arc, RwLock},
};
use sundog_ledger::{AddressRecord, Block, Depth, Ledger, Located, Overlay, RootedSignatures, Window};
use sundog_node::View;
use sundog_rpc::chain::SignatureStatus;
use sundog_rpc::{Commitment, History, rewards};
use sundog_runtime::{STATUS_BLOCKS_MAX, Status};
use sundog_storage::{
    queued::Queued,
    rooted::{Rooted, readable},
};
use sundog_types::{Pubkey, Signature, Slot};

/// The ledger, and the fork it is seen from.
pub struct LedgerHistory {
    pub ledger: Ledger,
    pub view: Arc<ArcSwapOption<View>>,
    /// A cache of the rooted slots.
    pub rooted: Rooted,
    /// The blocks that the storage thread has yet to write.
    pub queued: Arc<Queued>,
    signatures: RwLock<Signatures>,
}

/// The newest rooted signatures.
#[derive(Default)]
struct Signatures {
    rooted: RootedSignatures,
    /// The finalized slot when they were last brought up to date.
    finalized: Option<Slot>,
}

impl LedgerHistory {
    pub fn new(ledger: Ledger, view: Arc<ArcSwapOption<View>>, queued: Arc<Queued>) -> Self {
        Self {
            ledger,
            view,
            rooted: Rooted::default(),
            queued,
            signatures: RwLock::default(),
        }
    }

    /// Waits until every block that the node has announced is written, and returns the ledger.
    pub fn written(&self) -> &Ledger {
        self.queued.wait();
        &self.ledger
    }

    /// Like [`Self::written`], but if the disk has stalled, the unwritten blocks are served from memory.
    pub(crate) fn blocks(&self) -> Overlay<'_> {
        Overlay::new(&self.ledger, self.queued.stalled_blocks())
    }

    /// The slots from `first` on of the longest chain that includes every confirmed block.
    pub(crate) fn winning_slots(&self, first: Slot, limit: usize) -> Vec<Slot> {
        let Some(view) = self.view.load_full() else {
            return Vec::new();
        };
        self.slots_in(&view, first.get()..=u64::MAX, winning_level(&view), limit)
    }

    /// Looks a transaction up in the banks' status caches, and then in the ledger if `search` or the
    /// `always_searches_history` policy is set.
    pub(crate) fn signature_status(&self, view: &View, signature: &Signature, search: bool) -> Option<SignatureStatus> {
        let (slot, status, commitment) = match cached_status(view, signature) {
            Some(cached) => cached,
            None if search || Policies::of(&view.processed).always_searches_history => {
                let depth = if search { Depth::All } else { Depth::Recent };
                let found = self.uncached_transaction(view, signature, depth)?;
                let commitment = self.commitment_of_listed(view, found.slot)?;
                (found.slot, found.record.meta.status, commitment)
            }
            None => return None,
        };

        // Count on the processed fork, unless that has left the confirmed block which holds the transaction.
        let fork = fork_at(view, commitment.min(winning_level(view)));
        let confirmations = fork.iter().filter(|later| **later > slot).count() as u64;
        Some(SignatureStatus {
            slot,
            status,
            commitment,
            confirmations,
        })
    }

    /// A transaction that no bank's status cache has. Those cover more than the blocks above the stored root, unless the
    /// cluster has long failed to root any.
    fn uncached_transaction(&self, view: &View, signature: &Signature, depth: Depth) -> Option<Located> {
        let is_cached = view.fork.len().max(view.confirmed_fork.len()) <= STATUS_BLOCKS_MAX;
        if is_cached
            && self.update_signatures(view)
            && let Ok(signatures) = self.signatures.read()
        {
            let on_fork = |slot| self.commitment_in(view, slot).is_some();
            return readable(signatures.rooted.find(&self.ledger, signature, depth, &on_fork))?;
        }
        self.stored_transaction(view, signature)
    }

    /// Returns whether they are up to date. The first update takes a while, which other callers do not wait for.
    fn update_signatures(&self, view: &View) -> bool {
        let finalized = Some(view.finalized.slot());
        match self.signatures.try_read() {
            Ok(signatures) if signatures.finalized >= finalized => return true,
            Ok(signatures) => drop(signatures),
            Err(_) => return false,
        }

        let Ok(mut signatures) = self.signatures.write() else {
            return false;
        };
        let is_updated = readable(signatures.rooted.update(&self.ledger)).is_some();
        if is_updated {
            signatures.finalized = signatures.finalized.max(finalized);
        }
        is_updated
    }

    /// Searches the ledger's whole index.
    fn stored_transaction(&self, view: &View, signature: &Signature) -> Option<Located> {
        let ledger = self.blocks();
        let find =
            |level| readable(ledger.transaction_on(signature, &|slot| self.commitment_in(view, slot) >= Some(level)))?;

        // Both forks may hold the transaction, and then the confirmed copy counts.
        let confirmed = if view.builds_on_confirmed() {
            None
        } else {
            find(Commitment::Confirmed)
        };
        confirmed.or_else(|| find(Commitment::Processed))
    }

    /// Like [`Self::commitment_in`] for a slot that is known to be on one of the view's forks, which spares a read.
    fn commitment_of_listed(&self, view: &View, slot: Slot) -> Option<Commitment> {
        if slot <= view.finalized.slot() {
            return Some(Commitment::Finalized);
        }
        self.commitment_in(view, slot)
    }

    fn commitment_in(&self, view: &View, slot: Slot) -> Option<Commitment> {
        if slot <= view.finalized.slot() {
            let unwritten = view.unwritten_roots.binary_search(&slot).is_ok();
            return (unwritten || readable(self.ledger.is_rooted(slot))?).then_some(Commitment::Finalized);
        }

        let levels = [Commitment::Confirmed, Commitment::Processed];
        levels
            .into_iter()
            .find(|level| fork_at(view, *level).binary_search(&slot).is_ok())
    }

    /// The rooted slots in a range, followed by the unrooted ones that lead to the bank of this commitment.
    fn slots_in(&self, view: &View, range: RangeInclusive<u64>, level: Commitment, limit: usize) -> Vec<Slot> {
        let range = Slot::new(*range.start())..=Slot::new(*range.end());
        let finalized = view.finalized.slot();
        self.rooted.extend(&self.ledger, finalized, &view.unwritten_roots);

        let mut found = self
            .rooted
            .list(&self.ledger, *range.start()..=finalized.min(*range.end()), limit);
        found.extend(fork_at(view, level).iter().filter(|slot| range.contains(slot)));
        found.truncate(limit);
        found
    }
}

/// The slot, outcome and commitment of a transaction in the banks' status caches.
fn cached_status(view: &View, signature: &Signature) -> Option<(Slot, Status, Commitment)> {
    // Each bank knows only its own fork, so ask them all, starting with the most certain.
    let mut asked = None;
    for level in [Commitment::Finalized, Commitment::Confirmed, Commitment::Processed] {
        let bank = bank_at(view, level);
        let is_new = asked.replace(bank).is_none_or(|asked| !Arc::ptr_eq(asked, bank));
        if is_new && let Some((slot, status)) = bank.signature_status(signature) {
            return Some((Slot::new(slot), status, level));
        }
    }
    None
}

impl History for LedgerHistory {
    fn commitment(&self, slot: Slot) -> Option<Commitment> {
        self.commitment_in(&*self.view.load_full()?, slot)
    }

    fn block(&self, slot: Slot) -> Option<Block> {
        readable(self.blocks().block(slot))?
    }

    fn block_time(&self, slot: Slot) -> Option<i64> {
        readable(self.blocks().slot_meta(slot))?
            .filter(|meta| meta.executed())
            .map(|meta| meta.block_time)
    }

    fn reward_partitions(&self, slot: Slot) -> Option<u64> {
        let leaders = Arc::clone(&self.view.load_full()?.leaders);
        // Reading a block's writes is expensive, and only the first block of an epoch can have partitions.
        if leaders.epoch(readable(self.blocks().slot_meta(slot))??.parent) == leaders.epoch(slot) {
            return None;
        }

        let block = readable(self.blocks().whole_block(slot))??;
        rewards::partitions(&block.meta, &block.details)
    }

    fn slots(&self, range: RangeInclusive<u64>, at_least: Commitment, limit: usize) -> Vec<Slot> {
        let Some(view) = self.view.load_full() else {
            return Vec::new();
        };
        self.slots_in(&view, range, at_least, limit)
    }

    fn first_available(&self) -> Slot {
        // A node that has just joined has a root, and no block yet.
        let after_root = || readable(self.ledger.root()).flatten().map(Slot::next);
        readable(self.ledger.lowest_slot())
            .flatten()
            .or_else(after_root)
            .unwrap_or_default()
    }

    fn transaction(&self, signature: &Signature) -> Option<Located> {
        let view = self.view.load_full()?;
        match cached_status(&view, signature) {
            Some((slot, ..)) => readable(self.blocks().transaction_in(slot, signature))?,
            None => self.uncached_transaction(&view, signature, Depth::All),
        }
    }

    fn signatures_of(&self, address: &Pubkey, window: &Window, at_least: Commitment) -> Vec<AddressRecord> {
        let Some(view) = self.view.load_full() else {
            return Vec::new();
        };
        let wanted = |slot: Slot| self.commitment_in(&view, slot) >= Some(at_least);
        readable(self.blocks().history(address, window, &wanted)).unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::{collections::BTreeSet, time::Duration};
    use sundog_ledger::MemoryStore;
    use sundog_sim::{Setup, World, WorldConfig};
    use sundog_types::{alpenglow::Scheme, health::Health, payments};

    const TIMEOUT: Duration = Duration::from_secs(60);
    /// The node with the least stake.
    const NODE: usize = 2;

    fn view(world: &World) -> &Arc<View> {
        world.hosts[NODE].observed.view.as_ref().expect("a view")
    }

    fn history(world: &World, view: &Arc<View>) -> LedgerHistory {
        let ledger = Ledger::new(Arc::<MemoryStore>::clone(&world.hosts[NODE].store));
        LedgerHistory::new(
            ledger,
            Arc::new(ArcSwapOption::new(Some(Arc::clone(view)))),
            Arc::default(),
        )
    }

    fn confirm(world: &mut World, slot: u64) {
        assert!(world.run_until(TIMEOUT, |world| view(world).confirmed.slot().get() >= slot));
    }

    #[test]
    fn a_node_on_a_losing_fork_serves_the_confirmed_blocks_and_their_copy_of_a_transaction() {
        let mut world = World::new(WorldConfig::default());
        confirm(&mut world, 4);
        let recipient = Pubkey::new_from_array([9; 32]);
        let faucet = World::faucet(world.config.seed);
        let transfer = payments::transfer(
            &faucet,
            &recipient,
            1_000_000_000,
            view(&world).confirmed.last_blockhash(),
        );
        let signature = transfer.signatures[0];

        world.part(&[&[0, 1]]);
        for host in [0, NODE] {
            world.submit(host, vec![bincode::serialize(&transfer).expect("it encodes").into()]);
        }
        assert!(world.run_until(TIMEOUT, |world| {
            view(world).processed.signature_status(&signature).is_some()
        }));
        world.run_until(Duration::from_secs(2), |_| false);
        world.heal();
        assert!(world.run_until(TIMEOUT, |world| {
            view(world).confirmed.signature_status(&signature).is_some()
        }));
        let split = Arc::clone(view(&world));
        assert!(!split.builds_on_confirmed());
        let banks = std::iter::successors(Some(Arc::clone(&split.confirmed)), |bank| bank.parent());
        let ancestors: BTreeSet<Slot> = banks
            .map(|bank| bank.slot())
            .filter(|slot| *slot > split.finalized.slot())
            .collect();
        // The simulated disk needs a moment for the newest block.
        world.run_until(Duration::from_millis(200), |_| false);

        let history = history(&world, &split);
        let first = split.finalized.slot().next();
        let listed = history.slots(first.get()..=u64::MAX, Commitment::Confirmed, 1_000);
        assert_eq!(listed, Vec::from_iter(ancestors));
        assert_eq!(history.winning_slots(first, 1_000), listed);
        assert!(
            listed
                .iter()
                .all(|slot| history.commitment(*slot) == Some(Commitment::Confirmed))
        );
        assert_eq!(history.commitment(split.processed.slot()), Some(Commitment::Processed));

        let (landed, _) = split.confirmed.signature_status(&signature).expect("it is confirmed");
        assert_eq!(
            history.transaction(&signature).map(|found| found.slot.get()),
            Some(landed)
        );
        let window = Window {
            limit: 9,
            ..Window::default()
        };
        let records = history.signatures_of(&recipient, &window, Commitment::Confirmed);
        assert_eq!(Vec::from_iter(records.iter().map(|record| record.slot.get())), [landed]);
    }

    #[test]
    fn a_restarted_node_is_healthy_only_once_it_has_confirmed_its_blocks_again() {
        for setup in [Setup::default(), Setup::alpenglow(Scheme::StandIn)] {
            let mut world = World::new(WorldConfig {
                setup,
                ..WorldConfig::default()
            });
            confirm(&mut world, 24);
            let confirmed = view(&world).confirmed.slot();
            world.kill(NODE);
            world.start(NODE);
            assert!(world.run_until(TIMEOUT, |world| view(world).health() == Health::Ok));
            assert!(history(&world, view(&world)).commitment(confirmed) >= Some(Commitment::Confirmed));
        }
    }
}
