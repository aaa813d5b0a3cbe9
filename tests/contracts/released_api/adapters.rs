//! Restored protocol items that run on top of their successors, and calls that resolve in a new way.

use solana_keypair::Keypair;
use std::net::SocketAddr;
use sundog_gossip::{
    CrdsData, CrdsValue,
    check::{SanitiseError, sanitise_data},
    known::{Known, MessageSignatures, stamp},
    wire::{
        Protocol,
        codec::{Reader, Wire as _, Writer},
        contact::ContactInfo,
        kinds::SnapshotHashes,
    },
};
use sundog_tower::{
    Abstain, Reset, RootBlock, RootFork, Start,
    commitment::{Commitment, Counted},
    forks::Forks,
    propagation::{MAX_OWN_BLOCKS, Propagation},
    standing::Standing,
};
use sundog_turbine::{
    Shredder,
    ping::{PROVEN_MAX, PingCache},
    repair::wire,
    repair_wire::{Ask, Packet, Ping, Pong, Request, RequestFault, pong_hash},
};
use sundog_types::{
    HardForks, Hash, Now, Pubkey, ShredIndex, Slot,
    peer::Addresses,
    shred::{Kind, Shred, Variant, View, shred_version},
    sign::{Identity, Sign as _, Verifier},
    transaction::{TransactionError, decode_compact_u16},
};

fn signer() -> Identity {
    Identity::new(Keypair::new_from_array([1; 32]))
}

fn address(port: u16) -> SocketAddr {
    ([127, 0, 0, 1], port).into()
}

#[test]
fn the_old_reader_and_writer_carry_a_value_and_refuse_every_truncation() {
    let mut contact = ContactInfo::new(signer().identity(), 1, 7, &Addresses::default());
    contact.wallclock = 9;
    contact.set_sockets(&Addresses { gossip: Some(address(8000)), ..Addresses::default() });
    assert_eq!(contact.gossip(), Some(address(8000)));
    let value = CrdsValue::sign(CrdsData::ContactInfo(Box::new(contact)), &signer());
    assert!(value.verify(&Verifier::default()));
    assert_eq!((value.wallclock(), value.label().origin), (9, value.origin()));
    assert_eq!(value.data().encode(), value.signed_bytes());

    let mut writer = Writer::new();
    writer.count(1);
    value.write(&mut writer);
    let bytes = writer.into_bytes();
    let read = |bytes: &[u8]| Reader::new(bytes).vec(|reader| CrdsValue::read(reader));
    assert_eq!(read(&bytes).expect("it decodes")[0].bytes(), value.bytes());
    assert!((0..bytes.len()).all(|length| read(&bytes[..length]).is_err()));
}

#[test]
fn sanitizing_tells_a_contradiction_from_a_number_out_of_bounds() {
    let hash = Hash::default();
    let check = |slot| {
        let hashes =
            SnapshotHashes { from: Pubkey::default(), full: (5, hash), incremental: vec![(slot, hash)], wallclock: 0 };
        sanitise_data(&CrdsData::SnapshotHashes(hashes))
    };
    assert_eq!([6, 5, u64::MAX].map(check), [Ok(()), Err(SanitiseError::Invalid), Err(SanitiseError::OutOfBounds)]);
}

#[test]
fn a_stamp_passes_only_where_stamps_are_asked_for() {
    let (from, token) = (signer().identity(), [2; 32]);
    let packet = Protocol::PingMessage(Ping { from, token, signature: stamp(&from, &token) }).encode();
    assert!(Known::new(4, MessageSignatures::Stamps).check(&packet).is_ok());
    assert!(Known::new(4, MessageSignatures::Real).check(&packet).is_err());
    assert!(sundog_gossip::check_with(&packet, &Verifier::default()).is_err());
}

