//! Bundles in one node's Gulf Stream, and their wire form.

use super::auction::{AUCTION_DURATION, REMEMBERED_MAX, WAITING_MAX};
use super::offers::{LIFETIME, RESEND_EVERY};
use super::wire::OfferId;
use super::*;
use crate::samples::{self, Sample};
use crate::{Gulfstream, GulfstreamConfig, Input, Source, samples::check, signature_of};
use bytes::Bytes;
use proptest::{collection::vec, prelude::*};
use std::time::Duration;
use sundog_types::Machine as _;
use sundog_types::peer::{Addresses, Version};

const ME: Pubkey = Pubkey::new_from_array([1; 32]);
const SUNDOG: Pubkey = Pubkey::new_from_array([2; 32]);
const AGAVE: Pubkey = Pubkey::new_from_array([3; 32]);

/// A node that verifies synchronously. Its methods return the messages that it sends.
struct TestNode {
    machine: Gulfstream,
    now: Now,
}

impl TestNode {
    /// These leaders have four slots each, from slot 0.
    fn new(leaders: &[Pubkey]) -> Self {
        let now = Now::default();
        let mut node = Self {
            machine: Gulfstream::new(GulfstreamConfig::default(), ME, [0; 32]),
            now,
        };
        let addresses = Addresses {
            tpu_quic: Some(([127, 0, 0, 1], 9).into()),
            ..Addresses::default()
        };
        let peers = [(SUNDOG, CLIENT_ID), (AGAVE, 3)].map(|(identity, client)| {
            let version = Version {
                client,
                ..Version::default()
            };
            Peer {
                identity,
                addresses,
                version,
                stake: 1,
                last_seen: now,
                shred_version: 1,
                outset_us: 0,
                lowest_slot: Slot::ZERO,
            }
        });
        node.handle(Input::Peers(Arc::new(peers.to_vec())));
        let slot_leaders = leaders.iter().flat_map(|leader| [*leader; 4]);
        let schedule = (0..).map(Slot::new).zip(slot_leaders).collect();
        node.handle(Input::Leaders(Arc::new(schedule)));
        node
    }

    /// Handles an input, or a timeout if there is none.
    fn handle(&mut self, input: impl Into<Option<Input>>) -> Vec<(Pubkey, Message)> {
        let mut effects = Vec::new();
        match input.into() {
            Some(input) => self.machine.handle(self.now, input, &mut effects),
            None => self.machine.handle_timeout(self.now, &mut effects),
        }
        self.machine.check_invariants();

        let mut sent = Vec::new();
        for effect in effects {
            match effect {
                Effect::SendBundleMessage { to, message, .. } => sent.push((to, message)),
                Effect::CheckBundle { id, packets } => {
                    let results = packets.iter().map(|packet| check(packet)).collect();
                    sent.extend(self.handle(Input::BundleChecked { id, results }));
                }
                Effect::Forward { .. } => panic!("a transaction travels alone"),
                Effect::Check { id, packets } => {
                    let results = packets.iter().map(|packet| check(packet)).collect();
                    sent.extend(self.handle(Input::Checked { id, results }));
                }
            }
        }
        sent
    }

    fn wait(&mut self, time: Duration) -> Vec<(Pubkey, Message)> {
        self.now = self.now.after(time);
        self.handle(None)
    }

    fn tip(&mut self, slot: u64) -> Vec<(Pubkey, Message)> {
        self.handle(Input::Tip {
            slot: Slot::new(slot),
            block_height: slot,
        })
    }

    fn submit(&mut self, last_valid_block_height: Option<u64>) -> Vec<(Pubkey, Message)> {
        self.handle(Input::SubmitBundle(Submission {
            last_valid_block_height,
            ..submission(bundle().packets)
        }))
    }

    fn receive(&mut self, from: Pubkey, message: &Message) -> Vec<(Pubkey, Message)> {
        self.handle(Input::BundleMessages {
            source: Source::Forwarded(from),
            messages: vec![message.encode()],
        })
    }

    fn status(&self) -> Status {
        self.machine.bundles.statuses()[&7].clone()
    }

    fn take(&mut self, slot: u64) -> Option<Candidate> {
        self.machine.bundles.auction.take(Slot::new(slot))
    }
}

fn id(ticket: u64, last_slot: u64) -> OfferId {
    OfferId {
        ticket,
        last_slot: Slot::new(last_slot),
    }
}

