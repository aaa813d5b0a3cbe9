//! What the RPC reads about the past: the ledger, as seen from the confirmed bank and from the processed bank.
//!
//! The two can be on different forks. As in Agave, only the confirmed bank's ancestry decides what is confirmed.

use crate::{
    handles::policies::Policies,
    view::{bank_at, fork_at, winning_level},
};
use arc_swap::ArcSwapOption;
use std::{
    cell::Cell,
    ops::RangeInclusive,
    sync::{Arc, RwLock},
};
use sundog_ledger::{
    AddressRecord, Block, Candidates, Depth, Ledger, LedgerError, Located, Overlay, RootedSignatures, Window,
};
use sundog_node::View;
use sundog_rpc::chain::SignatureStatus;
use sundog_rpc::{Commitment, History, rewards};
use sundog_runtime::{STATUS_BLOCKS_MAX, Status};
use sundog_storage::{queued::Queued, rooted::Rooted};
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

    /// The ledger with the commitments that it has in this view.
    pub(crate) fn at(&self, view: Arc<View>) -> ViewHistory<'_> {
        ViewHistory { stored: self, view }
    }

    /// Where the newest rooted signatures say that a transaction may be. `None` while another reader updates them: the
    /// first update takes a while, and other readers do not wait for it.
    fn candidates(
        &self,
        finalized: Slot,
        signature: &Signature,
        depth: Depth,
    ) -> Result<Option<Candidates>, LedgerError> {
        match self.signatures.try_read() {
            Ok(signatures) if signatures.finalized >= Some(finalized) => {
                return Ok(Some(signatures.rooted.candidates(signature, depth)));
            }
            Ok(signatures) => drop(signatures),
            Err(_) => return Ok(None),
        }

        let Ok(mut signatures) = self.signatures.write() else {
            return Ok(None);
        };
        signatures.rooted.update(&self.ledger)?;
        signatures.finalized = signatures.finalized.max(Some(finalized));
        Ok(Some(signatures.rooted.candidates(signature, depth)))
    }
}

/// The ledger as one view sees it.
///
/// The view is older than every read. So a block that it calls confirmed is the cluster's version, and is written or
/// queued: it cannot be a duplicate block that the node dumps meanwhile.
pub(crate) struct ViewHistory<'a> {
    stored: &'a LedgerHistory,
    pub(crate) view: Arc<View>,
}

