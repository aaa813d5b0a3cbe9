mod agave;

use crate::{certificates::*, machine::*, pool::*, *};
use proptest::prelude::*;
use std::{
    panic::{AssertUnwindSafe, catch_unwind},
    sync::Arc,
    time::Duration,
};
use sundog_types::{Hash, Machine as _, Now, Pubkey, Slot, alpenglow::*, consensus_report::Outcome};

const SIGNATURE: Signature = Signature([0; 192]);
const ME: Pubkey = Pubkey::new_from_array([9; 32]);

/// A Votor with rank 9 among ten validators with 10% of the stake each. Saving and signing complete at once.
struct Rig {
    votor: Votor,
    now: Now,
    file: Vec<u8>,
    effects: Vec<Effect>,
}

fn block(slot: u64, version: u8) -> BlockRef {
    BlockRef {
        slot: Slot::new(slot),
        id: Hash::new_from_array([version; 32]),
    }
}

fn skips(slots: std::ops::Range<u64>) -> Vec<Vote> {
    slots.map(|slot| Vote::Skip(Slot::new(slot))).collect()
}

fn epoch(slots: std::ops::Range<u64>) -> Input {
    let member = |seed| {
        let key = *Keypair::derive(&solana_keypair::Keypair::new_from_array([seed; 32])).key();
        Member {
            vote_account: Pubkey::from([seed; 32]),
            node: Pubkey::from([seed; 32]),
            stake: 10,
            key,
        }
    };
    let ranks = Arc::new(Ranks::new((0..10).map(member).collect()));
    let slots = Slot::new(slots.start)..Slot::new(slots.end);
    Input::Epoch(EpochRanks {
        slots,
        ranks,
        own: Some(9),
        slot_time: Duration::from_millis(400),
    })
}