fn bundle() -> Bundle {
    let packets = [1, 2].map(|lamports| {
        samples::transfer(Sample {
            lamports,
            ..Sample::default()
        })
    });
    Bundle {
        tip_lamports: 1_000,
        packets: packets.to_vec(),
    }
}

fn submission(packets: Vec<Bytes>) -> Submission {
    Submission {
        ticket: 7,
        tip_lamports: 1_000,
        packets,
        last_valid_block_height: None,
    }
}

fn offer(last_slot: u64) -> Message {
    Message {
        id: id(7, last_slot),
        body: Body::Offer(bundle()),
    }
}

fn rejection(last_slot: u64, reason: &str) -> Message {
    Message {
        id: id(7, last_slot),
        body: Body::Rejected(Rejection {
            reason: reason.to_owned(),
            cause: Cause::Failed,
        }),
    }
}

#[test]
fn a_bundle_goes_whole_to_one_sundog_leader_at_a_time_until_it_is_confirmed() {
    let mut node = TestNode::new(&[AGAVE, SUNDOG, AGAVE, SUNDOG]);
    assert_eq!(node.submit(None), [(SUNDOG, offer(7))]);
    assert_eq!(node.wait(RESEND_EVERY), [(SUNDOG, offer(7))]);
    assert_eq!(node.tip(7), []);
    assert_eq!(node.tip(8), [(SUNDOG, offer(15))]);

    node.handle(Input::Landed {
        block_height: 8,
        signatures: signature_of(&bundle().packets[1]).into_iter().collect(),
    });
    assert_eq!((node.wait(RESEND_EVERY), node.status()), (vec![], Status::Confirmed));
    assert_eq!(node.machine.poll_timeout(), None);
}

#[test]
fn a_bundle_without_a_sundog_leader_waits_until_it_expires() {
    for (last_valid, time) in [(Some(2), Duration::ZERO), (None, LIFETIME)] {
        let mut node = TestNode::new(&[AGAVE]);
        assert_eq!(
            (node.submit(last_valid), node.tip(2), node.status()),
            (vec![], vec![], Status::NoLeader)
        );
        node.wait(time);
        node.tip(3);
        assert_eq!(node.status(), Status::Expired { windows: 0 });
    }
}

#[test]
fn a_bundle_lasts_as_long_as_its_blockhash_on_a_stalled_chain() {
    let mut node = TestNode::new(&[AGAVE]);
    node.submit(Some(150));
    node.wait(2 * LIFETIME);
    node.tip(3);
    assert_eq!(node.status(), Status::NoLeader);
}

#[test]
fn a_pending_bundle_survives_a_change_of_identity() {
    let mut old = TestNode::new(&[SUNDOG]);
    let mut new = TestNode::new(&[SUNDOG]);
    old.submit(None);
    new.machine.bundles.inherit(&mut old.machine.bundles);
    assert!(matches!(new.status(), Status::Offered { .. }));
    assert_eq!(new.wait(RESEND_EVERY), [(SUNDOG, offer(3))]);
}

#[test]
fn only_the_leader_of_the_latest_offer_can_reject_a_bundle() {
    let mut node = TestNode::new(&[SUNDOG, SUNDOG]);
    node.submit(None);
    node.tip(4);
    node.receive(SUNDOG, &rejection(3, "late"));
    node.receive(AGAVE, &rejection(7, "not asked"));
    assert!(matches!(node.status(), Status::Offered { .. }));
    node.receive(SUNDOG, &rejection(7, "failed"));
    assert!(matches!(node.status(), Status::Rejected { rejection, .. } if rejection.reason == "failed"));
}

#[test]
fn an_offer_is_executed_once_after_its_auction_within_its_window_and_never_singly() {
    let mut node = TestNode::new(&[ME]);
    node.receive(SUNDOG, &offer(3));
    node.receive(SUNDOG, &offer(3));
    assert!(node.take(3).is_none());
    node.wait(AUCTION_DURATION);
    assert!(node.take(4).is_none());
    let candidate = node.take(3).expect("the auction has closed");
    assert!(node.take(3).is_none());

    node.machine.requeue(candidate.transactions.clone());
    assert_eq!(node.machine.held(), 0);

    node.machine
        .bundles
        .auction
        .reject(&candidate, "failed".to_owned(), &[]);
    assert_eq!(node.wait(Duration::ZERO), [(SUNDOG, rejection(3, "failed"))]);
    assert_eq!(node.receive(SUNDOG, &offer(3)), [(SUNDOG, rejection(3, "failed"))]);
}

