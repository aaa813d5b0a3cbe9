//! Decides whether this node follows its cluster (protocol/rpc.md#readiness).
//!
//! A node that confirms nothing is either cut off, or part of a cluster that has halted. The stake that it hears from in
//! gossip tells the two apart: the cluster has halted only if the rest is no quorum.
//!
//! The node is *isolated* if it hears from too little stake to blame the cluster. It reports that it is cut off only
//! if it is not confirming blocks either.

use crate::{cluster_slot::ClusterSlot, config::Config, replay::bank_forks::BankForks};
use std::time::Duration;
use sundog_types::{ConsensusKind, Now, Pubkey, Slot, health::Readiness, peer::Peer};

/// A peer counts as online for this long after its last gossip value. It publishes twice in that time.
pub(crate) const HEARD_WITHIN: Duration = Duration::from_secs(15);
/// A cluster has halted after this long without progress. That outlasts [`HEARD_WITHIN`], so a node that loses its
/// peers is cut off before it could blame the cluster.
const HALTED_AFTER: Duration = Duration::from_secs(20);
/// The same in slots, for chains whose slots are long.
const HALTED_AFTER_SLOTS: u32 = 32;

/// The other nodes that this node has heard from lately, and the stake that is online with them.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Reach {
    pub(crate) peers: usize,
    own_stake: u128,
    peer_stake: u128,
    total_stake: u128,
    consensus: ConsensusKind,
}

impl Reach {
    /// `peers` are sorted by identity.
    pub(crate) fn new(now: Now, config: &Config, peers: &[Peer], forks: &BankForks) -> Self {
        let identity = config.identity;
        // The temporary node of a key rotation has the old identity, but that stake votes elsewhere.
        let is_temporary = config.leads_without_vote && config.voter.is_none();
        let is_online = |peer: &Peer| peer.identity != identity && now.since(peer.last_seen) <= HEARD_WITHIN;
        let is_heard = |node: &Pubkey| {
            peers
                .binary_search_by_key(node, |peer| peer.identity)
                .is_ok_and(|index| is_online(&peers[index]))
        };

        let stakes = forks.root_bank().current_epoch_stakes();
        let mut reach = Self {
            peers: peers.iter().filter(|peer| is_online(peer)).count(),
            total_stake: stakes.total().into(),
            consensus: forks.root_bank().consensus(),
            ..Self::default()
        };
        let newest = forks.newest_bank();
        for (account, validator) in &stakes.by_vote_account {
            // After a key rotation, the votes come from the old identity or from the new one.
            let nodes = [
                validator.node,
                newest.validator_identity(account).unwrap_or(validator.node),
            ];
            if nodes.contains(&identity) && !is_temporary {
                reach.own_stake += u128::from(validator.stake);
            } else if nodes.iter().any(is_heard) {
                reach.peer_stake += u128::from(validator.stake);
            }
        }
        reach
    }

    pub(crate) const fn without_peer_stake(self) -> Self {
        Self { peer_stake: 0, ..self }
    }

    /// A node that hears staked peers is isolated if the stake that it does not hear is a quorum. A node that hears
    /// none is isolated unless it is a quorum by itself.
    fn is_isolated(self) -> bool {
        let quorum = self.consensus.quorum();
        if self.peer_stake == 0 {
            return !quorum.is_met(self.own_stake, self.total_stake);
        }
        let unheard_stake = self.total_stake - self.own_stake - self.peer_stake;
        quorum.is_met(unheard_stake, self.total_stake)
    }

    fn online_percent(self) -> u64 {
        ((self.own_stake + self.peer_stake) * 100 / self.total_stake.max(1)).min(100) as u64
    }
}

/// What the node knows of its own progress and of the cluster's, at one moment.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Observation {
    pub(crate) reach: Reach,
    pub(crate) confirmed: Slot,
    /// The highest slot that this node has replayed.
    pub(crate) replayed: Slot,
    pub(crate) cluster_slot: ClusterSlot,
    /// The highest slot of any shred or vote.
    pub(crate) highest_seen: Slot,
    /// How many slots the node may be behind the cluster.
    pub(crate) distance_slots: u64,
    pub(crate) slot_time: Duration,
    pub(crate) is_replaying_ledger: bool,
    /// Whether the peers have purged the blocks that this node needs next.
    pub(crate) is_stranded: bool,
    /// Whether the node waits for enough of the stake to be online after a hard fork.
    pub(crate) awaits_supermajority: bool,
}

