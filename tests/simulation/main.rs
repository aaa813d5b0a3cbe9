//! Whole clusters in one thread and in virtual time, observed from outside.
//!
//! Every test names its seed, so that a failure can be replayed, also with `sundog sim --seed`.

mod activation;
mod agreement;
mod alpenglow;
mod bundles;
mod busy;
mod catching_up;
mod chaos;
mod cheats;
mod clocks;
mod crashes;
mod diagnosis;
mod epochs;
mod failover;
mod films;
mod first_slot;
mod found_out;
mod gaps;
mod gossip;
mod hard_fork;
mod hearsay;
mod hostile;
mod instant;
mod leaders;
mod leading;
mod liars;
mod liveness;
mod lost;
mod lost_towers;
mod moving_peers;
mod network;
mod outages;
mod partitions;
mod promises;
mod proofs;
mod readiness;
mod rejoining;
mod released_faults;
mod restart;
mod scenarios;
mod slow_cpu;
mod slow_leaders;
mod storms;
mod stress;
mod support;
mod timelines;
mod transfers;
mod trees;
mod verdicts;
mod whole;
mod windows;

use sundog_alloc as _;
