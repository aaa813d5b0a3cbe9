//! What has happened to recent slots, in order.

use solana_account::ReadableAccount as _;
use std::{
    collections::VecDeque,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
};
use sundog_ledger::FrozenBlock;
use sundog_rpc::{ChainEvent, Commitment};
use sundog_types::{
    Hash, Slot,
    bounded::{BoundedMap, Evict},
};
use yellowstone_grpc_proto::geyser::{SlotStatus, SubscribeUpdateSlot};

/// Events that are kept, six for a usual slot. A stream that is further behind ends.
pub(crate) const EVENTS_MAX: usize = 4_096;
/// Blocks that stay in memory, and about how many bytes. Older ones are read from the ledger.
pub(crate) const BLOCKS_MAX: usize = 64;
const BYTES_MAX: usize = 64 << 20;
/// Transactions that stay in memory until the first stream opens. Most nodes never serve one, and under load the results
/// of many blocks would be most of their memory.
pub(crate) const UNREAD_TRANSACTIONS_MAX: usize = 1_024;
/// About what a transaction takes in memory, and a write without its data.
const TRANSACTION_BYTES: usize = 1_000;
const WRITE_BYTES: usize = 200;
/// A bank's id is its slot times this, plus how many versions of the slot came before it.
const VERSIONS: u64 = 1_000;

/// Roughly how much memory a block takes.
pub(crate) fn estimated_bytes(block: &FrozenBlock) -> usize {
    let writes = block
        .details
        .writes
        .iter()
        .map(|write| WRITE_BYTES + write.account.data().len());
    writes.sum::<usize>() + block.transactions.len() * TRANSACTION_BYTES
}

/// A change of a slot's status.
#[derive(Clone, Debug)]
pub(crate) struct Event {
    pub(crate) update: SubscribeUpdateSlot,
    /// The level that the block with this bank hash has reached, if that is the change.
    pub(crate) reached: Option<(Commitment, Hash)>,
}

impl Event {
    pub(crate) fn reached(slot: Slot, parent: Slot, bank_id: u64, level: Commitment, hash: Hash) -> Self {
        let (slot, parent, bank_id) = (slot.get(), Some(parent.get()), Some(bank_id));
        // The first three statuses are the levels.
        let update = SubscribeUpdateSlot {
            slot,
            parent,
            status: level as i32,
            dead_error: None,
            bank_id,
        };
        Self {
            update,
            reached: Some((level, hash)),
        }
    }
}

/// The newest version of a slot.
#[derive(Clone, Copy, Debug)]
struct Version {
    bank_id: u64,
    parent: Slot,
    /// Its level and bank hash, once it is frozen.
    reached: Option<(Commitment, Hash)>,
}

/// The recent events and blocks of a node.
pub struct Journal {
    events: VecDeque<Event>,
    /// The number of the first of them.
    first: u64,
    /// For each level, the highest slot that may have reached it without an event here.
    forgotten: [Slot; 3],
    versions: BoundedMap<Slot, Version>,
    /// With their bytes, the oldest first.
    blocks: VecDeque<(Arc<FrozenBlock>, usize)>,
    has_had_stream: AtomicBool,
}

impl Journal {
    /// That of a node that starts from this root.
    #[must_use]
    pub const fn new(root: Slot) -> Self {
        let versions = BoundedMap::new(EVENTS_MAX, Evict::Lowest);
        let has_had_stream = AtomicBool::new(false);
        Self {
            events: VecDeque::new(),
            first: 0,
            forgotten: [root; 3],
            versions,
            blocks: VecDeque::new(),
            has_had_stream,
        }
    }

    /// Returns the position at which a new stream starts.
    pub(crate) fn open_stream(&self) -> u64 {
        self.has_had_stream.store(true, Ordering::Relaxed);
        self.end()
    }

    /// Takes an event of the node, and says whether streams have something new.
    pub fn note(&mut self, event: &ChainEvent) -> bool {
        let end = self.end();
        match event {
            ChainEvent::FirstShred(slot) => self.tell(*slot, SlotStatus::SlotFirstShredReceived, None),
            ChainEvent::Completed(slot) => self.tell(*slot, SlotStatus::SlotCompleted, None),
            ChainEvent::Created { slot, parent, .. } => self.create(*slot, *parent),
            ChainEvent::Dead { slot, why } => self.tell(*slot, SlotStatus::SlotDead, Some(why.clone())),
            ChainEvent::Frozen(block) => self.freeze(block),
            ChainEvent::Confirmed(slot) => self.raise(*slot, Commitment::Confirmed),
            _ => {}
        }
        self.end() > end
    }

    /// The same for the node's newest finalized block. One whose events have not come yet is left for a later call.
    pub fn finalize(&mut self, slot: Slot, bank_hash: Hash) -> bool {
        let end = self.end();
        if self
            .versions
            .get(&slot)
            .and_then(|version| version.reached)
            .is_some_and(|(_, hash)| hash == bank_hash)
        {
            self.raise(slot, Commitment::Confirmed);
            self.raise(slot, Commitment::Finalized);
        }
        self.end() > end
    }

