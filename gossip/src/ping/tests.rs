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

fn place(number: u32) -> Place {
    let identity = Identity::new(Keypair::new_from_array([2; 32])).identity();
    (identity, SocketAddr::new(IpAddr::from(number.to_be_bytes()), 8_000))
}

fn answer(ping: &Ping) -> Pong {
    Pong::answer(&ping.token, &Identity::new(Keypair::new_from_array([2; 32])))
}

#[test]
fn a_pong_proves_the_address_it_comes_from_and_no_other() {
    let mut pings = pings();
    let ping = pings.ping_if_due(START, place(9)).expect("first meeting");
    assert!(pings.pong(START, place(8).1, &answer(&ping), false).is_err());
    assert!(pings.pong(START, place(9).1, &answer(&ping), false).is_ok());
    assert!(
        pings.pong(START, place(9).1, &answer(&ping), false).is_err(),
        "a ping is answered once"
    );
    assert!(pings.is_verified(START, &place(9)));
    assert!(!pings.is_verified(START, &place(8)));
    assert!(!pings.is_verified(START.after(PROOF_LASTS), &place(9)));
}

#[test]
fn a_silent_address_is_asked_ever_more_seldom() {
    let mut pings = pings();
    let mut asked = 0;
    for tick in 0..600 {
        let now = START.after(Duration::from_millis(tick * 100));
        asked += u32::from(pings.ping_if_due(now, place(9)).is_some());
    }
    assert_eq!(asked, 24, "at 0, 0.2, 0.6, 1.2 and so on up to 55.2 s");
}

#[test]
fn a_pong_is_good_for_the_secret_before_and_not_for_older_ones() {
    for (later, good) in [(59, true), (61, true), (119, true)] {
        let mut pings = pings();
        let ping = pings.ping_if_due(START, place(9)).expect("first meeting");
        let now = START.after(Duration::from_secs(later));
        assert_eq!(
            pings.pong(now, place(9).1, &answer(&ping), false).is_ok(),
            good,
            "{later} s"
        );
    }
    let mut pings = pings();
    let ping = pings.ping_if_due(START, place(9)).expect("first meeting");
    pings.ping_if_due(START.after(Duration::from_secs(61)), place(1));
    pings.ping_if_due(START.after(Duration::from_secs(122)), place(2));
    assert!(
        pings
            .pong(START.after(Duration::from_secs(123)), place(9).1, &answer(&ping), false)
            .is_err()
    );
}

#[test]
fn a_full_cache_forgets_the_oldest_question() {
    let mut pings = pings();
    pings.proofs = AddressProofs::new([7; 32], BACKOFF, 100);
    let first = pings.ping_if_due(START, place(0)).expect("first meeting");
    for number in 1..=100 {
        pings.ping_if_due(START, place(number));
    }
    assert_eq!(pings.proofs.pinged_len(), 100);
    assert!(pings.pong(START, place(0).1, &answer(&first), false).is_err());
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
fn an_address_that_others_name_is_pinged_a_few_times_in_whatever_names() {
    let mut pings = pings();
    let mut heard = |seconds: u64, address| {
        let now = START.after(Duration::from_secs(seconds));
        (0..1_000)
            .filter(|number| pings.ping_if_named(now, (node(*number), address), false).is_some())
            .count()
    };
    assert_eq!(heard(0, at(1, 1)), 8);
    assert_eq!(heard(60, at(1, 1)), 8);
    let ports: usize = (0..1_000).map(|port| heard(120, at(2, port))).sum();
    assert_eq!(ports, 64, "all ports of a host share its limit");
    assert_eq!(heard(180, at(3, 1)), 8, "and other hosts do not");
}

#[test]
fn naming_an_address_in_other_names_keeps_nobody_away() {
    let mut pings = pings();
    for number in 0..1_000 {
        pings.ping_if_named(START, (node(number), at(1, 1)), false);
    }
    assert!(pings.ping_if_named(START, (node(5_000), at(1, 1)), false).is_none());
    assert!(
        pings.ping_if_named(START, (node(5_001), at(1, 1)), true).is_some(),
        "it has stake"
    );
    assert!(
        pings.ping_if_due(START, (node(5_002), at(1, 1))).is_some(),
        "it called by itself"
    );
}

/// Proves a place, if the limits allow it.
fn prove(pings: &mut Pings, number: u32, address: SocketAddr, staked: bool) -> Result<(), DropReason> {
    let signer = Identity::new(Keypair::new_from_array({
        let mut secret = [7; 32];
        secret[..4].copy_from_slice(&number.to_le_bytes());
        secret
    }));
    let ping = pings
        .ping_if_due(START, (signer.identity(), address))
        .expect("first meeting");
    pings.pong(START, address, &Pong::answer(&ping.token, &signer), staked)
}

#[test]
fn one_host_proves_so_many_nodes_without_stake_and_no_more() {
    let mut pings = pings();
    for number in 0..NODES_PER_HOST_MAX {
        assert_eq!(prove(&mut pings, number, at(1, 1), false), Ok(()));
    }
    assert_eq!(prove(&mut pings, 5_000, at(1, 2), false), Err(DropReason::HostFull));
    assert_eq!(prove(&mut pings, 5_001, at(1, 2), true), Ok(()));
    assert_eq!(prove(&mut pings, 5_002, at(2, 2), false), Ok(()));
    let later = START.after(PROOF_LASTS + Duration::from_secs(1));
    pings.proofs.forget_old(later);
    assert_eq!((pings.proofs.len(), pings.proofs.on_host(&Host::of(&at(1, 1)))), (0, 0));
    assert!(!pings.has_proven(&at(1, 1)));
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
