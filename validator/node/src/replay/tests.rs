//! Replay and the forks, without a node.

use super::{
    bank_forks::{SLOTS_MAX, WAITING_BYTES_MAX},
    *,
};
use crate::fixture::{Fixture, empty_block};

struct Bench {
    fixture: Fixture,
    replayer: Replayer,
    ids: Ids,
}

impl Bench {
    fn new() -> Self {
        let fixture = Fixture::new(&[1_000, 600]);
        let replayer = Replayer::new(fixture.forks.get(Slot::ZERO).expect("the root").clone());
        Self {
            fixture,
            replayer,
            ids: Ids::default(),
        }
    }

    /// Two forks on slot 1.
    fn with_forks() -> Self {
        let mut bench = Self::new();
        let forks = &mut bench.replayer.forks;
        for (slot, parent) in [(1, 0), (2, 1), (3, 2), (4, 1), (5, 3), (6, 4)] {
            assert!(forks.insert(empty_block(forks, slot, parent)));
        }
        bench
    }

    fn give(&mut self, input: Input) -> Out {
        let Fixture {
            now,
            schedules,
            turbine,
            ledger,
            ..
        } = &self.fixture;
        let view = ReplayView {
            now: *now,
            running_time: Default::default(),
            root: Slot::ZERO,
            leaders: &schedules.leaders,
            turbine,
            ledger,
        };
        let out = Outbox::of(|out| self.replayer.handle(input, &view, &mut self.ids, out));
        self.replayer.check_invariants();
        out
    }

    fn batch(&mut self, slot: u64, parent: u64, is_first: bool, bytes: Bytes) -> Out {
        self.give(Input::Batch {
            slot: Slot::new(slot),
            parent: Slot::new(parent),
            bytes,
            is_first,
            is_last: false,
        })
    }

    fn frozen(&self) -> Vec<u64> {
        self.replayer.forks.iter().map(|(slot, _)| slot.get()).collect()
    }
}

#[test]
fn a_first_batch_restarts_the_replay_of_its_slot() {
    let mut bench = Bench::new();
    let mut give = |parent, is_first, bytes: &'static [u8]| {
        let out = bench.batch(900, parent, is_first, Bytes::from_static(bytes));
        assert!(out.effects.is_empty(), "it has no parent");
        let forks = &bench.replayer.forks;
        let Some(Block::Replaying(block)) = forks.block(Slot::new(900)) else {
            panic!("it waits for its parent")
        };
        (
            block.attempt,
            block.parent.get(),
            block.batches.len(),
            forks.usage.waiting_bytes,
        )
    };
    let (first, ..) = give(800, true, b"one");
    assert_eq!(give(800, false, b"two"), (first, 800, 2, 6));
    assert_eq!(
        give(801, true, b"other"),
        (first + 1, 801, 1, 5),
        "another version, with another parent"
    );
}

#[test]
fn a_block_that_fails_replay_is_dead_unless_the_result_is_from_an_earlier_attempt() {
    let mut bench = Bench::new();
    let results = [0, 1].map(|_| {
        let out = bench.batch(1, 0, true, Bytes::from_static(b"no entries"));
        let job = out.effects.into_iter().find_map(|effect| match effect {
            crate::outbox::Routed::External(crate::Effect::Run(Job::Replay(job))) => Some(job),
            _ => None,
        });
        job.expect("its parent is frozen")
            .run(&sundog_types::sign::Verifier::without_memory())
    });
    let is_dead = results.map(|result| {
        bench.give(Input::Replayed(Box::new(result)));
        bench.replayer.forks.is_dead(Slot::new(1))
    });
    assert_eq!(is_dead, [false, true]);
}

#[test]
fn the_highest_blocks_are_deferred_when_too_many_bytes_wait() {
    let mut bench = Bench::new();
    let big = Bytes::from(vec![0; WAITING_BYTES_MAX / 4]);
    for slot in 10..20 {
        bench.batch(slot, 9, true, big.clone());
        assert!(bench.replayer.forks.usage.waiting_bytes <= WAITING_BYTES_MAX);
    }
    let blocks = bench.replayer.forks.above(Slot::ZERO);
    let deferred = blocks
        .filter(|(_, block)| matches!(block, Block::Deferred(_)))
        .map(|(slot, _)| slot.get());
    assert!(deferred.eq(14..20));
}

#[test]
fn a_subtree_holds_a_block_and_its_descendants_and_nothing_else() {
    let mut bench = Bench::with_forks();
    let subtree = bench.replayer.forks.subtree(Slot::new(2));
    assert!(subtree.iter().map(|slot| slot.get()).eq([2, 3, 5]));
    assert!(bench.replayer.forks.subtree(Slot::new(9)).is_empty());
    for slot in subtree.into_iter().rev() {
        assert_eq!(bench.give(Input::Dump(slot)).counters().lost, 1);
    }
    assert_eq!(bench.frozen(), [0, 1, 4, 6]);
}

#[test]
#[should_panic(expected = "the frozen block 3 has no parent")]
fn dumping_a_block_without_its_descendants_violates_an_invariant() {
    Bench::with_forks().give(Input::Dump(Slot::new(2)));
}

#[test]
fn a_new_root_prunes_every_block_that_cannot_descend_from_it() {
    let mut bench = Bench::with_forks();
    bench.give(Input::Invalid {
        slot: Slot::new(7),
        why: String::new(),
    });
    bench.give(Input::Defer {
        slot: Slot::new(8),
        parent: Slot::new(3),
    });
    bench.give(Input::Root(Slot::new(4)));
    assert_eq!(bench.frozen(), [4, 6]);
    let remaining = bench.replayer.forks.above(Slot::ZERO).map(|(slot, _)| slot.get());
    assert!(remaining.eq([4, 6, 7]));
}

#[test]
fn full_forks_evict_the_highest_slot_that_is_not_frozen() {
    let mut bench = Bench::with_forks();
    let forks = &mut bench.replayer.forks;
    for slot in 7..2 * SLOTS_MAX as u64 {
        forks.set(Slot::new(slot), Block::Dead);
    }
    assert_eq!(forks.above(Slot::ZERO).count(), SLOTS_MAX - 1);
    assert!(forks.is_dead(Slot::new(SLOTS_MAX as u64 - 2)));
    assert_eq!(bench.frozen(), [0, 1, 2, 3, 4, 5, 6]);
}

#[test]
fn only_the_first_proof_of_a_slot_counts_and_the_lowest_slots_are_remembered() {
    let mut proofs = duplicate_proofs::DuplicateProofs::new(Slot::ZERO);
    let mut is_new = |slot| {
        let out = Outbox::of(|out| proofs.add(Slot::new(slot), Bytes::new(), None, out));
        !out.effects.is_empty()
    };
    assert_eq!(
        (0..2 * SLOTS_MAX as u64).filter(|slot| is_new(*slot)).count(),
        SLOTS_MAX
    );
    assert!(!is_new(1));
}
