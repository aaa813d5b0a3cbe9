//! Counters of gossip.

use crate::{DropReason, drops::ChunkDrop, health::HealthWarningKind, wire::value::Kind};
use sundog_types::metrics::{Count, Tally, Value};

sundog_types::metrics! {
    /// What gossip counted since the start.
    pub struct Metrics {
        /// Gossip values sent and received, by push or pull
        gossip_values by way {
            pushed_in = pushed_in,
            pulled_in = pulled_in,
            pushed_out = pushed_out,
            pulled_out = pulled_out,
        }
        /// Copies of gossip values pushed to this node, by kind, both new and redundant
        gossip_copies by kind { copies: Copies }
        /// Gossip prunes sent and applied, and prune messages sent
        gossip_prunes by what { prunes_sent = sent, prune_messages_sent = messages_sent, prunes_obeyed = obeyed }
        /// Gossip pull requests sent and served
        gossip_pull_requests by what { pull_requests_out = sent, pull_requests_answered = answered }
        /// Gossip pings sent and answered, and addresses verified by a pong
        gossip_pings by what { pings_out = sent, pings_answered = answered, proven = proven }
        /// Gossip values that expired, and nodes evicted in favor of nodes with more stake
        gossip_left_table by why { expired = expired, evicted = evicted }
        /// Our gossip values that were unpublishable or republished over an earlier run's, and our unpublished slots
        gossip_own_values by what { unpublishable = unsayable, republished = said_anew, slots_unpublished = slots_unsaid }
        /// Slots that peers advertised in EpochSlots, and EpochSlots data that was not read or not stored
        gossip_epoch_slots by what {
            // Counted once for each node.
            slots_reported = told,
            // Too much of one value would have had to be decompressed.
            slots_unread = unread,
            // Too many nodes are remembered.
            slots_ignored = unheard,
        }
        /// Duplicate proofs reassembled from gossip chunks
        gossip_proofs { proofs_reported }
        /// Duplicate proofs and their chunks dropped, by reason
        gossip_chunks_dropped by reason { chunks: Tally<ChunkDrop> }
        /// Gossip connectivity warnings logged, by kind
        gossip_troubles by kind { troubles: Tally<HealthWarningKind> }
        /// Unsolicited gossip pull responses, and stale values in pull responses
        gossip_odd_answers by what { unasked = unasked, pulled_old = old }
        /// Gossip packets accepted
        gossip_packets { packets }
        /// Gossip datagrams and bytes queued for sending
        gossip_sent by what { sent = datagrams, sent_bytes = bytes }
        /// Gossip packets and values dropped, by reason
        gossip_dropped by reason { dropped: Tally<DropReason> }
    }
}

/// Pushed copies of values that arrived, by kind of value.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Copies {
    /// Copies of values that were new.
    pub first: Tally<Kind>,
    /// Copies of values that we already had, or that were stale.
    pub more: Tally<Kind>,
}

impl Count for Copies {
    fn values(&self, by: &'static str, label: &'static str) -> Vec<Value> {
        let mut values = Vec::new();
        for (copy, tally) in [("first", &self.first), ("more", &self.more)] {
            for mut value in tally.values(by, label) {
                value.labels.push(("copy", copy));
                values.push(value);
            }
        }
        values
    }

    fn add(&mut self, other: &Self) {
        self.first.add(&other.first);
        self.more.add(&other.more);
    }
}
