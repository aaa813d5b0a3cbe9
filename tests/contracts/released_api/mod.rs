//! Rust programs that were written against earlier releases still compile and work.

#![allow(deprecated)]

mod adapters;
pub mod restored;
mod validator;

use std::any::TypeId;

fn same<Released: 'static, Current: 'static>() -> bool {
    TypeId::of::<Released>() == TypeId::of::<Current>()
}

#[test]
fn released_paths_name_the_moved_types() {
    assert!(same::<sundog_os::clock::Clock, sundog_platform::clock::Clock>());
    assert!(same::<sundog_os::net::client::Client, sundog_net::client::Client>());
    assert!(same::<sundog_os::disk::store::FjallStore, sundog_storage::store::FjallStore>());
    assert!(same::<sundog_os::disk::snapshots::Served, sundog_net::served::Served>());
    assert!(same::<sundog_os::disk::snapshots::Name, sundog_storage::snapshots::Name>());
    assert!(same::<sundog_shell::disk::known_peers::KnownPeers, sundog_storage::known_peers::KnownPeers>());
    assert!(same::<sundog_shell::disk::known_peers::Keeper, sundog_shell::run::peer_keeper::Keeper>());
    assert!(same::<sundog_shell::disk::storage::Order, sundog_shell::run::storage_thread::Order>());
    assert!(same::<sundog_shell::net::udp::Arrival, sundog_net::udp::Arrival>());
    assert!(same::<sundog_types::sign::Verifier, sundog_crypto::sign::Verifier>());
    assert!(same::<sundog_types::kernel::Cpu, sundog_crypto::kernel::Cpu>());
    assert!(same::<sundog_rpc::chain::Health, sundog_types::health::Health>());
    assert!(same::<sundog_rpc::votes::TowerFacts, sundog_types::consensus_report::TowerFacts>());
    assert!(same::<sundog_rpc::subscriptions::FrozenBlock, sundog_ledger::FrozenBlock>());
    assert!(same::<sundog_validator::node::Socket, sundog_types::peer::Socket>());
}

#[test]
fn sockets_are_still_bound_from_settings() {
    let settings = sundog_shell::config::Settings::default();
    let sockets = sundog_shell::net::sockets::Sockets::bind(&settings, [127, 0, 0, 1].into()).expect("free ports");
    assert_ne!(sockets.bound().expect("bound").gossip.port(), 0);
}
