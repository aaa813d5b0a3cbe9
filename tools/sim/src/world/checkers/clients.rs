//! Follows what honest nodes show their clients: the `processed` block, and the reasons for dropped transactions.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};
use sundog_gulfstream::{DropReason, Step, VerifiedTransaction};
use sundog_node::{Effect, Event, Job, View};
use sundog_types::{Signature, Slot, alpenglow::Vote};

/// Each collection has at most one entry for a host, or for a host and a transaction of the run.
#[derive(Default)]
pub(crate) struct ClientChecker {
    /// The nodes that may cast their votes long after their time, so that their `processed` blocks are not checked.
    pub(crate) byzantine: BTreeSet<usize>,
    /// The block that each running node last voted for.
    last_votes: BTreeMap<usize, Slot>,
    /// The first view of each node that included that block: the root, and the fork above it.
    voted_forks: BTreeMap<usize, (Slot, Arc<Vec<Slot>>)>,
    /// The transactions that each node has reported as expired.
    pub(crate) expired: BTreeSet<(usize, Signature)>,
    /// The first view whose `processed` block lacked the node's last vote.
    pub(crate) stale_view: Option<String>,
    /// The first batch with both votes and other transactions.
    pub(crate) mixed_batch: Option<String>,
}

impl ClientChecker {
    pub(in crate::world) fn check_effect(&mut self, host: usize, effect: &Effect) {
        match effect {
            Effect::Event(Event::Voted { slot, .. }) => {
                self.last_votes.insert(host, *slot);
            }
            Effect::Event(Event::Ballot {
                vote: Vote::Notarize(block),
                mine: true,
                ..
            }) => {
                self.last_votes.insert(host, block.slot);
            }
            // A dumped block takes its descendants with it, and a vote for one can no longer be served.
            Effect::Event(Event::Lost { slot, .. }) if self.last_votes.get(&host) == Some(slot) => {
                self.last_votes.remove(&host);
            }
            Effect::Run(Job::Execute { bank, transactions })
                if transactions.iter().any(VerifiedTransaction::is_vote)
                    && !transactions.iter().all(VerifiedTransaction::is_vote) =>
            {
                let slot = bank.slot();
                self.mixed_batch
                    .get_or_insert(format!("node-{host} mixed them with transactions in slot {slot}"));
            }
            Effect::Publish(view) => self.check_view(host, view),
            _ => {}
        }
    }

    /// A node that has just started has yet to replay the block of its last vote.
    pub(super) fn node_started(&mut self, host: usize) {
        self.last_votes.remove(&host);
    }

    fn check_view(&mut self, host: usize, view: &View) {
        for mark in view
            .marks
            .iter()
            .filter(|mark| mark.step == Step::Dropped(DropReason::Expired))
        {
            self.expired.extend(mark.lost().map(|signature| (host, *signature)));
        }

        if self.byzantine.contains(&host) {
            return;
        }
        let Some(&voted) = self.last_votes.get(&host).filter(|voted| **voted > view.root) else {
            return;
        };
        let first = self.voted_forks.get(&host).filter(|(_, fork)| fork.contains(&voted));
        if view.fork.contains(&voted) {
            if first.is_none() {
                self.voted_forks.insert(host, (view.root, Arc::clone(&view.fork)));
            }
            return;
        }

        // Once another fork is rooted, the block of the vote no longer exists.
        let is_pruned = first.is_some_and(|(root, fork)| view.root > *root && !fork.contains(&view.root));
        let processed = view.processed.slot();
        // Under Alpenglow, a vote is reported only once it is durable, and the next one may be on another fork by then.
        let has_voted_again = view.processed.consensus().has_certificates() && processed > voted;
        if !is_pruned && !has_voted_again {
            self.stale_view.get_or_insert(format!(
                "node-{host} voted for slot {voted}, and then served {processed}"
            ));
        }
    }
}
