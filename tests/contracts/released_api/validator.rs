//! Restored items of `sundog-validator`, and renamed types.

use super::same;
use std::time::Instant;
use sundog_validator::{
    config::{Settings, limits},
    io::{
        self,
        bucket::{AddressBuckets, Rate, UdpLimits},
    },
};

#[test]
fn an_old_name_is_the_type_that_current_functions_take() {
    assert!(same::<sundog_ledger::TransactionRecord, sundog_types::executed::ExecutedTransaction>());
    assert!(same::<sundog_ledger::LoadedAddresses, solana_message::v0::LoadedAddresses>());
    assert!(same::<sundog_tower::fork_choice::Standing, sundog_tower::fork_choice::BlockStatus>());
    assert!(same::<io::traffic::Way, sundog_net::traffic::TrafficKind>());
    assert!(same::<io::shreds::Way, sundog_shell::run::shreds::ArrivedBy>());
    assert!(same::<io::standing::Standing, sundog_net::inbox::PeerStake>());
    assert!(same::<io::udp::Outgoing, sundog_net::udp::Outgoing<sundog_shell::run::shell::Shell>>());
}

#[test]
fn traffic_labels_are_constants() {
    assert_eq!(const { io::traffic::Way::VoteUdpIn.labels() }, ["tpu_vote", "udp", "in"]);
}

#[test]
fn the_default_limits_set_only_gossip_and_a_zero_is_named() {
    let defaults = limits::defaults();
    assert_eq!(defaults.gossip_pulls_per_peer, Settings::defaults().gossip_pulls_per_peer);
    assert_eq!((defaults.rpc_port, limits::zero(&defaults)), (None, None));
    assert_eq!(limits::zero(&Settings { gossip_pulls_per_peer: Some(0), ..defaults }), Some("gossip-pulls-per-peer"));
}

#[test]
fn addresses_beyond_the_capacity_share_one_bucket() {
    let (rate, now) = (Rate { per_second: 1, burst: 1 }, Instant::now());
    let mut buckets = AddressBuckets::new(UdpLimits { of_address: rate, of_strangers: rate, addresses_max: 1 });
    let admitted = [1, 1, 2, 3].map(|port| buckets.admit(now, ([127, 0, 0, 1], port).into()));
    assert_eq!(admitted, [true, false, true, false]);
}
