//! Where a stream stands: in the ledger, or in the journal.

use crate::geyser::{
    Journal, Source,
    filters::Filters,
    journal::Event,
    updates::{self, Updates},
};
use std::sync::{Arc, Weak};
use sundog_cheats::Timeline;
use sundog_ledger::FrozenBlock;
use sundog_rpc::Commitment;
use sundog_types::{Hash, Slot};
use tokio::sync::watch;
use yellowstone_grpc_proto::tonic::Status;

/// One stream.
#[derive(Clone)]
pub(crate) struct Reader {
    pub(crate) journal: watch::Receiver<Journal>,
    pub(crate) source: Arc<dyn Source>,
    filters: Arc<Filters>,
    /// The number of the next event; `None` while blocks come from the ledger.
    position: Option<u64>,
    /// For each level: lower slots were not asked for, or came from the ledger.
    from: [Slot; 3],
    /// The slot after the last block that was sent.
    next: Option<Slot>,
    /// The requested first slot, if a reset has since undone a time travel after it.
    undone: Option<Slot>,
    /// The block behind the updates of the last step.
    pub(crate) last_block: Weak<FrozenBlock>,
}

impl Reader {
    pub(crate) fn new(journal: watch::Receiver<Journal>, source: Arc<dyn Source>) -> Self {
        let position = Some(journal.borrow().open_stream());
        Self {
            journal,
            source,
            filters: Arc::default(),
            position,
            from: [Slot::ZERO; 3],
            next: None,
            undone: None,
            last_block: Weak::new(),
        }
    }

    /// Replaces the filters. The first ones may go back to a slot: clients that change theirs send the whole request again.
    pub(crate) fn ask(&mut self, filters: Filters, from: Option<Slot>) {
        let from = from.filter(|_| self.filters.slots.is_empty() && !self.filters.wants_content());
        self.filters = Arc::new(filters);
        if let Some(from) = from {
            let timeline = self.source.timeline();
            let mut before_reset = (from.get()..timeline.first_slot().get()).map(Slot::new);
            self.undone = before_reset.any(|slot| timeline.number(slot) != slot).then_some(from);
            let from = timeline.ledger_slot_from(from);
            (self.position, self.from, self.next) = (None, [from; 3], Some(from));
        }
    }

    pub(crate) fn is_behind(&self) -> bool {
        self.position != Some(self.journal.borrow().end())
    }

    /// Moves on by one event or block.
    pub(crate) fn step(&mut self) -> Result<Updates, Status> {
        self.last_block = Weak::new();
        let Some(position) = self.position else {
            return self.replay();
        };
        let event = self.journal.borrow().event(position).cloned();
        let event = event.ok_or_else(|| self.lagged())?;
        self.position = Some(position + 1);
        let slot = Slot::new(event.update.slot);
        if slot < self.from[event.reached.map_or(self.filters.level, |(level, _)| level) as usize] {
            return Ok(updates::none());
        }
        let timeline = self.timeline_at(event.reached.map(|(_, hash)| hash));
        let mut content = updates::none();
        if let Some((_, hash)) = event.reached.filter(|(level, _)| *level == self.filters.level) {
            if self.filters.wants_content() {
                let block = self.block(slot, &hash).ok_or_else(|| self.lagged())?;
                content = self.content(block, event.update.bank_id(), &timeline)?;
            }
            self.next = Some(slot.next());
        }
        Ok(Box::new(content.chain(updates::of_event(
            &self.filters,
            event,
            &timeline,
        ))))
    }

    /// The timeline as of the block with this bank hash, which is streamed before the node builds on it.
    fn timeline_at(&self, bank_hash: Option<Hash>) -> Arc<Timeline> {
        let block = bank_hash.and_then(|hash| self.journal.borrow().block(&hash));
        let written = block.and_then(|block| Timeline::written_by(&block.details.writes));
        written.map_or_else(|| self.source.timeline(), Arc::new)
    }

    /// The next block that the journal has forgotten. If there is none, the journal takes over.
    fn replay(&mut self) -> Result<Updates, Status> {
        if let Some(number) = self.undone {
            return Err(self.out_of_range(number));
        }
        let (level, journal) = (self.filters.level, self.journal.borrow());
        let (from, first, forgotten) = (self.from[level as usize], journal.first(), journal.forgotten(level));
        drop(journal);
        let Some((slot, reached, hash)) = self.source.next_block(from, level) else {
            // A node that has just joined has no block yet.
            return if from < self.source.first_kept() {
                Err(self.too_old(from))
            } else {
                Ok(self.go_live(first))
            };
        };
        let block = match self.block(slot, &hash) {
            Some(block) if (from..slot).contains(&block.meta.parent) => return Err(self.too_old(from)),
            // The oldest events are about to go, so the ledger serves all that is final.
            _ if slot > forgotten && reached < Commitment::Finalized => return Ok(self.go_live(first)),
            Some(block) => block,
            None if slot <= self.source.first_kept() => return Err(self.too_old(from)),
            None => {
                return Err(Status::unavailable(format!(
                    "the block of slot {slot} cannot be read now; try again"
                )));
            }
        };
        let (bank_id, mut statuses) = (self.journal.borrow().bank_id(slot), Vec::new());
        let timeline = self.source.timeline();
        for level in Commitment::ALL.into_iter().filter(|level| *level <= reached) {
            statuses.extend(updates::of_event(
                &self.filters,
                Event::reached(slot, block.meta.parent, bank_id, level, hash),
                &timeline,
            ));
            self.from[level as usize] = slot.next();
        }
        let content = self.content(block, bank_id, &timeline)?;
        self.next = Some(slot.next());
        Ok(Box::new(content.chain(statuses)))
    }

    fn content(&self, block: Arc<FrozenBlock>, bank_id: u64, timeline: &Timeline) -> Result<Updates, Status> {
        updates::of_block(&*self.source, &self.filters, block, bank_id, timeline).map_err(|_| self.lagged())
    }

    /// Goes on in the journal, at the first event from number `first` on that the ledger has not covered.
    fn go_live(&mut self, first: u64) -> Updates {
        let journal = self.journal.borrow();
        let covered = self.from[Commitment::Finalized as usize].get();
        let is_new = |number: &u64| journal.event(*number).is_none_or(|event| event.update.slot >= covered);
        // If events were forgotten since the ledger was asked, it is asked again.
        self.position = (first..=journal.end())
            .find(is_new)
            .filter(|_| journal.first() == first);
        updates::none()
    }

    fn block(&mut self, slot: Slot, hash: &Hash) -> Option<Arc<FrozenBlock>> {
        let recent = self.journal.borrow().block(hash);
        let block = recent.or_else(|| {
            self.source
                .stored(slot)
                .filter(|block| block.meta.bank_hash == *hash)
                .map(Arc::new)
        })?;
        self.last_block = Arc::downgrade(&block);
        Some(block)
    }

    /// Stock clients reconnect on this code.
    pub(crate) fn lagged(&self) -> Status {
        Status::internal(match self.next.map(|next| self.source.timeline().number(next)) {
            Some(next) => {
                format!("lagged: this stream missed the slots from {next} on; subscribe again with from_slot {next}")
            }
            None => "lagged: this stream missed every slot since it began; subscribe again with from_slot".to_owned(),
        })
    }

    fn too_old(&self, from: Slot) -> Status {
        self.out_of_range(self.source.timeline().number(from))
    }

    fn out_of_range(&self, number: Slot) -> Status {
        let first = self.source.timeline().number(self.source.first_kept());
        Status::out_of_range(format!(
            "broadcast from {number} is not available, last available: {first}"
        ))
    }
}
