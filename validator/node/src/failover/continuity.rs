//! Hides a successor's replay from clients: commitment levels never go back, and no block is announced twice.

use crate::{
    node::Node,
    ports::{Effect, Event},
    view::View,
};
use std::{collections::BTreeSet, sync::Arc};
use sundog_types::Slot;

/// What clients have seen of the nodes that were replaced.
#[derive(Default)]
pub struct Continuity {
    /// The last view, until the successor has caught up with it.
    shown: Option<View>,
    /// The frozen slots above `finalized`, so the capacity of the forks bounds it.
    frozen: BTreeSet<Slot>,
    confirmed: Option<Slot>,
    rooted: Option<Slot>,
    finalized: Option<Slot>,
}

impl Continuity {
    /// Remembers a node that is being replaced.
    pub fn retire(&mut self, node: &Node) {
        let mut view = node.view();
        self.keep_newer_banks(&mut view);
        self.frozen.extend(node.bank_forks().iter().map(|(slot, _)| slot));
        self.frozen.retain(|slot| *slot > view.finalized.slot());
        self.confirmed = Some(view.confirmed.slot());
        self.rooted = self.rooted.max(Some(view.root));
        self.finalized = Some(view.finalized.slot());
        self.shown = Some(view);
    }

    /// Amends an effect of the successor. Returns false if it repeats an event.
    pub fn admit(&mut self, effect: &mut Effect) -> bool {
        match effect {
            Effect::Publish(view) if self.shown.is_some() => self.keep_newer_banks(Arc::make_mut(view)),
            Effect::Event(event) => return self.is_new(event),
            _ => {}
        }
        true
    }

    fn is_new(&mut self, event: &Event) -> bool {
        match event {
            Event::SlotStarted { slot, .. } | Event::BankCreated { slot, .. } | Event::BlockComplete { slot, .. } => {
                Some(*slot) > self.finalized && !self.frozen.contains(slot)
            }
            Event::Confirmed { slot } => Some(*slot) > self.confirmed,
            Event::Rooted { slot } => Some(*slot) > self.rooted,
            Event::Finalized { slot } | Event::Skipped { slot, .. } => Some(*slot) > self.finalized,
            Event::Lost { slot, .. } => {
                self.frozen.remove(slot);
                true
            }
            _ => true,
        }
    }

    /// Keeps the old bank at each level that the successor has not reached.
    fn keep_newer_banks(&mut self, view: &mut View) {
        let Some(old) = self.shown.take() else { return };
        let lacks_finalized = view.finalized.slot() < old.finalized.slot();
        let lacks_confirmed = view.confirmed.slot() < old.confirmed.slot();
        // A newer confirmation may be on another fork, so the old tip is shown only until there is one.
        let lacks_processed =
            view.processed.slot() < old.processed.slot() && view.confirmed.slot() <= old.confirmed.slot();

        let is_catching_up = lacks_finalized || lacks_confirmed || lacks_processed || view.is_reconfirming;
        if lacks_finalized {
            view.finalized = Arc::clone(&old.finalized);
            view.unwritten_roots = Arc::clone(&old.unwritten_roots);
            view.root = view.root.max(old.finalized.slot());
            view.leaders = Arc::clone(&old.leaders);
        }
        if lacks_confirmed {
            view.confirmed = Arc::clone(&old.confirmed);
            view.confirmed_fork.clone_from(&old.confirmed_fork);
        }
        if lacks_processed {
            view.processed = Arc::clone(&old.processed);
            view.fork = Arc::clone(&old.fork);
        }

        let finalized = view.finalized.slot();
        view.confirmed_fork.retain(|slot| *slot > finalized);
        Arc::make_mut(&mut view.fork).retain(|slot| *slot > finalized);
        view.is_reconfirming &= old.is_reconfirming;

        let lacks_votes = view.cluster_slot.voted < old.cluster_slot.voted;
        view.cluster_slot.voted = view.cluster_slot.voted.max(old.cluster_slot.voted);
        // Clients read the old node's banks meanwhile, so the successor's replay does not make them stale.
        if lacks_confirmed {
            view.cluster_slot.unreplayed_slots = old.cluster_slot.unreplayed_slots;
        }
        if is_catching_up || lacks_votes {
            self.shown = Some(old);
        }
    }
}
