//! The situations that Agave tests in its parent-ready tracker, its event handler and its aggregate accumulator.

use super::*;

impl Rig {
    fn on(scheme: Scheme, genesis: BlockRef) -> Self {
        let config = Config {
            identity: ME,
            scheme,
            first_slot: genesis.slot,
        };
        let (votor, effects) = Votor::new(config, Now::default(), genesis, History::default());
        let mut rig = Self {
            votor,
            now: Now::default(),
            file: Vec::new(),
            effects,
        };
        rig.feed(epoch(0..100_000));
        rig.feed(Input::Start);
        rig
    }

    fn ready(&self, slot: u64) -> Vec<BlockRef> {
        self.votor.ready_parents(Slot::new(slot)).collect()
    }
}

const fn skip(slot: u64) -> Claim {
    Claim::Skip(Slot::new(slot))
}

proptest! {
    #[test]
    fn certificates_give_the_same_ready_parents_in_any_order(
        claims in Just(
            (2..8)
                .map(skip)
                .chain([block(1, 1), block(2, 1), block(5, 1), block(5, 2)].map(Claim::NotarizeFallback))
                .collect::<Vec<_>>()
        ).prop_shuffle(),
    ) {
        let mut rig = Rig::new();
        for claim in claims {
            rig.certify(claim);
        }
        prop_assert_eq!(rig.ready(4), [block(1, 1), block(2, 1)]);
        prop_assert_eq!(rig.ready(8), [block(1, 1), block(2, 1), block(5, 1), block(5, 2)]);
        prop_assert_eq!(rig.votor.current(), Slot::new(8));
    }
}

#[test]
fn a_late_certificate_does_not_restart_a_missed_window() {
    let mut rig = Rig::new();
    rig.certify(Claim::NotarizeFallback(block(7, 1)));
    assert_eq!((rig.ready(4), rig.votor.current()), (vec![], Slot::new(8)));

    rig.certify(Claim::NotarizeFallback(block(3, 1)));
    assert_eq!((rig.ready(4), rig.votor.current()), (vec![block(3, 1)], Slot::new(8)));
    assert_eq!(rig.votor.slot_end(Slot::new(4)), None);
}

#[test]
fn a_node_joins_in_the_middle_of_a_window_whether_finality_or_replay_comes_first() {
    let mut rig = Rig::new();
    assert_eq!(rig.replay(block(5, 1), block(4, 1)), []);
    assert_eq!(
        rig.certify(Claim::FastFinalize(block(5, 1))),
        [Vote::Notarize(block(5, 1))]
    );
    assert_eq!(rig.replay(block(6, 1), block(5, 1)), [Vote::Notarize(block(6, 1))]);

    assert_eq!(rig.certify(Claim::FastFinalize(block(9, 1))), []);
    assert_eq!(rig.replay(block(9, 1), block(8, 1)), [Vote::Notarize(block(9, 1))]);
    assert_eq!(rig.wait(5_000), skips(10..12), "the rest of the window still times out");
}

#[test]
fn a_genesis_inside_a_window_is_the_parent_of_the_next_slot_and_is_never_skipped() {
    let mut rig = Rig::on(Scheme::StandIn, block(5, 0));
    assert_eq!(rig.ready(6), [block(5, 0)]);
    assert_eq!(rig.replay(block(6, 1), block(5, 0)), [Vote::Notarize(block(6, 1))]);

    let mut rig = Rig::on(Scheme::StandIn, block(5, 0));
    assert_eq!(rig.wait(5_000), skips(6..8));
    rig.certify(skip(7));
    rig.certify(skip(6));
    assert_eq!(rig.ready(8), [block(5, 0)]);
}

#[test]
fn a_postponed_window_times_out_that_much_later() {
    let mut rig = Rig::new();
    let due_ms = rig
        .votor
        .slot_end(Slot::new(1))
        .expect("its timer runs")
        .after(TIMEOUT_MARGIN)
        .mono_us
        / 1_000;
    rig.votor.postpone(Duration::from_secs(3));
    assert_eq!((rig.wait(due_ms + 2_999), rig.wait(1)), (vec![], skips(1..4)));
}

/// Ranks 0 and 1 cast `canceled` with signatures that sum to zero. Ranks 2 to 7 then cast `honest`, and only the last
/// of them may complete a certificate. Returns the rig and the certificate's signers.
fn certify_beside_a_zero_sum(canceled: Vote, honest: Vote) -> (Rig, Signers) {
    const SIGN_BIT: u8 = 0x20;
    let signature = Scheme::Bls.sign(
        &Keypair::derive(&solana_keypair::Keypair::new_from_array([1; 32])),
        b"vote",
    );
    let mut negated = Scheme::Bls.compress(&signature);
    negated[0] ^= SIGN_BIT;
    let negated = Scheme::Bls.decompress(&negated).expect("it is on the curve");

    let mut rig = Rig::on(Scheme::Bls, block(0, 0));
    rig.feed(Input::Vote {
        rank: 0,
        vote: canceled,
        signature,
    });
    rig.feed(Input::Vote {
        rank: 1,
        vote: canceled,
        signature: negated,
    });
    for rank in 2..8 {
        assert!(
            !rig.votor.has_certificate(skip(1)),
            "the stake of ranks 0 and 1 does not count"
        );
        rig.feed(Input::Vote {
            rank,
            vote: honest,
            signature,
        });
    }

    let certificate = rig.votor.recent_certificates().next().expect("60 % have voted").clone();
    assert_eq!(certificate.signature, Scheme::Bls.aggregate([signature; 6].iter()));
    (rig, certificate.signers)
}

#[test]
fn a_group_whose_signatures_sum_to_zero_is_left_out_of_certificates_and_footers() {
    let [plain, fallback] = [Vote::Skip, Vote::SkipFallback].map(|vote| vote(Slot::new(1)));
    assert_eq!(
        certify_beside_a_zero_sum(fallback, plain).1,
        Signers::new((2..8).collect(), vec![])
    );

    let (rig, signers) = certify_beside_a_zero_sum(plain, fallback);
    assert_eq!(signers, Signers::new(vec![], (2..8).collect()));
    let mut footer = Footer::default();
    rig.votor.prove_votes(Slot::new(1), &mut footer);
    assert!(
        footer.skip_reward.is_none(),
        "that proof would make the leader's block invalid"
    );
}