#[test]
fn repair_packets_have_the_same_bytes_and_checks_under_their_old_names() {
    let (ping, ask) = (Ping::new([2; 32], &signer()), Ask::AncestorHashes { slot: Slot::new(3) });
    assert_eq!(ping.encode_ancestor_response(), wire::encode_ping(&ping, ask));
    assert_eq!(Ping::decode_response(&ping.encode_response()), Some(ping));
    assert_eq!(Ping::decode_response(&ping.encode_ancestor_response()), None);
    let pong = Pong::new(&ping, &signer());
    assert!(ping.verify() && pong.verify());
    assert_eq!(pong.encode(), wire::encode_pong(&pong));

    let recipient = Pubkey::new_from_array([4; 32]);
    let bytes = Request { sender: ping.from, recipient, timestamp_ms: 0, nonce: 1, ask }.sign(&signer());
    let packet = Packet::decode(&bytes).expect("a request");
    assert_eq!(packet.check(&bytes, &recipient, 0), Ok(()));
    assert_eq!(packet.check(&bytes, &Pubkey::default(), 0), Err(RequestFault::OtherRecipient));
    assert_eq!(packet.check(&bytes[..2], &recipient, 0), Err(RequestFault::BadSignature));
}

#[test]
fn the_ping_cache_pings_once_and_evicts_its_oldest_address() {
    let (mut cache, now, peer) = (PingCache::new([3; 32]), Now::default(), Pubkey::default());
    let token = cache.standing(now, peer, address(0)).ping.expect("a ping is due");
    assert_eq!(cache.standing(now, peer, address(0)).ping, None);
    assert_eq!([0, 1].map(|port| cache.expects(now, peer, address(port), &pong_hash(&token))), [true, false]);

    for port in 0..=PROVEN_MAX as u16 {
        cache.prove(now, peer, address(port));
    }
    assert_eq!([0, 1].map(|port| cache.proven(now, peer, address(port))), [false, true]);
}

#[test]
fn shreds_are_read_with_the_old_accessors() {
    const VARIANT: u8 = Variant::standard(Kind::Data, false).byte();
    let mut shredder = Shredder::new(Slot::new(9), Slot::new(8), 7, Hash::default()).expect("a child of its parent");
    let sets = shredder.shred(&[5; 100], 0, false, &signer()).expect("the slot has room");
    assert_eq!(shredder.next_index(), ShredIndex::new(32));

    let shred = Shred::raw(sets[0].data[0].payload().clone()).parse().expect("a shred");
    let view = View::read(shred.payload()).expect("a shred");
    assert_eq!((shred.slot(), view.parent(), view.chained_root()), (Slot::new(9), Some(Slot::new(8)), Hash::default()));
    assert_eq!([VARIANT, shred.variant().byte()], [0x96; 2]);
    assert!(!shred.differs_from(&sets[0].data[0]));
    assert!((0..=u8::MAX).all(|byte| Variant::of_byte(byte).is_none_or(|variant| variant.byte() == byte)));
}

#[test]
fn shred_versions_and_compact_lengths_keep_their_values() {
    let (genesis, forks) = (Hash::new_from_array([6; 32]), HardForks::new(&[4, 9, 9].map(Slot::new)));
    assert_eq!(shred_version(&genesis, &[(9, 2), (4, 1)]), forks.shred_version(&genesis));
    assert_eq!(decode_compact_u16(&[0x80, 1, 7]), Ok((128, 2)));
    assert_eq!(decode_compact_u16(&[0x80]), Err(TransactionError::Cut));
    assert_eq!(decode_compact_u16(&[0x80, 0]), Err(TransactionError::Count));
}

#[test]
fn the_parts_of_tower_work_on_their_own() {
    let (slot, hash) = (Slot::new(2), Hash::default());
    assert_eq!(RootFork::from(RootBlock { slot, hash }), RootFork::from((slot, hash)));
    assert_eq!(Commitment::new(slot).count(Pubkey::default(), slot, hash), Counted::Unstaked);
    assert_eq!(Reset::ALL.map(|reset| Reset::NAMES[reset.index()]), Reset::ALL.map(Reset::name));

    let mut forks = Forks::new(Slot::ZERO, ());
    forks.insert(Slot::new(1), Slot::ZERO, ());
    forks.insert(slot, Slot::ZERO, ());
    forks.set_root(slot);
    assert_eq!((forks.root(), forks.len()), (slot, 1));

    let mut standing = Standing::new(Start { listen: true, ..Start::default() }, None);
    assert_eq!(standing.allows(slot), Err(Abstain::Listening));
    standing.caught_up();
    assert_eq!(standing.allows(slot), Ok(()));

    let mut propagation = Propagation::default();
    (0..=MAX_OWN_BLOCKS as u64).for_each(|slot| propagation.watch(Slot::new(slot), None));
    assert_eq!([Slot::ZERO, slot].map(|slot| propagation.is_waiting(slot)), [false, true]);
}
