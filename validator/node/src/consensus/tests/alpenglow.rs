//! What certificates make an Alpenglow node build on and fetch. Agave tests the same situations.

use super::*;
use crate::replay::bank_forks::Block;
use sundog_types::alpenglow::{BlockRef, Certificate, Claim, Signature, Signers};

fn block(slot: u64, version: u8) -> BlockRef {
    BlockRef {
        slot: Slot::new(slot),
        id: Hash::new_from_array([version; 32]),
    }
}

impl Harness {
    pub(super) fn with_alpenglow(&mut self, call: impl FnOnce(&mut Alpenglow, &ChainView<'_>, &mut Out)) {
        self.call(|consensus, chain, out| {
            let Consensus::Alpenglow(alpenglow) = consensus else {
                panic!("Alpenglow runs")
            };
            call(alpenglow, chain, out);
        });
    }

    /// Acts as if Votor had emitted this effect.
    fn apply(&mut self, effect: sundog_votor::Effect) {
        self.with_alpenglow(|alpenglow, chain, out| alpenglow.apply(vec![effect], chain, out));
        self.end_input();
    }

    /// The certificates arrive together.
    fn certify(&mut self, claims: impl IntoIterator<Item = Claim>) {
        for claim in claims {
            let certificate = Certificate {
                claim,
                signature: Signature([0; 192]),
                signers: Signers::new(vec![0], vec![]),
            };
            let input = sundog_votor::Input::Certificate {
                certificate,
                relay: false,
            };
            self.with_alpenglow(|alpenglow, chain, out| alpenglow.feed(input, chain, out));
        }
        self.end_input();
    }

    fn replayed(&mut self, block: BlockRef, parent: u64) {
        let frozen = empty_block(&self.fixture.forks, block.slot.get(), parent);
        frozen.bank.set_block_id(block.id);
        assert!(self.fixture.forks.insert(frozen.clone()));
        self.handle(Input::Frozen(&frozen));
    }

    fn take_fetches(&mut self) -> Vec<BlockRef> {
        let fetch = |effect| {
            if let Routed::Turbine(sundog_turbine::Input::Fetch(block)) = effect {
                Some(block)
            } else {
                None
            }
        };
        self.effects.drain(..).filter_map(fetch).collect()
    }

    fn wait(&mut self, ms: u64) {
        self.fixture.now = self.fixture.now.after(Duration::from_millis(ms));
        self.handle(Input::Timeout);
    }
}

fn follower() -> Harness {
    Harness::new(Fixture::alpenglow(&[1_000_000, 1]))
}

/// The slot and parent of the block that a sole leader begins after these certificates. It has replayed version 1 of
/// slots 1 to 3.
fn begun_after(notarized: &[BlockRef], skipped: std::ops::Range<u64>) -> Option<(u64, u64)> {
    let mut harness = Harness::new(Fixture::alpenglow(&[1_000]));
    for slot in 1..4 {
        harness.replayed(block(slot, 1), slot - 1);
    }
    harness.begun.clear();
    harness.certify(
        notarized
            .iter()
            .copied()
            .map(Claim::NotarizeFallback)
            .chain(skipped.map(Slot::new).map(Claim::Skip)),
    );
    harness.begun.first().copied()
}

#[test]
fn a_vote_in_a_skipped_window_does_not_take_processed_back() {
    let mut harness = follower();
    for slot in [5, 3] {
        harness.replayed(block(slot, 1), 0);
        harness.apply(sundog_votor::Effect::Sign(Vote::Notarize(block(slot, 1))));
    }
    assert_eq!(
        harness.call(|consensus, chain, _| consensus.processed(chain)),
        Slot::new(5)
    );
}

#[test]
fn a_backed_off_timeout_is_reported_until_it_expires() {
    let rules = GenesisRules::new(Rules::default()).with_alpenglow();
    let short_epochs = boot(rules, &[1_000], |genesis| genesis.slots_per_epoch = 64);
    let mut harness = Harness::new(Fixture::of(short_epochs));
    let report = |harness: &mut Harness| {
        let obstacles = harness.call(|consensus, chain, _| consensus.obstacles(chain, &Timeline::default()));
        let timeout = obstacles.iter().find(|obstacle| obstacle.cause == Cause::LongTimeout)?;
        Some(timeout.diagnosis().text)
    };
    assert_eq!(report(&mut harness), None);

    harness.certify((1..56).map(Slot::new).map(Claim::Skip));
    harness.wait(6_000);
    let text = report(&mut harness).expect("the timeout has doubled four times");
    assert!(text.starts_with("waits up to 7 s for the block of slot 56"), "{text}");

    harness.wait(3_000);
    assert_eq!(report(&mut harness), None);
}

#[test]
fn a_leader_builds_on_the_oldest_ready_parent_that_it_has_replayed() {
    assert_eq!(
        begun_after(&[block(3, 1), block(2, 1), block(1, 1)], 2..4),
        Some((4, 1))
    );
    assert_eq!(
        begun_after(&[block(3, 1), block(2, 1), block(1, 9)], 2..4),
        Some((4, 2))
    );
    assert_eq!(
        begun_after(&[block(1, 9)], 2..4),
        None,
        "it must fetch that version first"
    );
}

#[test]
fn a_leader_makes_no_block_for_a_window_that_it_has_missed() {
    assert_eq!(begun_after(&[block(3, 1)], 4..8), Some((8, 3)));
}

#[test]
fn a_certified_block_is_left_to_turbine_for_a_while_before_it_is_fetched() {
    let mut harness = follower();
    harness.certify([Claim::FastFinalize(block(1, 1))]);
    harness.wait(250);
    assert_eq!(harness.take_fetches(), []);
    harness.wait(50);
    assert_eq!(harness.take_fetches(), [block(1, 1)]);
}

#[test]
fn a_certified_block_is_fetched_at_once_if_its_slot_is_dead() {
    let mut harness = follower();
    harness.fixture.forks.set(Slot::new(1), Block::Dead);
    harness.certify([Claim::FastFinalize(block(1, 1))]);
    assert_eq!(harness.take_fetches(), [block(1, 1)]);
}

#[test]
fn fetched_versions_of_a_slot_are_limited_and_never_crowd_out_the_final_one() {
    let mut harness = follower();
    harness.certify([Claim::FastFinalize(block(1, 1))]);
    for version in 0..50 {
        harness.apply(sundog_votor::Effect::Fetch(block(2, version)));
    }

    harness.effects.clear();
    harness.wait(300);
    assert_eq!(
        harness.take_fetches(),
        [block(2, 46), block(2, 47), block(2, 48), block(2, 49), block(1, 1)]
    );
}

#[test]
fn processed_does_not_move_backward_for_a_late_block_or_vote() {
    let mut harness = follower();
    let newer = block(8, 1);
    let older = block(4, 1);
    for block in [newer, older] {
        harness.replayed(block, 0);
        harness.apply(sundog_votor::Effect::Sign(Vote::Notarize(block)));
        assert_eq!(harness.consensus.processed(&harness.fixture.chain()), newer.slot);
    }
}