impl ViewHistory<'_> {
    /// The slots from `first` on of the longest chain that includes every confirmed block.
    pub(crate) fn winning_slots(&self, first: Slot, limit: usize) -> Result<Vec<Slot>, LedgerError> {
        self.slots(first.get()..=u64::MAX, winning_level(&self.view), limit)
    }

    /// Looks a transaction up in the banks' status caches, and then in the ledger if `search` or the
    /// `always_searches_history` policy is set.
    pub(crate) fn signature_status(
        &self,
        signature: &Signature,
        search: bool,
    ) -> Result<Option<SignatureStatus>, LedgerError> {
        let view = &*self.view;
        let mut found = cached_status(view, signature);
        if found.is_none() && (search || Policies::of(&view.processed).always_searches_history) {
            let depth = if search { Depth::All } else { Depth::Recent };
            found = self.uncached_transaction(signature, depth)?.and_then(|located| {
                let commitment = self.commitment_of_found(located.slot)?;
                Some((located.slot, located.record.meta.status, commitment))
            });
        }
        let Some((slot, status, commitment)) = found else {
            return Ok(None);
        };

        // Count on the processed fork, unless that has left the confirmed block which holds the transaction.
        let fork = fork_at(view, commitment.min(winning_level(view)));
        let confirmations = fork.iter().filter(|later| **later > slot).count() as u64;
        Ok(Some(SignatureStatus {
            slot,
            status,
            commitment,
            confirmations,
        }))
    }

    /// A transaction that no bank's status cache has. Those cover more than the blocks above the stored root, unless the
    /// cluster has long failed to root any.
    fn uncached_transaction(&self, signature: &Signature, depth: Depth) -> Result<Option<Located>, LedgerError> {
        let view = &*self.view;
        let is_cached = view.fork.len().max(view.confirmed_fork.len()) <= STATUS_BLOCKS_MAX;
        if is_cached && let Some(candidates) = self.stored.candidates(view.finalized.slot(), signature, depth)? {
            return self.among(Commitment::Processed, |on_fork| {
                candidates.find(&self.stored.ledger, on_fork)
            });
        }

        // Both forks may hold the transaction, and then the confirmed copy counts.
        let ledger = self.stored.blocks();
        let find = |level| self.among(level, |on_fork| ledger.transaction_on(signature, on_fork));
        if !view.builds_on_confirmed()
            && let Some(confirmed) = find(Commitment::Confirmed)?
        {
            return Ok(Some(confirmed));
        }
        find(Commitment::Processed)
    }

    /// Runs a search among the slots with at least this commitment. It fails if the commitment of one cannot be read.
    fn among<T>(
        &self,
        at_least: Commitment,
        search: impl FnOnce(&dyn Fn(Slot) -> bool) -> Result<T, LedgerError>,
    ) -> Result<T, LedgerError> {
        let failure = Cell::new(None);
        let found = search(&|slot| match self.commitment(slot) {
            Ok(reached) => reached >= Some(at_least),
            Err(error) => {
                failure.set(Some(error));
                false
            }
        });
        failure.into_inner().map_or(found, Err)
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

#[deny(clippy::missing_trait_methods)]
impl History for ViewHistory<'_> {
    fn finalized(&self) -> Slot {
        self.view.finalized.slot()
    }

    fn commitment(&self, slot: Slot) -> Result<Option<Commitment>, LedgerError> {
        let is_left_behind = slot <= self.finalized()
            && self.view.unwritten_roots.binary_search(&slot).is_err()
            && !self.stored.ledger.is_rooted(slot)?;
        Ok(self.commitment_of_found(slot).filter(|_| !is_left_behind))
    }

    fn commitment_of_found(&self, slot: Slot) -> Option<Commitment> {
        if slot <= self.finalized() {
            return Some(Commitment::Finalized);
        }
        let levels = [Commitment::Confirmed, Commitment::Processed];
        levels
            .into_iter()
            .find(|level| fork_at(&self.view, *level).binary_search(&slot).is_ok())
    }

    fn block(&self, slot: Slot) -> Result<Option<Block>, LedgerError> {
        self.stored.blocks().block(slot)
    }

    fn block_time(&self, slot: Slot) -> Result<Option<i64>, LedgerError> {
        let meta = self.stored.blocks().slot_meta(slot)?;
        Ok(meta.filter(|meta| meta.executed()).map(|meta| meta.block_time))
    }

    fn reward_partitions(&self, slot: Slot) -> Result<Option<u64>, LedgerError> {
        let blocks = self.stored.blocks();
        let leaders = &self.view.leaders;

        // Reading a block's writes is expensive, and only the first block of an epoch can have partitions.
        let mut partitions = None;
        if let Some(meta) = blocks.slot_meta(slot)?
            && leaders.epoch(meta.parent) != leaders.epoch(slot)
        {
            partitions = rewards::partitions(&meta, &blocks.writes(slot)?.unwrap_or_default());
        }
        self.stored.ledger.ensure_available(slot)?;
        Ok(partitions)
    }

    /// The rooted slots in a range, followed by the unrooted ones that lead to the bank of this commitment.
    fn slots(&self, range: RangeInclusive<u64>, at_least: Commitment, limit: usize) -> Result<Vec<Slot>, LedgerError> {
        let LedgerHistory { ledger, rooted, .. } = self.stored;
        let [start, end] = [*range.start(), *range.end()].map(Slot::new);
        rooted.extend(ledger, self.finalized(), &self.view.unwritten_roots)?;

        // A reader that is slow enough sees even the view's unrooted slots cleaned up.
        ledger.read_from(start, |first| {
            let mut found = rooted.list(ledger, first..=self.finalized().min(end), limit)?;
            let unrooted = fork_at(&self.view, at_least).iter();
            found.extend(unrooted.filter(|slot| (first..=end).contains(slot)));
            found.truncate(limit);
            Ok(found)
        })
    }

    fn first_available(&self) -> Result<Slot, LedgerError> {
        self.stored.ledger.first_available()
    }

    fn transaction(&self, signature: &Signature) -> Result<Option<Located>, LedgerError> {
        match cached_status(&self.view, signature) {
            Some((slot, ..)) => self.stored.blocks().transaction_in(slot, signature),
            None => self.uncached_transaction(signature, Depth::All),
        }
    }

    fn signatures_of(
        &self,
        address: &Pubkey,
        window: &Window,
        at_least: Commitment,
    ) -> Result<Vec<AddressRecord>, LedgerError> {
        self.among(at_least, |on_fork| {
            self.stored.blocks().history(address, window, on_fork)
        })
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

        let stored = history(&world, &split);
        let history = stored.at(Arc::clone(&split));
        let first = split.finalized.slot().next();
        let listed = history
            .slots(first.get()..=u64::MAX, Commitment::Confirmed, 1_000)
            .unwrap();
        assert_eq!(listed, Vec::from_iter(ancestors));
        assert_eq!(history.winning_slots(first, 1_000).unwrap(), listed);
        assert!(
            listed
                .iter()
                .all(|slot| history.commitment(*slot).unwrap() == Some(Commitment::Confirmed))
        );
        assert_eq!(
            history.commitment(split.processed.slot()).unwrap(),
            Some(Commitment::Processed)
        );

        let (landed, _) = split.confirmed.signature_status(&signature).expect("it is confirmed");
        assert_eq!(
            history.transaction(&signature).unwrap().map(|found| found.slot.get()),
            Some(landed)
        );
        let window = Window {
            limit: 9,
            ..Window::default()
        };
        let records = history
            .signatures_of(&recipient, &window, Commitment::Confirmed)
            .unwrap();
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
            let history = history(&world, view(&world));
            assert!(history.at(Arc::clone(view(&world))).commitment(confirmed).unwrap() >= Some(Commitment::Confirmed));
        }
    }
}