    /// Call when events were lost. Every stream ends, and can go on from the ledger.
    pub fn interrupt(&mut self) {
        while self.forget_oldest() {}
        self.first += 1;
        // Versions may have been replaced meanwhile.
        self.versions.clear();
    }

    /// A block that is still in memory.
    #[must_use]
    pub fn block(&self, bank_hash: &Hash) -> Option<Arc<FrozenBlock>> {
        self.blocks
            .iter()
            .map(|(block, _)| block)
            .find(|block| block.meta.bank_hash == *bank_hash)
            .cloned()
    }

    pub(crate) const fn first(&self) -> u64 {
        self.first
    }

    pub(crate) fn end(&self) -> u64 {
        self.first + self.events.len() as u64
    }

    pub(crate) fn event(&self, number: u64) -> Option<&Event> {
        self.events.get(number.checked_sub(self.first)? as usize)
    }

    pub(crate) const fn forgotten(&self, level: Commitment) -> Slot {
        self.forgotten[level as usize]
    }

    pub(crate) fn bank_id(&self, slot: Slot) -> u64 {
        self.versions
            .get(&slot)
            .map_or(slot.get().wrapping_mul(VERSIONS), |version| version.bank_id)
    }

    fn create(&mut self, slot: Slot, parent: Slot) {
        let bank_id = self.bank_id(slot) + u64::from(self.versions.contains_key(&slot));
        self.versions.insert(
            slot,
            Version {
                bank_id,
                parent,
                reached: None,
            },
        );
        self.tell(slot, SlotStatus::SlotCreatedBank, None);
    }

    fn freeze(&mut self, block: &Arc<FrozenBlock>) {
        let (slot, parent) = (block.slot, block.meta.parent);
        if self.versions.get(&slot).is_none_or(|version| version.reached.is_some()) {
            self.create(slot, parent);
        }
        self.blocks.push_back((Arc::clone(block), estimated_bytes(block)));
        while self.blocks.len() > 1 && self.holds_too_much() {
            self.blocks.pop_front();
        }
        self.reach(slot, Commitment::Processed, block.meta.bank_hash);
    }

    fn holds_too_much(&self) -> bool {
        let bytes: usize = self.blocks.iter().map(|(_, bytes)| bytes).sum();
        let transactions: usize = self.blocks.iter().map(|(block, _)| block.transactions.len()).sum();
        let is_unread = !self.has_had_stream.load(Ordering::Relaxed);
        self.blocks.len() > BLOCKS_MAX || bytes > BYTES_MAX || is_unread && transactions > UNREAD_TRANSACTIONS_MAX
    }

    /// Brings a block to a level, and before it its ancestors: the node does not name each.
    fn raise(&mut self, mut slot: Slot, level: Commitment) {
        let mut chain = Vec::new();
        while let Some(Version {
            parent,
            reached: Some((reached, hash)),
            ..
        }) = self.versions.get(&slot)
            && *reached < level
        {
            chain.push((slot, *hash));
            slot = *parent;
        }
        chain
            .into_iter()
            .rev()
            .for_each(|(slot, hash)| self.reach(slot, level, hash));
    }

    fn reach(&mut self, slot: Slot, level: Commitment, hash: Hash) {
        let Some(version) = self.versions.get_mut(&slot) else {
            return;
        };
        version.reached = Some((level, hash));
        let Version { bank_id, parent, .. } = *version;
        if parent > self.forgotten(level) && self.versions.get(&parent).is_none_or(|known| known.reached.is_none()) {
            // The parent's events were lost, so no stream may go on from here as if it had seen them.
            while self.forget_oldest() {}
            self.first += 1;
            self.forgotten[level as usize] = self.forgotten(level).max(parent);
        }
        self.push(Event::reached(slot, parent, bank_id, level, hash));
    }

    fn tell(&mut self, slot: Slot, status: SlotStatus, dead_error: Option<String>) {
        let of_bank = matches!(status, SlotStatus::SlotCreatedBank | SlotStatus::SlotDead);
        let version = self.versions.get(&slot).filter(|_| of_bank);
        let (parent, bank_id) = version.map(|version| (version.parent.get(), version.bank_id)).unzip();
        let update = SubscribeUpdateSlot {
            slot: slot.get(),
            parent,
            status: status.into(),
            dead_error,
            bank_id,
        };
        self.push(Event { update, reached: None });
    }

    fn push(&mut self, event: Event) {
        if self.events.len() == EVENTS_MAX {
            self.forget_oldest();
        }
        self.events.push_back(event);
    }

    fn forget_oldest(&mut self) -> bool {
        let Some(event) = self.events.pop_front() else {
            return false;
        };
        self.first += 1;
        if let Some((level, _)) = event.reached {
            self.forgotten[level as usize] = self.forgotten(level).max(Slot::new(event.update.slot));
        }
        true
    }
}