/// Remembers when the node and the cluster last made progress.
#[derive(Default)]
pub(crate) struct ReadinessTracker {
    last: Observation,
    /// When the node last confirmed a new block. Blocks from its own ledger do not count, however recent they are.
    confirmed_at: Option<Now>,
    /// When the votes of a quorum last advanced.
    voted_at: Option<Now>,
    /// When the node or the cluster's votes last advanced. `None` until the node has met the cluster.
    progressed_at: Option<Now>,
    /// When the node was last cut off.
    cut_off_at: Option<Now>,
    readiness: Readiness,
}

impl ReadinessTracker {
    pub(crate) const fn readiness(&self) -> Readiness {
        self.readiness
    }

    pub(crate) const fn reach(&self) -> Reach {
        self.last.reach
    }

    pub(crate) fn observe(&mut self, now: Now, seen: Observation) {
        let last = std::mem::replace(&mut self.last, seen);

        let has_new_votes = seen.cluster_slot.voted > last.cluster_slot.voted;
        if has_new_votes {
            self.voted_at = Some(now);
        }

        if self.progressed_at.is_some() {
            let has_confirmed = seen.confirmed > last.confirmed;
            if has_confirmed {
                self.confirmed_at = Some(now);
            }

            // Peers that have just returned need time to confirm a block again.
            if has_confirmed || has_new_votes || last.reach.is_isolated() {
                self.progressed_at = Some(now);
            }
        } else if !seen.is_replaying_ledger && !seen.reach.is_isolated() {
            self.progressed_at = Some(now);
        }

        self.readiness = self.decide(now);
    }

