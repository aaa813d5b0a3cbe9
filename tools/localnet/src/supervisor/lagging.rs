//! Keeps the nodes that serve a profile's stale reads behind the cluster.
//!
//! Their lag is not among the cluster's faults, so `heal` and timers cannot end it. A lagging node refuses bulk sync,
//! so its lag is suspended while it catches up: after each start, and when it has fallen much further behind.

use std::{
    collections::BTreeMap,
    time::{Duration, Instant},
};
use sundog_client::Client;
use sundog_console::cluster::Cluster;
use sundog_rpc::Commitment;
use sundog_types::Slot;

/// How long a start or restore waits for these nodes. They are meant to be behind, so they must not make it fail.
pub(crate) const READY_WAIT: Duration = Duration::from_secs(10);
/// A node has caught up within this many slots of the cluster.
const CAUGHT_UP_SLOTS: u64 = 8;
/// How much later than its lag a node may reach a slot before it counts as stuck.
const GRACE: Duration = Duration::from_secs(20);
const ASK_EVERY: Duration = Duration::from_millis(200);
const ASK_TIMEOUT: Duration = Duration::from_secs(2);

/// One node that serves stale reads.
pub(crate) struct LaggingNode {
    pub node: usize,
    pub slots: u8,
    delay: Duration,
    /// The cluster's confirmed slot at the last check, and when that was.
    checked: Option<(u64, Instant)>,
}

impl LaggingNode {
    pub(crate) fn new(node: usize, slots: u8, slot_time: Duration) -> Self {
        Self {
            node,
            slots,
            delay: slot_time * u32::from(slots),
            checked: None,
        }
    }

    /// Adds this node to the `lags` that are in effect, or removes it, if a check is due.
    pub(crate) fn update(&mut self, cluster: &Cluster, lags: &mut BTreeMap<usize, u8>) {
        let (now, is_lagging) = (Instant::now(), lags.contains_key(&self.node));
        if !self.is_due(now, is_lagging) {
            return;
        }

        let confirmed = |node| {
            Client::with_timeout(&cluster.awake(node)?.rpc, ASK_TIMEOUT)
                .ledger_slot(Commitment::Confirmed)
                .ok()
                .map(Slot::get)
        };
        let staked = (0..cluster.nodes.len()).filter(|node| cluster.nodes[*node].stake > 0);
        let tip = staked.filter_map(confirmed).max().unwrap_or_default();
        // A node that is still replaying its ledger can be level with a cluster that does the same.
        let is_healthy = |rpc| Client::with_timeout(rpc, ASK_TIMEOUT).is_healthy();
        let own = confirmed(self.node).filter(|_| is_lagging || is_healthy(&cluster.nodes[self.node].rpc));

        if self.should_lag(now, is_lagging, own, tip) {
            lags.insert(self.node, self.slots);
        } else {
            lags.remove(&self.node);
        }
    }

    fn is_due(&self, now: Instant, is_lagging: bool) -> bool {
        let interval = if is_lagging { self.delay + GRACE } else { ASK_EVERY };
        self.checked.is_none_or(|(_, at)| now >= at + interval)
    }

    fn should_lag(&mut self, now: Instant, is_lagging: bool, own: Option<u64>, tip: u64) -> bool {
        let goal = match self.checked.replace((tip, now)) {
            Some((earlier_tip, _)) if is_lagging => earlier_tip,
            _ => tip,
        };
        own.is_some_and(|own| own + CAUGHT_UP_SLOTS >= goal)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_lags_once_it_has_caught_up_and_until_it_is_stuck() {
        let (mut node, now) = (LaggingNode::new(3, 200, Duration::from_millis(100)), Instant::now());
        assert!(!node.should_lag(now, false, None, 0));
        assert!(!node.should_lag(now, false, Some(900), 1_000));
        assert!(node.should_lag(now, false, Some(999), 1_000));

        let later = now + Duration::from_secs(20) + GRACE;
        assert!(!node.is_due(now + GRACE, true) && node.is_due(now + ASK_EVERY, false) && node.is_due(later, true));
        assert!(node.should_lag(later, true, Some(1_200), 1_400));
        assert!(!node.should_lag(later, true, Some(1_250), 1_800));
    }
}