impl Rig {
    fn restored(history: History) -> Self {
        let config = Config {
            identity: ME,
            scheme: Scheme::StandIn,
            first_slot: Slot::ZERO,
        };
        let (votor, effects) = Votor::new(config, Now::default(), block(0, 0), history);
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

    fn new() -> Self {
        Self::restored(History::default())
    }

    /// Handles an input, and leaves its effects to the caller.
    fn handle(&mut self, input: Input) -> Vec<Effect> {
        let mut out = Vec::new();
        self.votor.handle(self.now, input, &mut out);
        self.votor.check_invariants();
        out
    }

    /// Carries out the effects, and returns the votes that were cast.
    fn run_effects(&mut self, out: Vec<Effect>) -> Vec<Vote> {
        let mut cast = Vec::new();
        for effect in out {
            self.effects.push(effect.clone());
            match effect {
                Effect::Sign(vote) => cast.extend(self.feed(Input::Signed {
                    vote,
                    signature: SIGNATURE,
                })),
                Effect::Save { id, bytes } => {
                    self.file = bytes;
                    cast.extend(self.feed(Input::Saved { id }));
                }
                Effect::Voted(vote) => cast.push(vote),
                _ => {}
            }
        }
        cast
    }

    fn feed(&mut self, input: Input) -> Vec<Vote> {
        let out = self.handle(input);
        self.run_effects(out)
    }

    fn replay(&mut self, block: BlockRef, parent: BlockRef) -> Vec<Vote> {
        self.feed(Input::Block { block, parent })
    }

    fn receive_votes(&mut self, ranks: std::ops::Range<Rank>, vote: Vote) -> Vec<Vote> {
        ranks
            .flat_map(|rank| {
                self.feed(Input::Vote {
                    rank,
                    vote,
                    signature: SIGNATURE,
                })
            })
            .collect()
    }

    fn certify(&mut self, claim: Claim) -> Vec<Vote> {
        let certificate = Certificate {
            claim,
            signature: SIGNATURE,
            signers: Signers::new((0..8).collect(), vec![]),
        };
        self.feed(Input::Certificate {
            certificate,
            relay: true,
        })
    }

    fn wait(&mut self, ms: u64) -> Vec<Vote> {
        let until = self.now.after(Duration::from_millis(ms));
        let mut cast = Vec::new();
        while let Some(due) = self.votor.poll_timeout().filter(|due| until.reached(*due)) {
            let mut out = Vec::new();
            self.now = due;
            self.votor.handle_timeout(due, &mut out);
            self.votor.check_invariants();
            cast.extend(self.run_effects(out));
        }
        self.now = until;
        cast
    }
}

#[test]
fn eighty_percent_finalize_in_one_round_and_sixty_in_two() {
    let mut rig = Rig::new();
    assert_eq!(rig.replay(block(1, 1), block(0, 0)), [Vote::Notarize(block(1, 1))]);
    assert_eq!(rig.receive_votes(0..4, Vote::Notarize(block(1, 1))), []);
    assert_eq!(
        rig.receive_votes(4..6, Vote::Notarize(block(1, 1))),
        [Vote::Finalize(Slot::new(1))]
    );
    rig.receive_votes(0..4, Vote::Finalize(Slot::new(1)));
    assert_eq!(rig.votor.finalized(), block(0, 0));
    rig.receive_votes(4..5, Vote::Finalize(Slot::new(1)));
    assert!(rig.effects.contains(&Effect::Finalized {
        block: block(1, 1),
        fast: false
    }));
    assert!(rig.votor.finality().unwrap().notarize.is_some());
    rig.receive_votes(0..8, Vote::Notarize(block(2, 1)));
    assert!(rig.effects.contains(&Effect::Finalized {
        block: block(2, 1),
        fast: true
    }));
    let rounds: Vec<_> = rig
        .votor
        .rounds()
        .map(|round| (round.notarize, round.finalize, round.outcome))
        .collect();
    assert_eq!(rounds, [(800, 0, Outcome::Fast), (700, 600, Outcome::Slow)]);
}

#[test]
fn a_block_is_notarized_only_once_its_parent_is_ready_or_has_our_vote() {
    let mut rig = Rig::new();
    assert_eq!(rig.replay(block(5, 1), block(4, 1)), []);
    assert_eq!(rig.replay(block(4, 1), block(2, 1)), []);
    assert_eq!(rig.replay(block(7, 1), block(5, 1)), []);
    assert_eq!(rig.certify(Claim::NotarizeFallback(block(2, 1))), []);
    assert_eq!(
        rig.certify(Claim::Skip(Slot::new(3))),
        [block(4, 1), block(5, 1)].map(Vote::Notarize)
    );
    assert_eq!(rig.replay(block(6, 1), block(5, 2)), []);
    rig.certify(Claim::NotarizeFallback(block(3, 1)));
    assert_eq!(
        rig.votor.ready_parents(Slot::new(4)).collect::<Vec<_>>(),
        [block(2, 1), block(3, 1)]
    );
}

#[test]
fn a_timeout_skips_the_rest_of_the_window_and_a_late_block_gets_no_vote() {
    let mut rig = Rig::new();
    rig.replay(block(1, 1), block(0, 0));
    assert_eq!(rig.wait(1_599), []);
    assert_eq!(rig.wait(1), skips(2..4));
    assert_eq!(rig.replay(block(2, 1), block(1, 1)), []);
}

#[test]
fn a_split_vote_triggers_both_fallbacks_and_prevents_a_finalize_vote() {
    let mut rig = Rig::new();
    rig.replay(block(1, 1), block(0, 0));
    assert_eq!(rig.receive_votes(0..3, Vote::Notarize(block(1, 2))), []);
    let mut expected = vec![Vote::NotarizeFallback(block(1, 2))];
    expected.extend(skips(2..4));
    assert_eq!(rig.receive_votes(3..4, Vote::Notarize(block(1, 2))), expected);
    assert_eq!(rig.receive_votes(4..6, Vote::Skip(Slot::new(1))), []);
    assert_eq!(
        rig.receive_votes(6..7, Vote::Notarize(block(1, 3))),
        [Vote::SkipFallback(Slot::new(1))]
    );
    assert_eq!(rig.certify(Claim::Notarize(block(1, 1))), []);
}

#[test]
fn no_fallback_follows_a_finalize_vote() {
    let mut rig = Rig::new();
    rig.replay(block(1, 1), block(0, 0));
    assert_eq!(
        rig.certify(Claim::Notarize(block(1, 1))),
        [Vote::Finalize(Slot::new(1))]
    );
    assert_eq!(rig.receive_votes(0..5, Vote::Skip(Slot::new(1))), skips(2..4));
}

#[test]
fn a_fallback_inside_a_window_needs_the_block_and_a_certified_parent() {
    let mut rig = Rig::new();
    rig.wait(1_200);
    rig.receive_votes(0..3, Vote::Skip(Slot::new(2)));
    assert_eq!(rig.receive_votes(3..5, Vote::Notarize(block(2, 1))), []);
    assert!(rig.effects.contains(&Effect::Fetch(block(2, 1))));
    assert_eq!(
        rig.feed(Input::Parent {
            block: block(2, 1),
            parent: block(1, 1)
        }),
        []
    );
    assert_eq!(
        rig.certify(Claim::NotarizeFallback(block(1, 1))),
        [Vote::NotarizeFallback(block(2, 1))]
    );
}

#[test]
fn a_vote_is_sent_only_when_it_is_both_signed_and_durable() {
    let mut rig = Rig::new();
    let vote = Vote::Notarize(block(1, 1));
    let asked = rig.handle(Input::Block {
        block: block(1, 1),
        parent: block(0, 0),
    });
    assert!(matches!(asked[..], [Effect::Sign(_), Effect::Save { id: 1, .. }]));
    assert_eq!(
        rig.handle(Input::Signed {
            vote,
            signature: SIGNATURE
        }),
        []
    );
    assert_eq!(rig.votor.recent().count(), 0);
    assert_eq!(
        rig.handle(Input::Saved { id: 1 }),
        [Effect::Send(Message::Vote(vote, SIGNATURE).into()), Effect::Voted(vote)]
    );
}

#[test]
fn a_late_vote_is_not_sent_if_the_vote_for_its_parent_never_was() {
    let mut rig = Rig::new();
    // The disk takes so long for the first two votes that slot 1 is forgotten.
    let mut slow = rig.handle(Input::Block {
        block: block(1, 1),
        parent: block(0, 0),
    });
    slow.extend(rig.handle(Input::Block {
        block: block(2, 1),
        parent: block(1, 1),
    }));
    rig.certify(Claim::FastFinalize(block(9, 1)));
    assert_eq!(rig.run_effects(slow), []);
    assert_eq!(rig.replay(block(3, 1), block(2, 1)), []);
    assert_eq!(rig.votor.history().notarized(Slot::new(3)), Some(block(3, 1)));
}

#[test]
fn a_restarted_node_keeps_its_votes_and_certificates_and_repeats_them() {
    let mut rig = Rig::new();
    rig.certify(Claim::FastFinalize(block(23, 1)));
    rig.replay(block(24, 1), block(23, 1));
    assert_eq!(
        History::decode(&rig.file, &Pubkey::default()),
        Err(HistoryError::OtherIdentity(ME))
    );
    let mut rig = Rig::restored(History::decode(&rig.file, &ME).unwrap());
    assert_eq!(rig.votor.finalized(), block(23, 1));
    assert_eq!(rig.replay(block(24, 2), block(23, 1)), []);
    assert_eq!(rig.replay(block(1, 2), block(0, 0)), []);
    assert_eq!(rig.wait(1_599), skips(25..28));
    rig.effects.clear();
    rig.wait(1_000);
    let sent = rig.effects.iter().map(|effect| match effect {
        Effect::Send(message) => message.slot().get(),
        other => panic!("{other:?}"),
    });
    assert_eq!(sent.collect::<Vec<_>>(), [23, 24, 25, 26, 27]);
}

#[test]
fn a_node_without_its_history_abstains_where_it_may_have_voted() {
    let mut rig = Rig::new();
    rig.feed(Input::AbstainThrough(Slot::new(2)));
    assert_eq!(rig.replay(block(1, 1), block(0, 0)), []);
    assert_eq!(rig.wait(2_000), skips(3..4));
}

#[test]
fn timeouts_grow_during_a_stall_and_finality_resets_them() {
    let mut rig = Rig::new();
    rig.wait(10_000);
    for slot in 1..4 {
        rig.certify(Claim::Skip(Slot::new(slot)));
    }
    assert_eq!((rig.wait(819), rig.wait(1)), (vec![], skips(4..8)));
    rig.certify(Claim::FastFinalize(block(11, 1)));
    assert_eq!((rig.wait(799), rig.wait(1)), (vec![], skips(12..16)));
}

#[test]
fn a_footer_proves_the_skips_and_the_strongest_block() {
    let mut rig = Rig::new();
    rig.receive_votes(0..1, Vote::Notarize(block(1, 1)));
    rig.receive_votes(1..3, Vote::Notarize(block(1, 2)));
    rig.receive_votes(3..4, Vote::Skip(Slot::new(1)));
    let mut footer = Footer::default();
    rig.votor.prove_votes(Slot::new(1), &mut footer);
    assert_eq!(footer.skip_reward.unwrap().1.signers.plain(), [3]);
    let (strongest, votes) = footer.notarize_reward.unwrap();
    assert_eq!((strongest, votes.signers.plain()), (block(1, 2), &[1, 2][..]));
}

#[test]
fn every_pool_is_bounded() {
    let mut rig = Rig::new();
    let slot = Slot::new(1);
    rig.receive_votes(0..1, Vote::Skip(slot));
    for version in 0..3 {
        rig.receive_votes(0..1, Vote::NotarizeFallback(block(1, version)));
    }
    for vote in [
        Vote::NotarizeFallback(block(1, 3)),
        Vote::Notarize(block(1, 4)),
        Vote::Finalize(slot),
        Vote::SkipFallback(slot),
    ] {
        assert_eq!(rig.votor.wants_vote(0, vote), Err(Refusal::Conflict));
    }
    assert_eq!(rig.votor.wants_vote(0, Vote::Skip(slot)), Err(Refusal::Duplicate));
    assert_eq!(
        rig.votor.wants_vote(0, Vote::Skip(Slot::new(VOTES_AHEAD_SLOTS + 2))),
        Err(Refusal::Early)
    );
    assert_eq!(
        rig.votor
            .wants_certificate(Claim::Skip(Slot::new(CERTIFICATES_AHEAD_SLOTS + 1))),
        Err(Refusal::Early)
    );

    for version in 0..100 {
        rig.certify(Claim::NotarizeFallback(block(2, version)));
    }
    assert_eq!(rig.votor.pools[&Slot::new(2)].certificates.len(), CERTIFICATES_MAX);

    rig.certify(Claim::NotarizeFallback(block(VOTES_BEHIND_SLOTS + 3, 1)));
    assert_eq!(rig.votor.pools[&slot].stake(Vote::Skip(slot)), 0);
    assert_eq!(rig.votor.wants_vote(1, Vote::Skip(slot)), Err(Refusal::Stale));

    for slot in 100..2_000 {
        rig.replay(block(slot, 1), block(0, 1));
    }
    assert_eq!(rig.votor.blocks.len(), BLOCKS_MAX);
    rig.certify(Claim::FastFinalize(block(3_000, 1)));
    assert_eq!(
        (rig.votor.pools.len(), rig.votor.blocks.len(), rig.votor.ready.len()),
        (1, 0, 0)
    );

    for number in 1..=EPOCHS_MAX as u64 {
        rig.feed(epoch(number * 100_000..(number + 1) * 100_000));
    }
    assert!(rig.votor.epoch(slot).is_none() && rig.votor.epoch(Slot::new(100_000)).is_some());
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(32))]
    #[test]
    fn a_history_that_was_cut_or_changed_is_refused(index: prop::sample::Index, flip in 1..=255_u8) {
        let mut rig = Rig::new();
        rig.certify(Claim::FastFinalize(block(3, 1)));
        rig.wait(2_000);
        let index = index.index(rig.file.len());
        prop_assert_eq!(History::decode(&rig.file, &ME).unwrap().votes().collect::<Vec<_>>(), skips(4..8));
        prop_assert_eq!(History::decode(&rig.file[..index], &ME), Err(HistoryError::Damaged));
        rig.file[index] ^= flip;
        prop_assert_eq!(History::decode(&rig.file, &ME), Err(HistoryError::Damaged));
    }
}