#[test]
fn a_forged_transaction_or_a_vote_rejects_the_whole_bundle() {
    let mut forged = bundle().packets[1].to_vec();
    forged[1] ^= 1;
    for (packet, why) in [
        (forged.into(), "signature verification failed"),
        (samples::vote(1, 1), "a bundle cannot hold votes"),
    ] {
        let mut bundle = bundle();
        bundle.packets[1] = packet;
        let sent = TestNode::new(&[ME]).receive(
            SUNDOG,
            &Message {
                id: id(7, 3),
                body: Body::Offer(bundle),
            },
        );
        assert_eq!(
            sent,
            [(SUNDOG, rejection(3, &format!("transaction 2 is invalid: {why}")))]
        );
    }
}

#[test]
fn offers_from_clients_and_for_distant_slots_are_dropped() {
    let mut node = TestNode::new(&[ME]);
    node.handle(Input::BundleMessages {
        source: Source::Client(None),
        messages: vec![offer(3).encode()],
    });
    node.receive(SUNDOG, &offer(HORIZON_SLOTS + 1));
    let dropped = &node.machine.metrics().dropped;
    assert_eq!(
        (dropped[DropReason::Malformed], dropped[DropReason::NotLeadingSoon]),
        (1, 1)
    );
}

#[test]
fn an_offer_that_arrives_as_a_transaction_is_malformed() {
    let packet = offer(3).encode();
    let from_rpc = Input::Submit {
        packet: packet.clone(),
        last_valid_block_height: None,
        retries_max: None,
    };
    let from_udp = Input::Packets {
        source: Source::Client(None),
        packets: vec![packet],
    };
    for input in [from_rpc, from_udp] {
        let mut node = TestNode::new(&[ME]);
        node.handle(input);
        node.wait(AUCTION_DURATION);
        assert_eq!(node.machine.metrics().dropped[DropReason::Malformed], 1);
        assert!(node.machine.bundles.statuses().is_empty());
        assert!(!node.machine.bundles.auction.has_bids(Slot::ZERO));
    }
}

#[test]
fn a_submission_beyond_the_limits_of_an_offer_is_dropped() {
    for (packets, why) in [
        (Vec::new(), DropReason::Malformed),
        (vec![Bytes::new(); TRANSACTIONS_MAX + 1], DropReason::Malformed),
        (vec![vec![1; 1_233].into()], DropReason::TooLarge),
    ] {
        let mut node = TestNode::new(&[SUNDOG]);
        assert_eq!(node.handle(Input::SubmitBundle(submission(packets))), []);
        assert_eq!(node.machine.metrics().dropped[why], 1);
    }
}

#[test]
fn full_queues_refuse_new_bundles_and_the_oldest_status_is_forgotten() {
    let mut bundles = Bundles::new(ME);
    let bundle = bundle();
    let now = Now::default();
    let mut accepted = 0;
    for ticket in 0..=STATUSES_MAX as u64 {
        bundles.offers.insert(now, ticket, bundle.clone(), None);
        let origin = (SUNDOG, id(ticket, 3));
        if bundles.auction.on_offer(now, origin, bundle.clone()).is_ok() {
            accepted += 1;
        }
    }
    bundles.check_invariants();

    let statuses = bundles.statuses();
    assert_eq!(
        (accepted, statuses.len(), statuses.get(&0)),
        (WAITING_MAX, STATUSES_MAX, None)
    );
    assert_eq!(
        [PENDING_MAX - 1, PENDING_MAX].map(|ticket| &statuses[&(ticket as u64)]),
        [&Status::NoLeader, &Status::Overloaded]
    );
}

