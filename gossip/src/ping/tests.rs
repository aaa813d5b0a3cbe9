//! Tests of address verification and its limits.

use super::*;
use crate::Effect;
use crate::cluster_info::tests::{self as samples, address, config, contact_info, signer};
use solana_keypair::Keypair;
use std::net::IpAddr;
use sundog_types::{Pubkey, ping::PROOF_LASTS, sign::Identity};

const START: Now = Now {
    mono_us: 0,
    unix_ms: 1_760_000_000_000,
};

fn pings() -> Pings {
    let signer = Arc::new(Identity::new(Keypair::new_from_array([1; 32])));
    Pings::new(signer, [7; 32])
}

fn peer(number: u32) -> NodeAddress {
    let identity = Identity::new(Keypair::new_from_array([2; 32])).identity();
    (identity, SocketAddr::new(IpAddr::from(number.to_be_bytes()), 8_000))
}

fn answer(ping: &Ping) -> Pong {
    Pong::answer(&ping.token, &Identity::new(Keypair::new_from_array([2; 32])))
}

#[test]
fn a_pong_verifies_only_its_source_address() {
    let mut pings = pings();
    let ping = pings.ping_if_due(START, peer(9)).expect("the first ping is due");
    assert!(pings.pong(START, peer(8).1, &answer(&ping), false).is_err());
    assert!(pings.pong(START, peer(9).1, &answer(&ping), false).is_ok());
    assert!(
        pings.pong(START, peer(9).1, &answer(&ping), false).is_err(),
        "a ping is answered once"
    );
    assert!(pings.is_verified(START, &peer(9)));
    assert!(!pings.is_verified(START, &peer(8)));
    assert!(!pings.is_verified(START.after(PROOF_LASTS), &peer(9)));
}

#[test]
fn pings_to_a_silent_address_back_off() {
    let mut pings = pings();
    let mut pings_sent = 0;
    for tick in 0..600 {
        let now = START.after(Duration::from_millis(tick * 100));
        pings_sent += u32::from(pings.ping_if_due(now, peer(9)).is_some());
    }
    assert_eq!(pings_sent, 24, "at 0, 0.2, 0.6, 1.2 and so on up to 55.2 s");
}

#[test]
fn a_pong_is_valid_for_the_previous_secret_but_not_for_older_ones() {
    for (later, good) in [(59, true), (61, true), (119, true)] {
        let mut pings = pings();
        let ping = pings.ping_if_due(START, peer(9)).expect("the first ping is due");
        let now = START.after(Duration::from_secs(later));
        assert_eq!(
            pings.pong(now, peer(9).1, &answer(&ping), false).is_ok(),
            good,
            "{later} s"
        );
    }
    let mut pings = pings();
    let ping = pings.ping_if_due(START, peer(9)).expect("the first ping is due");
    pings.ping_if_due(START.after(Duration::from_secs(61)), peer(1));
    pings.ping_if_due(START.after(Duration::from_secs(122)), peer(2));
    assert!(
        pings
            .pong(START.after(Duration::from_secs(123)), peer(9).1, &answer(&ping), false)
            .is_err()
    );
}

#[test]
fn a_full_cache_evicts_the_oldest_ping() {
    let mut pings = pings();
    pings.proofs = AddressProofs::new([7; 32], BACKOFF, 100);
    let first = pings.ping_if_due(START, peer(0)).expect("the first ping is due");
    for number in 1..=100 {
        pings.ping_if_due(START, peer(number));
    }
    assert_eq!(pings.proofs.pinged_len(), 100);
    assert!(pings.pong(START, peer(0).1, &answer(&first), false).is_err());
}

fn at(host: u32, port: u16) -> SocketAddr {
    SocketAddr::from((std::net::Ipv4Addr::from_bits(0x0a00_0000 + host), port))
}

fn node(number: u32) -> Pubkey {
    let mut bytes = [0; 32];
    bytes[..4].copy_from_slice(&number.to_le_bytes());
    Pubkey::new_from_array(bytes)
}

