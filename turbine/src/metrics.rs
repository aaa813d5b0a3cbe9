//! What Turbine counts.

use std::fmt;
use sundog_types::{metrics::Tally, shred::DropReason as ShredDrop};

sundog_types::reasons! {
    /// Why a shred is sent.
    pub enum SendKind {
        /// From the leader to the root of the tree.
        Broadcast = "broadcast",
        /// From the leader straight to the next leader.
        NextLeader = "next_leader",
        /// Received, and retransmitted.
        Retransmit = "retransmit",
        /// Recovered by erasure decoding, and retransmitted.
        RetransmitRecovered = "retransmit_recovered",
    }
}

sundog_types::reasons! {
    /// Why a shred or repair message was dropped, unless the shred's own bytes are the reason.
    pub enum DropReason {
        /// A shred of an epoch whose leaders are not known.
        UnknownEpoch = "unknown_epoch",
        /// A shred of a slot without a known leader.
        UnknownLeader = "unknown_leader",
        /// A shred of this node's own slot that came back through Turbine.
        OwnSlot = "own_slot",
        /// A shred that is already held, or a second copy of one.
        Seen = "seen",
        /// The sender has used up its share of the verification queue.
        WaitingFull = "waiting_full",
        /// The shred is not signed by this node's parent in its tree as its retransmitter.
        BadRetransmitter = "bad_retransmitter",
        /// A shred from a conflicting version of an FEC set. It is retransmitted, but not kept.
        OtherVersion = "other_version",
        /// A third version of an FEC set: two are enough to prove that the leader equivocates.
        TooManyVersions = "too_many_versions",
        /// A shred from a block of a duplicate slot that the cluster did not choose.
        NotChosen = "not_chosen",
        /// Not in an aligned FEC set of 32 data and 32 coding shreds, in an epoch that does not yet require this.
        OddSet = "odd_set",
        /// It names a different parent than the first shred of its slot.
        ParentConflict = "parent_conflict",
        /// It lies beyond the last shred of its slot.
        BeyondLast = "beyond_last",
        /// It claims to be the last of its slot, but later ones are here.
        LastTooEarly = "last_too_early",
        /// The most slots allowed are held, and this one is farthest from the root.
        SlotsFull = "slots_full",
        /// The most FEC sets allowed are held, and this one is farthest from replay.
        SetsFull = "sets_full",
        /// A repair response too short for a shred and a nonce.
        ResponseTooShort = "response_too_short",
        /// A repair response whose nonce matches no open request.
        UnknownNonce = "unknown_nonce",
        /// A repair response from another host than the one that was asked.
        OtherAddress = "other_address",
        /// A repair response that is not what was asked for.
        WrongAnswer = "wrong_answer",
        /// A response about ancestor hashes that is malformed or too long.
        AncestorsMalformed = "ancestors_malformed",
        /// A response about ancestor hashes that does not descend from the slot that was asked about.
        AncestorsWrong = "ancestors_wrong",
        /// A ping from a node that was not asked for anything.
        UnaskedPing = "unasked_ping",
        /// More pings than may be verified in a second.
        PingBudget = "ping_budget",
        /// A ping with a wrong signature.
        BadPing = "bad_ping",
        /// A datagram too short for a repair request.
        RequestTooShort = "request_too_short",
        /// A datagram that is not a repair request.
        RequestMalformed = "request_malformed",
        /// A repair request for another node.
        RequestOtherRecipient = "request_other_recipient",
        /// A repair request from this node itself.
        RequestFromSelf = "request_from_self",
        /// A repair request whose timestamp is over 10 minutes off.
        RequestTimeSkew = "request_time_skew",
        /// A repair request or pong with a wrong signature.
        RequestBadSignature = "request_bad_signature",
        /// More repair requests than may be verified in a second.
        RequestBudget = "request_budget",
        /// The answer would exceed the bytes that may be served in a second.
        AnswerBudget = "answer_budget",
        /// A request from an address that has not answered a ping and was pinged a moment ago.
        Unproven = "unproven",
        /// A pong that answers none of this node's pings.
        UnaskedPong = "unasked_pong",
        /// A request for something that this node does not hold.
        NotHeld = "not_held",
    }
}

impl fmt::Display for DropReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

/// A reason to drop what arrived: one of the shred's own, or one of Turbine's.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Refusal {
    /// The shred's own bytes are the reason.
    Shred(ShredDrop),
    /// What this node holds, knows or has room for is the reason.
    Turbine(DropReason),
}

impl From<ShredDrop> for Refusal {
    fn from(reason: ShredDrop) -> Self {
        Self::Shred(reason)
    }
}

impl From<DropReason> for Refusal {
    fn from(reason: DropReason) -> Self {
        Self::Turbine(reason)
    }
}

sundog_types::reasons! {
    /// A node's layer in a shred's tree, as a metric label.
    pub enum TreeLayer {
        /// It gets the shred from the leader.
        Root = "root",
        /// It gets the shred from the root.
        Layer1 = "layer_1",
        /// It gets the shred from a node of the first layer.
        Layer2 = "layer_2",
        /// Any deeper layer.
        Deeper = "deeper",
    }
}