    fn decide(&mut self, now: Now) -> Readiness {
        let seen = self.last;
        let online_percent = seen.reach.online_percent();

        // The first node to restart is alone by design, and the others restart only once it is ready.
        if seen.awaits_supermajority {
            return Readiness::AwaitingSupermajority { online_percent };
        }
        if seen.is_replaying_ledger {
            return Readiness::Starting;
        }

        // Blocks and votes may still arrive while gossip does not. The votes must be recent too, because a node that is
        // cut off can still confirm a backlog of old blocks.
        let is_recent = |at: Option<Now>| at.is_some_and(|at| now.since(at) <= HEARD_WITHIN);
        let is_confirming = is_recent(self.confirmed_at) && is_recent(self.voted_at);
        if seen.reach.is_isolated() && !is_confirming {
            self.confirmed_at = None;
            self.cut_off_at = Some(now);
            return Readiness::CutOff { online_percent };
        }
        if seen.is_stranded {
            return Readiness::Stranded;
        }

        // The last votes of a halted cluster may be far beyond its confirmed slot. Having their blocks is enough then.
        let halted_after = HALTED_AFTER.max(seen.slot_time * HALTED_AFTER_SLOTS);
        let is_halted = self.progressed_at.is_some_and(|at| now.since(at) >= halted_after);
        if is_halted && seen.cluster_slot.slots_behind(seen.replayed) <= seen.distance_slots {
            return Readiness::Halted { online_percent };
        }

        // A node that was just cut off knows only the old votes in the blocks that it replays, but it gets new shreds. One
        // leader can sign those for any slot, so they count only until gossip has had time.
        let has_just_returned = self.cut_off_at.is_some_and(|at| now.since(at) <= HEARD_WITHIN);
        let mut slots = seen.cluster_slot.slots_behind(seen.confirmed);
        if has_just_returned {
            slots = slots.max(seen.highest_seen.get().saturating_sub(seen.confirmed.get()));
        }
        if slots > seen.distance_slots {
            return Readiness::Behind { slots };
        }
        if self.confirmed_at.is_none() {
            Readiness::Starting
        } else {
            Readiness::Following
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const fn reach(own_stake: u128, peer_stake: u128) -> Reach {
        Reach {
            peers: 1,
            own_stake,
            peer_stake,
            total_stake: 100,
            consensus: ConsensusKind::Tower,
        }
    }

    const fn voted(slot: u64) -> ClusterSlot {
        ClusterSlot {
            voted: Some(Slot::new(slot)),
            unreplayed_slots: 0,
        }
    }

    /// A node with a quarter of the stake that hears everyone, and has confirmed the cluster's newest slot.
    fn caught_up_at(slot: u64) -> Observation {
        let slot = Slot::new(slot);
        Observation {
            reach: reach(25, 75),
            confirmed: slot,
            replayed: slot,
            cluster_slot: voted(slot.get()),
            distance_slots: 32,
            slot_time: Duration::from_millis(400),
            ..Observation::default()
        }
    }

    /// Observes once a second for a minute, and returns each change with its second.
    fn changes(at: impl Fn(u64) -> Observation) -> String {
        let mut tracker = ReadinessTracker::default();
        let mut changes = Vec::new();
        let mut last = "";
        for second in 0..60 {
            tracker.observe(Now::default().after(Duration::from_secs(second)), at(second));
            let name = tracker.readiness().name();
            if std::mem::replace(&mut last, name) != name {
                changes.push(format!("{second} {name}"));
            }
        }
        changes.join(", ")
    }

    #[test]
    fn a_node_is_isolated_below_a_third_of_the_stake_or_without_another_validator() {
        for (own, peers, is_isolated) in [
            (25, 8, true),
            (25, 9, false),
            (0, 33, true),
            (0, 34, false),
            (66, 0, true),
            (67, 0, false),
        ] {
            assert_eq!(reach(own, peers).is_isolated(), is_isolated, "{own} and {peers}");
        }
    }

    #[test]
    fn under_alpenglow_a_node_is_isolated_once_it_misses_sixty_percent() {
        for (own, peers, is_isolated) in [(20, 20, true), (20, 21, false), (59, 0, true), (60, 0, false)] {
            let reach = Reach {
                consensus: ConsensusKind::Alpenglow,
                ..reach(own, peers)
            };
            assert_eq!(reach.is_isolated(), is_isolated, "{own} and {peers}");
        }
    }

    #[test]
    fn a_node_that_hears_no_votes_is_behind_and_not_halted_while_blocks_pile_up() {
        let at = |second: u64| Observation {
            cluster_slot: ClusterSlot {
                unreplayed_slots: 2 * second.saturating_sub(5),
                ..voted(second.min(5))
            },
            ..caught_up_at(second.min(5))
        };
        assert_eq!(changes(at), "0 starting, 1 following, 22 behind");
    }

    #[test]
    fn confirming_a_backlog_does_not_hide_that_a_node_is_cut_off() {
        let at = |second| Observation {
            reach: reach(25, if second < 10 { 75 } else { 0 }),
            cluster_slot: voted(30),
            ..caught_up_at(second / 2)
        };
        assert_eq!(changes(at), "0 starting, 2 following, 16 cut-off");
    }

    #[test]
    fn a_node_that_loses_its_peers_is_cut_off_until_it_confirms_again() {
        let at = |second| match second {
            0..10 => caught_up_at(second),
            10..25 => caught_up_at(9),
            25..50 => Observation {
                reach: reach(25, 0),
                ..caught_up_at(9)
            },
            50..53 => caught_up_at(9),
            53..55 => Observation {
                cluster_slot: voted(99),
                ..caught_up_at(9)
            },
            _ => caught_up_at(99),
        };
        assert_eq!(
            changes(at),
            "0 starting, 1 following, 25 cut-off, 50 starting, 53 behind, 55 following"
        );
    }

    #[test]
    fn a_node_that_hears_a_third_of_the_stake_reports_a_halt_also_after_a_restart() {
        let half = |slot| Observation {
            reach: reach(25, 25),
            ..caught_up_at(slot)
        };
        assert_eq!(
            changes(|second| half(second.min(10))),
            "0 starting, 1 following, 30 halted"
        );

        let restarted = |replayed| Observation {
            confirmed: Slot::new(1),
            replayed: Slot::new(replayed),
            ..half(99)
        };
        assert_eq!(changes(|_| restarted(99)), "0 behind, 20 halted");
        assert_eq!(
            changes(|_| restarted(1)),
            "0 behind",
            "it lacks the cluster's last blocks"
        );
    }

    #[test]
    fn a_node_that_is_stuck_while_the_cluster_votes_on_is_behind() {
        let diverged = |second: u64| Observation {
            confirmed: Slot::new(second.min(5)),
            ..caught_up_at(second)
        };
        assert_eq!(changes(diverged), "0 starting, 1 following, 38 behind");
    }

    #[test]
    fn blocks_from_the_ledger_do_not_make_a_lone_node_ready() {
        let at = |second: u64| Observation {
            reach: reach(25, 0),
            is_replaying_ledger: second < 3,
            ..caught_up_at(second.min(5))
        };
        assert_eq!(changes(at), "0 starting, 3 cut-off");
    }

    #[test]
    fn a_node_that_confirms_blocks_without_gossip_still_follows() {
        let at = |second| Observation {
            reach: reach(25, if second < 5 { 75 } else { 0 }),
            ..caught_up_at(second)
        };
        assert_eq!(changes(at), "0 starting, 1 following");
    }

    #[test]
    fn a_lone_node_that_awaits_a_restart_is_ready_and_a_stranded_one_is_not() {
        let waiting = Observation {
            reach: reach(25, 0),
            awaits_supermajority: true,
            ..caught_up_at(7)
        };
        assert_eq!(changes(|_| waiting), "0 awaiting-supermajority");
        assert_eq!(
            changes(|_| Observation {
                is_stranded: true,
                ..caught_up_at(7)
            }),
            "0 stranded"
        );
    }
}