#[test]
fn pings_to_an_advertised_address_are_limited_across_identities() {
    let mut pings = pings();
    let mut pings_sent = |seconds: u64, address| {
        let now = START.after(Duration::from_secs(seconds));
        (0..1_000)
            .filter(|number| pings.ping_advertised(now, (node(*number), address), false).is_some())
            .count()
    };
    assert_eq!(pings_sent(0, at(1, 1)), 8);
    assert_eq!(pings_sent(60, at(1, 1)), 8);
    let ports: usize = (0..1_000).map(|port| pings_sent(120, at(2, port))).sum();
    assert_eq!(ports, 64, "all ports of a host share its limit");
    assert_eq!(pings_sent(180, at(3, 1)), 8, "and other hosts do not");
}

#[test]
fn staked_nodes_and_callers_skip_the_limit_on_advertised_addresses() {
    let mut pings = pings();
    for number in 0..1_000 {
        pings.ping_advertised(START, (node(number), at(1, 1)), false);
    }
    assert!(pings.ping_advertised(START, (node(5_000), at(1, 1)), false).is_none());
    assert!(
        pings.ping_advertised(START, (node(5_001), at(1, 1)), true).is_some(),
        "it has stake"
    );
    assert!(
        pings.ping_if_due(START, (node(5_002), at(1, 1))).is_some(),
        "it contacted us itself"
    );
}

/// Verifies node `number` at this address, if the limits allow it.
fn verify(pings: &mut Pings, number: u32, address: SocketAddr, staked: bool) -> Result<(), DropReason> {
    let mut secret = [7; 32];
    secret[..4].copy_from_slice(&number.to_le_bytes());
    let signer = Identity::new(Keypair::new_from_array(secret));
    let ping = pings
        .ping_if_due(START, (signer.identity(), address))
        .expect("the first ping is due");
    pings.pong(START, address, &Pong::answer(&ping.token, &signer), staked)
}

#[test]
fn verified_unstaked_nodes_are_limited_per_host() {
    let mut pings = pings();
    for number in 0..NODES_PER_HOST_MAX {
        assert_eq!(verify(&mut pings, number, at(1, 1), false), Ok(()));
    }
    assert_eq!(verify(&mut pings, 5_000, at(1, 2), false), Err(DropReason::HostFull));
    assert_eq!(verify(&mut pings, 5_001, at(1, 2), true), Ok(()));
    assert_eq!(verify(&mut pings, 5_002, at(2, 2), false), Ok(()));
    let later = START.after(PROOF_LASTS + Duration::from_secs(1));
    pings.proofs.forget_old(later);
    assert_eq!((pings.proofs.len(), pings.proofs.on_host(&Host::of(&at(1, 1)))), (0, 0));
    assert!(!pings.is_verified_address(&at(1, 1)));
}

#[test]
fn a_contact_info_waits_for_a_pong_from_its_own_address() {
    let (mut cx, cluster) = samples::node(1);
    let mut pings = Pings::new(signer(1), [0; 32]).with_config(&config(1));
    let value = contact_info(2);
    let relayer = pings.sender(&cx, &address(3));
    assert_eq!(
        pings.verify_gossip_addr(&mut cx, &value, relayer, cluster.table()),
        Err(DropReason::Unproven)
    );

    let [Effect::Send { to, bytes }] = &cx.effects[..] else {
        panic!("{:?}", cx.effects)
    };
    let Ok(Protocol::PingMessage(ping)) = Protocol::decode(bytes) else {
        panic!("not a ping")
    };
    assert_eq!(*to, address(2));

    let pong = Pong::answer(&ping.token, &*signer(2));
    assert_eq!(
        pings.pong(cx.now, address(3), &pong, false),
        Err(DropReason::Unexpected)
    );
    assert_eq!(pings.pong(cx.now, address(2), &pong, false), Ok(()));
    assert_eq!(pings.take_waiting(&(pong.from, address(2))), Some(value.clone()));
    assert_eq!(
        pings.verify_gossip_addr(&mut cx, &value, relayer, cluster.table()),
        Ok(())
    );
}