sundog_types::metrics! {
    /// What Turbine counted since the start, and what it holds now. Each part of the machine counts in metrics of its
    /// own; [`Turbine::metrics`](crate::Turbine::metrics) puts them together.
    pub struct Metrics {
        /// Shreds received through Turbine, by this node's position in the tree
        turbine_received by place { received_by_place: Tally<TreeLayer> }
        /// Shreds sent through Turbine: broadcast as leader to the tree's root, or retransmitted to children
        turbine_sent by kind { sent: Tally<SendKind> }
        /// Shreds not broadcast or not retransmitted, by reason
        turbine_unsent by reason { unsent_without_address = no_address, unsent_again = sent_before }
        /// Shreds obtained outside Turbine, by source: repair, erasure recovery or bulk sync
        turbine_taken by way { repaired = repair, recovered = recovery, synced = bulk_sync }
        /// FEC sets decoded, by outcome
        turbine_sets_decoded by outcome {
            sets_recovered = recovered,
            // They contradict their signed root: the leader built them wrongly.
            sets_corrupt = corrupt,
            // They were whole or evicted by then.
            decoded_too_late = too_late,
        }
        /// Shred signatures verified, by signer: the leader (once per FEC set) or a retransmitter
        turbine_verifications by of { verifications = leader, relay_verifications = retransmitter }
        /// Blocks for which every data shred arrived
        turbine_complete { complete }
        /// Slots marked dead because their leader signed conflicting or invalid shreds
        turbine_dead { dead }
        /// Duplicate block detections: slots, conflicts, proofs, versions chosen and FEC sets of other versions
        turbine_duplicates by what {
            duplicate_slots = slots,
            // One of each kind for each slot.
            conflicts = contradictions,
            // Those of them that can be proven to others.
            proofs = proofs,
            // Times that one version was chosen because another lost.
            chosen = versions_chosen,
            stray_sets = sets_of_other_versions,
        }
        /// Slots, FEC sets, marks and unverified shreds that Turbine currently holds in memory
        turbine_held_items by what {
            slots_held = slots,
            sets_held = sets,
            marks_held = marks,
            waiting = shreds_unchecked,
        }
        /// Shred verification and FEC decoding jobs currently in the worker pool
        turbine_jobs by what { checks_under_way = checks, sets_decoding = decoding }
        /// Slots, FEC sets and marks evicted from Turbine's memory in favor of those closer to the root
        turbine_evicted by what { slots_evicted = slots, sets_evicted = sets, marks_forgotten = marks }
        /// Shreds and repair messages dropped, by reason
        turbine_dropped by reason { dropped: Tally<DropReason>, refused: Tally<ShredDrop> }
        /// Repair requests sent
        turbine_repair_requests { repair_requests }
        /// Ancestor hashes queries sent to a sample of peers, by outcome
        turbine_ancestor_hashes by outcome {
            ancestors_agreed = agreed,
            // There were answers, but no majority for one.
            ancestors_split = split,
            // No peer knew anything.
            ancestors_unknown = unknown,
            // Nobody was asked: too many queries were under way, or there was no peer.
            ancestors_refused = refused,
        }
        /// Repair requests that timed out or were abandoned, and ticks that exhausted a repair budget
        turbine_repair_limits by what {
            repair_unanswered = unanswered,
            repair_given_up = given_up,
            repair_over_budget = budget_used_up,
            repair_searches_over_budget = searches_used_up,
        }
        /// Shreds, ancestor hashes and pings sent while serving repair, and pongs sent for our repair requests
        turbine_served by what {
            served = shreds,
            served_ancestors = ancestors,
            pings_sent = pings,
            pongs_sent = pongs,
        }
        /// Bytes of shreds, ancestor hashes and pings sent while serving repair
        turbine_served_bytes { served_bytes }
    }
}

impl Metrics {
    pub(crate) fn refuse(&mut self, why: impl Into<Refusal>) {
        match why.into() {
            Refusal::Shred(reason) => self.refused[reason] += 1,
            Refusal::Turbine(reason) => self.dropped[reason] += 1,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;
    use sundog_types::metrics::Value;

    fn drops(metrics: &Metrics) -> Vec<Value> {
        let family = metrics
            .families()
            .into_iter()
            .find(|family| family.name == "turbine_dropped");
        family.expect("a metric").values
    }

    #[test]
    fn every_drop_has_a_name_of_its_own() {
        let names: BTreeSet<_> = drops(&Metrics::default())
            .into_iter()
            .map(|value| value.labels)
            .collect();
        assert_eq!(names.len(), DropReason::COUNT + ShredDrop::COUNT);
    }

    #[test]
    fn a_drop_is_counted_under_its_reason() {
        let mut metrics = Metrics::default();
        metrics.refuse(DropReason::Seen);
        metrics.refuse(ShredDrop::BadProof);
        let counted: Vec<_> = drops(&metrics)
            .into_iter()
            .filter(|value| value.count == 1)
            .map(|value| value.labels[0].1)
            .collect();
        assert_eq!(counted, ["seen", "bad_proof"]);
    }
}
