use super::*;
use crate::{
    Sender, Shredder,
    cluster_nodes::tests::{cluster, key},
};
use shares::Share;
use solana_keypair::Keypair;
use sundog_types::{
    Hash,
    shred::{Shred, signature_holds},
    sign::{Identity, Sign as _, Verifier},
};

fn leader() -> Identity {
    Identity::new(Keypair::new_from_array([1; 32]))
}

fn set(slot: u64, fill: u8) -> Vec<Shred<Parsed>> {
    let mut shredder = Shredder::new(Slot::new(slot), Slot::new(slot - 1), 7, Hash::default()).unwrap();
    let sets = shredder.shred(&[fill; 2_000], 0, true, &leader()).unwrap();
    sets[0]
        .data
        .iter()
        .map(|shred| parse(shred.payload().to_vec()))
        .collect()
}

fn parse(bytes: Vec<u8>) -> Shred<Parsed> {
    Shred::raw(bytes.into()).parse().unwrap()
}

/// A shred with a signature that the leader never made.
fn forge(shred: &Shred<Parsed>, number: u32) -> Shred<Parsed> {
    let mut bytes = shred.payload().to_vec();
    bytes[..4].copy_from_slice(&number.to_le_bytes());
    parse(bytes)
}

fn peer(number: u8) -> Share {
    Share::Staked(Pubkey::new_from_array([number; 32]))
}

fn offer(verifier: &mut ShredSigVerifier, shred: &Shred<Parsed>, share: Share) -> Result<Admission, Refusal> {
    let source = ArrivalPath::Turbine {
        layer: 0,
        from: Sender::Peer(Pubkey::default()),
    };
    let unverified = Unverified {
        set: SetId::of(shred.view()),
        id: shred.id(),
        shred: shred.clone(),
        source,
        share,
    };
    verifier.admit_leader(unverified, leader().identity())
}

#[test]
fn verified_roots_are_bounded_and_the_farthest_is_forgotten() {
    let mut verifier = ShredSigVerifier::new(8);
    verifier.verified_roots = BoundedMap::new(100, Evict::Highest);
    let signed = |slot| {
        set(slot, 1)
            .swap_remove(0)
            .verify(&leader().identity(), signature_holds)
            .unwrap()
    };
    let root = signed(5).verified_root();
    // These entries for other slots all hold the same root.
    for slot in 0..100 {
        verifier
            .verified_roots
            .insert(SetId::first_of(Slot::new(10 + slot)), vec![root]);
    }
    verifier.cache_root(root);
    assert_eq!(verifier.verified_roots.len(), 100);
    assert!(verifier.verified_roots.contains_key(&SetId::first_of(Slot::new(5))));
    verifier.cache_root(signed(1_000_000).verified_root());
    assert!(
        !verifier
            .verified_roots
            .contains_key(&SetId::first_of(Slot::new(1_000_000)))
    );
    verifier.set_root(Slot::new(110));
    assert!(verifier.verified_roots.is_empty());
}

#[test]
fn failed_check_drops_its_shreds_and_unknown_check_is_ignored() {
    let mut verifier = ShredSigVerifier::new(8);
    let shred = set(5, 1).swap_remove(0);
    let Ok(Admission::Started(id, item)) = offer(&mut verifier, &shred, peer(1)) else {
        panic!("the first shred of a set is checked");
    };
    assert!(item.check(&Verifier::without_memory()));
    assert!(offer(&mut verifier, &shred, peer(1)).is_err(), "it waits already");
    let refused = verifier
        .finish_leader(id, false)
        .into_iter()
        .map(|outcome| outcome.map(|_| ()));
    assert_eq!(refused.collect::<Vec<_>>(), [Err(ShredDrop::BadSignature.into())]);
    assert_eq!(
        (verifier.leader_queue.len(), verifier.finish_leader(id, true).len()),
        (0, 0)
    );
    assert!(matches!(
        offer(&mut verifier, &shred, peer(1)),
        Ok(Admission::Started(..))
    ));
}

#[test]
fn flood_of_forged_signatures_does_not_block_honest_sets() {
    let mut verifier = ShredSigVerifier::new(WAITING_MAX);
    let near = set(5, 1);
    let honest = set(9, 2);
    let Ok(Admission::Started(id, _)) = offer(&mut verifier, &honest[0], peer(1)) else {
        panic!("the first shred of a set starts a check")
    };
    let mut in_flight = 1;
    for number in 0..3_000 {
        for (sender, share) in [Share::Udp, Share::Unstaked, peer(66)].into_iter().enumerate() {
            let forged = forge(&near[number as usize % 32], number * 3 + sender as u32);
            in_flight += usize::from(offer(&mut verifier, &forged, share).is_ok());
        }
    }
    assert_eq!(verifier.leader_queue.in_flight(), in_flight);
    assert!(in_flight < CHECKS_MAX, "{in_flight}");
    for shred in &honest[1..] {
        assert!(
            matches!(offer(&mut verifier, shred, peer(1)), Ok(Admission::Joined)),
            "the shred joins its set's check"
        );
    }
    for slot in 100..110 {
        let found = offer(&mut verifier, &set(slot, 3)[0], peer(2));
        assert!(
            matches!(found, Ok(Admission::Started(..))),
            "other honest senders find room"
        );
    }
    assert_eq!(verifier.finish_leader(id, true).iter().flatten().count(), honest.len());
    assert!(verifier.held_bytes() < 4 << 20);
}