#[test]
fn a_full_auction_history_evicts_the_oldest_offer_and_winner() {
    let mut auction = Auction::new();
    let bundle = bundle();
    let now = Now::default();
    let account = |ticket: u64| Pubkey::from(std::array::from_fn(|at| ticket.to_le_bytes()[at % 8]));
    for ticket in (0..=REMEMBERED_MAX as u64).chain([0]) {
        auction
            .on_offer(now, (SUNDOG, id(ticket, 3)), bundle.clone())
            .expect("there is room");
        let Some(Effect::CheckBundle { id, .. }) = auction.next_check() else {
            panic!("offer {ticket} counts as new")
        };
        auction.on_verified(now, id, Vec::new());
        auction.close_if_due(now.after(AUCTION_DURATION));

        let candidate = auction.take(Slot::ZERO).expect("it is the only one");
        auction.reject(&candidate, String::new(), &[account(0)]);
        auction.note_winner(now.after(AUCTION_DURATION), &candidate, &[account(ticket)]);
    }
    let outbid = auction.outbox.iter().filter(|(_, sent)| {
        matches!(
            sent.body,
            Body::Rejected(Rejection {
                cause: Cause::Outbid(_),
                ..
            })
        )
    });
    assert_eq!(outbid.count(), REMEMBERED_MAX, "all but the first and the last");
}

#[test]
fn the_wire_form_is_as_specified_and_has_limits() {
    let encode = |packets| submission(packets).to_offer().encode();
    let expected = [
        &b"\xffbundle"[..],
        &7_u64.to_le_bytes(),
        &[0; 9],
        &1_000_u64.to_le_bytes(),
        b"\x01\x02\0tx",
    ];
    assert_eq!(encode(vec![Bytes::from("tx")]), expected.concat());

    let largest = encode(vec![samples::version_1(Default::default(), 4_096); TRANSACTIONS_MAX]);
    assert!(largest.len() == MESSAGE_BYTES_MAX && Message::decode(&largest).is_ok());
    assert_eq!(Message::decode(&encode(Vec::new())), Err(DropReason::Malformed));
    assert_eq!(
        Message::decode(&encode(vec![Bytes::new(); 6])),
        Err(DropReason::Malformed)
    );
    assert_eq!(
        Message::decode(&encode(vec![vec![1; 1_233].into()])),
        Err(DropReason::TooLarge)
    );
    assert_eq!(
        Message::decode(&rejection(3, &"€".repeat(200)).encode()),
        Ok(rejection(3, &"€".repeat(170)))
    );
}

#[test]
fn a_leader_that_lacks_the_blockhash_ends_a_bundle_only_if_our_fork_lacks_it_too() {
    let lacks_blockhash = Message {
        id: id(7, 3),
        body: Body::Rejected(Rejection {
            reason: String::new(),
            cause: Cause::UnknownBlockhash,
        }),
    };

    let mut node = TestNode::new(&[SUNDOG, AGAVE, SUNDOG]);
    node.submit(Some(150));
    node.receive(SUNDOG, &lacks_blockhash);
    assert_eq!(node.tip(4), [(SUNDOG, offer(11))]);

    let mut node = TestNode::new(&[SUNDOG, AGAVE, SUNDOG]);
    node.submit(None);
    node.receive(SUNDOG, &lacks_blockhash);
    assert!(matches!(node.status(), Status::Rejected { .. }));
}

fn messages() -> impl Strategy<Value = Message> {
    let packets = vec(vec(any::<u8>(), 0..40).prop_map(Bytes::from), 1..=TRANSACTIONS_MAX);
    let offers =
        (any::<u64>(), packets).prop_map(|(tip_lamports, packets)| Body::Offer(Bundle { tip_lamports, packets }));
    let bids = any::<(u64, u64)>().prop_map(|(tip_lamports, units)| Bid { tip_lamports, units });
    let reasons = vec(any::<char>(), 0..40).prop_map(|chars| chars.into_iter().collect::<String>());
    let causes = prop_oneof![
        Just(Cause::Failed),
        Just(Cause::UnknownBlockhash),
        bids.prop_map(Cause::Outbid)
    ];
    let rejections = (reasons, causes).prop_map(|(reason, cause)| Body::Rejected(Rejection { reason, cause }));
    (any::<(u64, u64)>(), prop_oneof![offers, rejections]).prop_map(|((ticket, slot), body)| Message {
        id: id(ticket, slot),
        body,
    })
}

proptest! {
    #[test]
    fn a_message_round_trips_and_no_prefix_or_extension_of_it_decodes(message in messages()) {
        let bytes = message.encode();
        prop_assert_eq!(Message::decode(&bytes), Ok(message));
        prop_assert!((0..bytes.len()).all(|length| Message::decode(&bytes.slice(..length)).is_err()));
        prop_assert!(Message::decode(&[&bytes[..], &[0]].concat().into()).is_err());
        prop_assert!(check(&bytes).is_err(), "it is never taken for a transaction");
    }
}