#[test]
fn a_vote_still_waits_for_its_save_after_a_pause() {
    let mut rig = Rig::new();
    let vote = Vote::Notarize(block(1, 1));
    rig.handle(Input::Block {
        block: block(1, 1),
        parent: block(0, 0),
    });
    rig.handle(Input::Pause);
    rig.handle(Input::Start);
    assert_eq!(
        rig.handle(Input::Signed {
            vote,
            signature: SIGNATURE
        }),
        []
    );
    assert!(rig.handle(Input::Saved { id: 1 }).contains(&Effect::Voted(vote)));
}

#[test]
fn corrupt_state_violates_an_invariant() {
    let assert_caught = |invariant: &str, corrupt: fn(&mut Votor)| {
        let mut rig = Rig::new();
        rig.replay(block(1, 1), block(0, 0));
        corrupt(&mut rig.votor);
        let panic = catch_unwind(AssertUnwindSafe(|| rig.votor.check_invariants())).expect_err(invariant);
        let message = panic
            .downcast_ref::<String>()
            .map(String::as_str)
            .or(panic.downcast_ref::<&str>().copied());
        assert!(message.unwrap().contains(invariant), "{message:?}");
    };
    assert_caught("only one initial vote", |votor| {
        votor.history.add(Vote::Skip(Slot::new(1)))
    });
    assert_caught("must notarize or skip", |votor| {
        votor.history.add(Vote::Finalize(Slot::new(2)))
    });
    assert_caught("a finalize vote excludes", |votor| {
        votor.history.add(Vote::Finalize(Slot::new(1)));
        votor.history.add(Vote::SkipFallback(Slot::new(1)));
    });
    assert_caught("must count once", |votor| {
        votor
            .pools
            .get_mut(&Slot::new(1))
            .unwrap()
            .count(9, 100, Vote::Skip(Slot::new(1)), SIGNATURE);
    });
    assert_caught("must have a save under way", |votor| {
        votor.queue(Vote::Finalize(Slot::new(1)), &mut Vec::new())
    });
    assert_caught("above the finalized one", |votor| votor.finalized = block(1, 1));
}
