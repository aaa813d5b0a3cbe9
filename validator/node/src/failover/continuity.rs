//! Hides a successor's replay from clients: commitment levels never go back, and no block is announced twice.
//!
//! A node changes its identity by being replaced with a *successor*, which boots from the same ledger and replays the
//! blocks above the root. Until it has caught up, its views are amended with the last view of the old node.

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
    /// The old node's last view. It is `None` once the successor has caught up with it.
    shown: Option<View>,
    /// The slots above `finalized` whose blocks clients have been told of. The capacity of the forks bounds this set.
    frozen: BTreeSet<Slot>,
    // The highest slot that clients have seen at each commitment level.
    confirmed: Option<Slot>,
    rooted: Option<Slot>,
    finalized: Option<Slot>,
}

impl Continuity {
    /// Remembers a node that is being replaced.
    pub fn retire(&mut self, node: &Node) {
        let mut view = node.view();
        // This node may itself be a successor that has not caught up yet.
        self.amend(&mut view);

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
            Effect::Publish(view) if self.shown.is_some() => self.amend(Arc::make_mut(view)),
            Effect::Event(event) => return self.is_new(event),
            _ => {}
        }
        true
    }

    /// Whether clients have yet to see this event.
    fn is_new(&mut self, event: &Event) -> bool {
        match event {
            Event::SlotStarted { slot, .. } | Event::BankCreated { slot, .. } | Event::BlockComplete { slot, .. } => {
                Some(*slot) > self.finalized && !self.frozen.contains(slot)
            }
            Event::Confirmed { slot } => Some(*slot) > self.confirmed,
            Event::Rooted { slot } => Some(*slot) > self.rooted,
            Event::Finalized { slot } | Event::Skipped { slot, .. } => Some(*slot) > self.finalized,
            Event::Lost { slot, .. } => {
                // The block was dumped, so its replacement must be announced.
                self.frozen.remove(slot);
                true
            }
            _ => true,
        }
    }

    /// Amends a view of the successor with the old view, and drops the old view once the successor has caught up.
    fn amend(&mut self, view: &mut View) {
        let Some(old) = self.shown.take() else { return };
        let lacks = Lacks::between(view, &old);
        let is_catching_up = lacks.any() || view.is_reconfirming;

        keep_old_banks(view, &old, lacks);
        keep_old_health(view, &old, lacks);

        if is_catching_up {
            self.shown = Some(old);
        }
    }
}

/// What the old node had reached, and its successor has not.
#[derive(Clone, Copy)]
struct Lacks {
    finalized: bool,
    confirmed: bool,
    processed: bool,
    /// The successor has not seen a quorum vote as far as the old node had.
    votes: bool,
}

impl Lacks {
    fn between(view: &View, old: &View) -> Self {
        // A newer confirmation may be on another fork, so the old tip is shown only until there is one.
        let has_newer_confirmation = view.confirmed.slot() > old.confirmed.slot();
        Self {
            finalized: view.finalized.slot() < old.finalized.slot(),
            confirmed: view.confirmed.slot() < old.confirmed.slot(),
            processed: view.processed.slot() < old.processed.slot() && !has_newer_confirmation,
            votes: view.cluster_slot.voted < old.cluster_slot.voted,
        }
    }

    const fn any(self) -> bool {
        self.finalized || self.confirmed || self.processed || self.votes
    }
}

/// Keeps the old bank at each commitment level that the successor has not reached.
fn keep_old_banks(view: &mut View, old: &View, lacks: Lacks) {
    if lacks.finalized {
        view.finalized = Arc::clone(&old.finalized);
        view.unwritten_roots = Arc::clone(&old.unwritten_roots);
        view.root = view.root.max(old.finalized.slot());
        view.leaders = Arc::clone(&old.leaders);
    }
    if lacks.confirmed {
        view.confirmed = Arc::clone(&old.confirmed);
        view.confirmed_fork.clone_from(&old.confirmed_fork);
    }
    if lacks.processed {
        view.processed = Arc::clone(&old.processed);
        view.fork = Arc::clone(&old.fork);
    }

    // Both forks list only slots above the finalized one, which may now come from the other view.
    let finalized = view.finalized.slot();
    view.confirmed_fork.retain(|slot| *slot > finalized);
    Arc::make_mut(&mut view.fork).retain(|slot| *slot > finalized);
}

/// Keeps the successor's replay from showing in [`View::health`].
fn keep_old_health(view: &mut View, old: &View, lacks: Lacks) {
    // The flag warns that an earlier run may have confirmed a later block. This view's confirmed bank is now at least
    // as new as the old node's, so the warning applies only if it applied to that node too.
    view.is_reconfirming &= old.is_reconfirming;

    view.cluster_slot.voted = view.cluster_slot.voted.max(old.cluster_slot.voted);

    // Clients read the old node's banks meanwhile, so the successor's replay does not make them stale.
    if lacks.confirmed {
        view.cluster_slot.unreplayed_slots = old.cluster_slot.unreplayed_slots;
    }
}
