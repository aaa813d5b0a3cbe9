//! The registry's rules, with leases in place of connections and with time as an argument.

use super::admission::{CONNECT_TIMEOUT, IDLE_AFTER};
use super::*;
use futures_util::FutureExt as _;
use sundog_types::peer::{Addresses, Version};

const START: Now = Now { mono_us: 0, unix_ms: 0 };

fn id(number: u16) -> Pubkey {
    let mut bytes = [0; 32];
    bytes[..2].copy_from_slice(&number.to_be_bytes());
    Pubkey::from(bytes)
}

fn address(number: u16) -> SocketAddr {
    SocketAddr::from(([127, 0, 0, 1], number))
}

/// A Sundog node whose stake is its number.
fn peer(number: u16) -> Peer {
    let at = Some(address(number));
    Peer {
        identity: id(number),
        addresses: Addresses {
            gossip: at,
            tvu_quic: at,
            tpu: at,
            ..Addresses::default()
        },
        stake: number.into(),
        last_seen: START,
        shred_version: 1,
        version: Version {
            client: CLIENT_ID,
            ..Version::default()
        },
        outset_us: 0,
        lowest_slot: Slot::ZERO,
    }
}

/// The registry of node 0, which knows nodes 1 to 5. Node 1 is its entrypoint.
fn registry(max_peers: Option<usize>) -> PeerRegistry {
    let registry = PeerRegistry::new(Clock::start(), max_peers, vec![address(1)]);
    let peers: Vec<Peer> = (0..=5).map(peer).collect();
    registry.set_peers(&peers, &id(0));
    registry
}

fn list(registry: &PeerRegistry, now: Now) -> PeerList {
    registry.list(now, &|slot| slot)
}

/// The peers that the dialer may connect to, after the registry has chosen.
fn chosen(registry: &PeerRegistry, now: Now) -> Vec<u16> {
    registry.choose_peers(now);
    (1..=5).filter(|number| registry.may_dial(&id(*number))).collect()
}

fn is_revoked(lease: Lease) -> bool {
    lease.revoked().now_or_never().is_some()
}

#[test]
fn a_gossip_update_keeps_the_live_facts_of_remaining_peers() {
    let registry = registry(None);
    let lease = registry.admit(START, &id(2));
    registry.set_latest_slot(&id(2), Slot::new(7));
    registry.mark_heard(START.after(Duration::from_secs(4)), &id(2));
    registry.set_peers(&[peer(0), peer(2), peer(3)], &id(0));

    let listed = list(&registry, START.after(Duration::from_secs(5)));
    let facts = listed
        .peers
        .iter()
        .map(|peer| (peer.latest_slot, peer.last_heard_ms_ago, peer.connected));
    assert_eq!(
        facts.collect::<Vec<_>>(),
        [(Some(7), Some(1_000), true), (None, Some(5_000), false)]
    );
    assert_eq!((listed.count, listed.connected_count), (2, 1));

    drop(lease);
    assert_eq!(list(&registry, START).connected_count, 0);
}

#[test]
fn a_full_registry_leaves_out_the_least_stake() {
    let registry = registry(None);
    let peers: Vec<Peer> = (0..=PEERS_MAX as u16 + 2).map(peer).collect();
    registry.set_peers(&peers, &id(0));
    assert_eq!(registry.peers.len(), PEERS_MAX);
    assert_eq!(
        [2, 3].map(|number| registry.peers.contains_key(&id(number))),
        [false, true]
    );
}

#[test]
fn without_a_limit_every_peer_is_reached_over_quic() {
    let registry = registry(None);
    assert_eq!(chosen(&registry, START), [1, 2, 3, 4, 5]);
    assert!(registry.try_send(&id(9)) && registry.udp_tpu_of(&id(2)).is_none());

    let quic = crate::quic::QuicLimits::DEFAULT;
    assert!(quic.connections_max + quic.links_max < CONNECTED_MAX);
}

#[test]
fn dialing_prefers_entrypoints_and_stake_and_skips_failed_peers() {
    let registry = registry(Some(2));
    assert_eq!(chosen(&registry, START), [1, 5]);

    // Node 5 refuses us after the handshake, and node 1 never responds.
    drop(registry.admit(START, &id(5)));
    assert_eq!(chosen(&registry, START), [1, 4]);
    let _connected = registry.admit(START, &id(4));
    assert_eq!(chosen(&registry, START.after(CONNECT_TIMEOUT)), [3, 4]);
    assert_eq!(chosen(&registry, START.after(CONNECT_TIMEOUT + COOLDOWN)), [1, 4]);
}

#[test]
fn only_a_higher_ranked_peer_evicts_the_lowest_one_at_the_peer_limit() {
    let registry = registry(Some(2));
    let [low, low_again, high] = [3, 3, 5].map(|number| registry.admit(START, &id(number)).expect("there is room"));
    let [tpu, client] = [3, 9].map(|number| registry.tpu_lease(&id(number)));
    assert!(registry.admit(START, &id(2)).is_none(), "it has less stake");
    assert!((6..1_000).all(|unknown| registry.admit(START, &id(unknown)).is_none()));

    let _entrypoint = registry.admit(START, &id(1)).expect("it outranks any stake");
    assert_eq!(list(&registry, START).connected_count, 2);
    assert_eq!(
        [low, low_again, tpu, high, client].map(is_revoked),
        [true, true, true, false, false]
    );
}

#[test]
fn an_idle_peer_is_replaced_whatever_its_stake_and_cannot_return_at_once() {
    let registry = registry(Some(3));
    let _leases = [1, 4, 5].map(|number| registry.admit(START, &id(number)));
    registry.mark_heard(START, &id(1));
    assert!(registry.try_send(&id(4)));
    assert_eq!(chosen(&registry, START.after(IDLE_AFTER / 2)), [1, 4, 5]);

    let later = START.after(IDLE_AFTER);
    assert_eq!(chosen(&registry, later), [1, 3, 4]);
    assert!(registry.admit(later, &id(5)).is_none());
}

#[test]
fn unconnected_peers_are_reached_over_udp_if_they_listen_there() {
    let registry = registry(Some(1));
    registry.set_peers(
        &[
            peer(1),
            peer(2),
            Peer {
                version: Version::default(),
                ..peer(3)
            },
        ],
        &id(0),
    );
    let _lease = registry.admit(START, &id(1));
    assert_eq!(
        [1, 2, 3].map(|number| registry.udp_tpu_of(&id(number))),
        [None, Some(address(2)), None]
    );
    assert_eq!([1, 2].map(|number| registry.try_send(&id(number))), [true, false]);
}

#[test]
fn a_limit_of_zero_connects_to_nobody() {
    let registry = registry(Some(0));
    assert!(chosen(&registry, START).is_empty() && registry.admit(START, &id(1)).is_none());
}