#[test]
fn altered_shred_with_a_cached_signature_is_dropped_without_a_check() {
    let mut verifier = ShredSigVerifier::new(8);
    let shreds = set(5, 1);
    let Ok(Admission::Started(id, _)) = offer(&mut verifier, &shreds[0], peer(1)) else {
        panic!("the first shred of a set starts a check")
    };
    verifier.finish_leader(id, true);
    assert!(matches!(
        offer(&mut verifier, &shreds[1], peer(1)),
        Ok(Admission::Verified(_))
    ));
    let mut bytes = shreds[2].payload().to_vec();
    bytes[200] ^= 1;
    let refused = offer(&mut verifier, &parse(bytes), peer(1)).map(|_| ());
    assert_eq!(refused, Err(ShredDrop::BadProof.into()));
    assert_eq!(verifier.leader_queue.len(), 0);
}

fn node(number: u8) -> Identity {
    Identity::new(Keypair::new_from_array([number; 32]))
}

fn last_set(slot: u64) -> Vec<Shred<Signed>> {
    let mut shredder = Shredder::new(Slot::new(slot), Slot::new(slot - 1), 7, Hash::default()).unwrap();
    shredder.shred(&[1], 0, true, &node(1)).unwrap().swap_remove(0).data
}

fn offer_resigned(verifier: &mut ShredSigVerifier, shred: Shred<Signed>, parent: Pubkey) -> Result<Admission, Refusal> {
    let source = ArrivalPath::Turbine {
        layer: 0,
        from: Sender::Peer(Pubkey::new_from_array([2; 32])),
    };
    let unverified = Unverified {
        set: SetId::of(shred.view()),
        id: shred.id(),
        shred,
        source,
        share: Share::Unstaked,
    };
    verifier.admit_retransmitter(unverified, parent)
}

#[test]
fn a_parents_signature_is_checked_once_for_a_set() {
    let mut verifier = ShredSigVerifier::new(8);
    let parent = node(2).identity();
    let shreds: Vec<_> = last_set(5).into_iter().map(|shred| shred.resign(&node(2))).collect();
    let Ok(Admission::Started(id, item)) = offer_resigned(&mut verifier, shreds[0].clone(), parent) else {
        panic!("an uncached signature starts a check")
    };
    assert!(id >= FIRST_RETRANSMITTER_CHECK && item.check(&Verifier::without_memory()));
    assert!(matches!(
        offer_resigned(&mut verifier, shreds[1].clone(), parent),
        Ok(Admission::Joined)
    ));
    assert_eq!(
        offer_resigned(&mut verifier, shreds[1].clone(), parent).map(|_| ()),
        Err(DropReason::Seen.into())
    );
    assert_eq!(verifier.finish_retransmitter(id, true).len(), 2);
    assert!(matches!(
        offer_resigned(&mut verifier, shreds[2].clone(), parent),
        Ok(Admission::Verified(_))
    ));
    let other = shreds[3].clone().resign(&node(3));
    assert!(
        matches!(offer_resigned(&mut verifier, other, parent), Ok(Admission::Started(..))),
        "another's signature is checked"
    );
    verifier.set_root(Slot::new(5));
    assert!(verifier.verified_retransmitters.is_empty());
}

#[test]
fn retransmitter_cache_and_queue_are_bounded() {
    let mut verifier = ShredSigVerifier::new(8);
    let parent = node(2).identity();
    verifier.verified_retransmitters = BoundedMap::new(2, Evict::Highest);
    for slot in 5..9 {
        let shred = last_set(slot).swap_remove(0).resign(&node(2));
        let Ok(Admission::Started(id, _)) = offer_resigned(&mut verifier, shred, parent) else {
            panic!("an uncached signature starts a check")
        };
        verifier.finish_retransmitter(id, true);
    }
    assert_eq!(
        verifier
            .verified_retransmitters
            .keys()
            .map(|key| key.0.slot.get())
            .collect::<Vec<_>>(),
        [5, 6]
    );

    verifier.retransmitter_queue = VerifyQueue::new(FIRST_RETRANSMITTER_CHECK, 9, 9);
    let shred = last_set(50).swap_remove(0);
    let asked =
        (10..30).filter(|number| offer_resigned(&mut verifier, shred.clone().resign(&node(*number)), parent).is_ok());
    assert_eq!(asked.count(), 3);
    assert_eq!(verifier.retransmitter_queue.len(), 3);
    assert!(verifier.held_bytes() <= RETRANSMITTER_BYTES_MAX);
}

#[test]
fn one_signature_check_covers_a_set_until_its_slot_is_purged() {
    let (mut cx, nodes, set) = cluster(2);
    let slot = Slot::new(33);
    let source = ArrivalPath::Repair { from: key(3) };
    let candidate = |index: usize| {
        let shred = Shred::raw(set.data[index].payload().clone()).parse().unwrap();
        Unverified {
            set: SetId::first_of(slot),
            id: shred.id(),
            shred,
            source,
            share: nodes.share(slot, source),
        }
    };

    let mut verifier = ShredSigVerifier::new(1_024);
    assert!(verifier.verify_leader(&mut cx, candidate(0), key(1)).is_none());
    assert!(verifier.verify_leader(&mut cx, candidate(1), key(1)).is_none());
    let [Effect::Verify { id, .. }] = cx.effects[..] else {
        panic!("{:?}", cx.effects)
    };

    let (signer, released) = verifier.finish(id, true);
    assert_eq!((signer, released.iter().flatten().count()), (Signer::Leader, 2));
    assert!(verifier.verify_leader(&mut cx, candidate(2), key(1)).is_some());

    verifier.purge_slot(slot);
    assert!(verifier.verify_leader(&mut cx, candidate(3), key(1)).is_none());
    verifier.check_invariants();
}
