//! Checks that a minority delays confirmation no longer than if it were dead (tools/sim/README.md, "All faults").
//!
//! The limit depends only on the leader schedule and the slot time, and not on how slow the minority is.

use super::plan::Plan;
use crate::World;
use solana_signer::Signer as _;
use std::time::Duration;
use sundog_types::{Now, Slot};

/// After a dead leader's window, the next leader may wait two slots of grace, and needs one for its block.
const DEAD_SLOTS: u32 = 3;
/// The votes' way through gossip, and Alpenglow's margin for a timeout.
const VOTING_TIME: Duration = Duration::from_millis(500);
/// A dead node passes no shreds on, and the time for their repair can cost any leader its window. So can a late block.
const LOST_WINDOW_SLOTS: u32 = 4;

/// Watches the confirmations of one healthy node, for as long as only the minority has faults.
pub(super) struct DelayWatch {
    observer: usize,
    until: Now,
    /// The newest confirmed slot, and when the observer first showed it.
    confirmed: (Slot, Now),
    /// Whether the healthy validators have voted on different forks since then. Lockouts decide how long that lasts, and
    /// with the minority dead it can last forever.
    is_split: bool,
    pub(super) has_split: bool,
    /// How long confirmations were watched.
    pub(super) watched: Duration,
    /// The most by which a wait was longer than a dead minority's.
    pub(super) worst_excess: Duration,
    pub(super) complaint: Option<String>,
}

impl DelayWatch {
    pub(super) fn new(plan: &Plan, world: &World) -> Self {
        let now = world.engine.now();
        let until = now.after(plan.slot_time() * plan.minority_alone_until());
        let observer = plan.healthy_host();
        let confirmed = world.hosts[observer]
            .observed
            .view
            .as_ref()
            .map(|view| view.confirmed.slot())
            .unwrap_or_default();
        let (watched, worst_excess) = (until.since(now), Duration::ZERO);
        let confirmed = (confirmed, now);
        Self {
            observer,
            until,
            confirmed,
            is_split: false,
            has_split: false,
            watched,
            worst_excess,
            complaint: None,
        }
    }

    pub(super) fn check(&mut self, plan: &Plan, world: &World) {
        let now = world.engine.now();
        let Some(view) = world.hosts[self.observer]
            .observed
            .view
            .as_ref()
            .filter(|_| !now.reached(self.until))
        else {
            return;
        };
        let (slot, since) = self.confirmed;
        if view.confirmed.slot() > slot {
            self.confirmed = (view.confirmed.slot(), now);
            self.is_split = false;
            return;
        }
        self.is_split |= are_votes_split(plan, world);
        self.has_split |= self.is_split;

        let is_minority = |slot: Slot| {
            let leader = view.leaders.leader(slot);
            plan.minority
                .iter()
                .any(|host| Some(world.hosts[*host].identity.pubkey()) == leader)
        };
        let waited = now.since(since);
        let passed = waited.div_duration_f64(plan.slot_time()) as u64;
        let idle = (1..=passed + 1)
            .filter(|ahead| is_minority(slot.saturating_add(*ahead)))
            .count() as u32;

        let if_dead = plan.slot_time() * (idle + DEAD_SLOTS) + VOTING_TIME;
        self.worst_excess = self.worst_excess.max(waited.saturating_sub(if_dead));
        if waited > if_dead + plan.slot_time() * LOST_WINDOW_SLOTS && !self.is_split && self.complaint.is_none() {
            let observer = self.observer;
            self.complaint = Some(format!(
                "node-{observer} confirmed nothing for {waited:.1?} after slot {slot}, and with nodes {:?} dead it \
                 would wait {if_dead:.1?} at most",
                plan.minority
            ));
        }
    }
}

/// Whether two validators outside the minority have their last Tower votes on different forks.
fn are_votes_split(plan: &Plan, world: &World) -> bool {
    let checker = &world.checkers.tower;
    let healthy = (0..world.hosts.len()).filter(|host| !plan.minority.contains(host));
    let votes = Vec::from_iter(healthy.filter_map(|host| checker.voted(host)));
    votes
        .iter()
        .any(|one| votes.iter().any(|other| !checker.tree.one_line(*one, *other)))
}
