//! Block production, without a node.

use super::*;
use crate::{
    Done,
    fixture::{Fixture, empty_block},
    outbox::{Outbox, Routed},
};
use sundog_gulfstream::{GulfstreamConfig, Source, check_packets};
use sundog_types::{Machine as _, TickHeight, payments, sign::Verifier, transaction::encode_transaction};

/// Runs the producer's jobs at once, and keeps its other effects.
struct Bench {
    fixture: Fixture,
    producer: BlockProducer,
    pool: Gulfstream,
    effects: Vec<Effect>,
    sets_sent: usize,
}

impl Bench {
    /// A producer that has begun slot 2, on a block in slot 1.
    fn new() -> Self {
        let mut fixture = Fixture::new(&[1_000]);
        assert!(fixture.forks.insert(empty_block(&fixture.forks, 1, 0)));
        let pool = Gulfstream::new(GulfstreamConfig::default(), fixture.config.identity, [7; 32]);
        let mut bench = Self {
            producer: BlockProducer::new(None, fixture.boot.recorder()),
            fixture,
            pool,
            effects: Vec::new(),
            sets_sent: 0,
        };
        bench.begin(2, 1);
        bench
    }

    fn begin(&mut self, slot: u64, parent: u64) {
        let ends = self.fixture.now.after(std::time::Duration::from_millis(400));
        let slot = Slot::new(slot);
        let parent = Slot::new(parent);
        self.give(Input::Prepare { slot, parent });
        self.give(Input::Begin(LeaderSlot {
            slot,
            parent,
            ends,
            is_early: false,
        }));
    }

    /// Takes the block's bank, as a job would.
    fn take_bank(&mut self) -> Box<Bank> {
        let block = self.producer.block.as_mut().expect("a block is in production");
        block.bank.take().expect("it is idle")
    }

    /// Handles one input, and returns its jobs without running them.
    fn step(&mut self, input: Input) -> Vec<Job> {
        let Fixture {
            now,
            config,
            clock,
            schedules,
            forks,
            ..
        } = &self.fixture;
        let root = forks.root();
        let view = ProducerView {
            now: *now,
            running_time: Default::default(),
            config,
            clock,
            leaders: &schedules.leaders,
            forks,
            root,
            confirmed: root,
            resumed_at: None,
            vote_only_above: Slot::new(400),
        };
        let out = Outbox::of(|out| self.producer.handle(input, &view, &mut self.pool, out));
        self.producer.check_invariants();

        let mut jobs = Vec::new();
        for effect in out.effects {
            match effect {
                Routed::Part(effect) => self.effects.push(effect),
                Routed::Turbine(sundog_turbine::Input::Broadcast { .. }) => self.sets_sent += 1,
                Routed::External(crate::Effect::Run(job)) => jobs.push(job),
                _ => {}
            }
        }
        jobs
    }

    /// Handles an input, and then the results of all the jobs that it causes.
    fn give(&mut self, input: Input) {
        for job in self.step(input) {
            self.give(result_of(job));
        }
    }
}

fn result_of(job: Job) -> Input {
    match job.run(&Verifier::without_memory()) {
        Done::Frozen(bank) => Input::Frozen(bank),
        Done::Shredded {
            shredder,
            sets,
            last_in_slot,
        } => Input::Shredded {
            shredder,
            sets,
            last_in_slot,
        },
        _ => panic!("no transaction waits"),
    }
}

#[test]
fn a_block_freezes_after_its_last_tick_and_its_shreds_wait_for_the_mark() {
    let mut bench = Bench::new();
    let end = TickHeight::end_of(Slot::new(2), 64);
    for before in (0..64).rev() {
        bench.give(Input::Poh(sundog_poh::RecorderEffect::Tick {
            generation: 0,
            height: end.saturating_sub(before),
            num_hashes: 8,
            hash: Hash::new_from_array([1; 32]),
        }));
    }
    let [Effect::MarkLed(last), ..] = bench.effects[..] else {
        panic!("the slots are marked first")
    };
    assert!(bench.producer.freezing().is_some_and(|block| block.bank.is_some()));
    assert_eq!(bench.sets_sent, 0);
    bench.give(Input::Marked(last));
    assert_eq!(bench.sets_sent, 1);

    assert!(bench.producer.is_busy(), "the block has not been handed over yet");
    bench.give(Input::Complete);
    let Some(Effect::Completed(block)) = bench.effects.last() else {
        panic!("the block is handed over")
    };
    assert!(block.frozen.mine && block.frozen.block_id.is_some());
    assert_eq!(block.contents.entries.len(), 64);
    assert!(!bench.producer.is_busy() && bench.producer.has_produced(Slot::new(2)));
    assert!(last > Slot::new(2));
    assert_eq!(
        bench.producer.led_slot_at_shutdown(),
        Some(Slot::new(2)),
        "the later slots were marked, but not begun"
    );
}

#[test]
fn a_leader_slot_that_this_run_skipped_is_left_to_replay() {
    let mut bench = Bench::new();
    assert_eq!(
        [1, 2].map(|slot| bench.producer.has_produced(Slot::new(slot))),
        [false, true]
    );

    bench.give(Input::LeaveToReplay(Slot::new(2)));
    assert!(!bench.producer.has_produced(Slot::new(2)));
}

#[test]
fn the_next_batch_is_shredded_as_soon_as_the_one_before_it_is_done() {
    let mut bench = Bench::new();
    let now = bench.fixture.now;
    // More ticks than one batch holds, so that two batches are queued.
    for _ in 0..1_300 {
        let tick = Entry {
            num_hashes: 8,
            ..Entry::default()
        };
        bench.producer.broadcast.push(now, tick, 20, false);
    }
    bench.producer.broadcast.push(now, Entry::default(), 64, true);
    let first = bench
        .step(Input::Timeout)
        .pop()
        .expect("the first batch is shredded at once");
    assert!(matches!(bench.step(result_of(first))[..], [Job::Shred(_)]));
}

#[test]
fn a_block_on_a_pruned_parent_is_abandoned_and_its_late_batch_is_left_out() {
    let mut bench = Bench::new();
    let bank = bench.take_bank();
    let forks = &mut bench.fixture.forks;
    assert!(forks.insert(empty_block(forks, 4, 0)));
    forks.set_root(Slot::new(4));
    bench.give(Input::Pruned);
    assert!(matches!(bench.effects[..], [_, Effect::Abandoned { slot, .. }, ..] if slot == Slot::new(2)));

    bench.begin(5, 4);
    let executed = Box::new(bank.execute(&[]));
    bench.give(Input::Executed(Box::new(ExecutedBatch {
        bank,
        transactions: Vec::new(),
        executed,
        left: Vec::new(),
    })));
    assert_eq!(
        bench
            .producer
            .block()
            .and_then(|block| block.bank.as_ref())
            .map(|bank| bank.slot()),
        Some(Slot::new(5))
    );
}

/// Completes a batch of two transfers, of which only the first fits. Returns whether the second is retried in the same
/// block.
fn is_retried_after(is_first_valid: bool) -> bool {
    use sundog_gulfstream::{Effect as PoolEffect, Input as PoolInput};
    let mut bench = Bench::new();
    let bank = bench.take_bank();
    let blockhash = if is_first_valid {
        bank.last_blockhash()
    } else {
        Hash::default()
    };
    let (payer, recipient) = &bench.fixture.keys[0];
    let transfer = |lamports| payments::transfer(payer, &solana_signer::Signer::pubkey(recipient), lamports, blockhash);
    let packets = vec![
        encode_transaction(&transfer(1)).into(),
        encode_transaction(&transfer(2)).into(),
    ];

    let now = bench.fixture.now;
    let pool = &mut bench.pool;
    let mut effects = Vec::new();
    pool.handle(
        now,
        PoolInput::Leading {
            slot: Some(bank.slot()),
        },
        &mut effects,
    );
    pool.handle(
        now,
        PoolInput::Packets {
            source: Source::Client(None),
            packets,
        },
        &mut effects,
    );
    let Some(PoolEffect::Check { id, packets }) = effects.pop() else {
        panic!("the packets are checked")
    };
    let results = check_packets(&packets, &Verifier::without_memory());
    pool.handle(now, PoolInput::Checked { id, results }, &mut effects);

    let mut transactions = pool.take(2, usize::MAX);
    let left = transactions.split_off(1);
    assert_eq!(left.len(), 1);
    let executed = Box::new(bank.execute(vec![transactions[0].transaction().clone()]));
    let jobs = bench.step(Input::Executed(Box::new(ExecutedBatch {
        bank,
        transactions,
        executed,
        left,
    })));
    bench.pool.held() == 1 || matches!(jobs[..], [Job::Execute { .. }])
}

#[test]
fn a_transaction_that_a_rejected_one_displaced_does_not_wait_for_the_next_block() {
    assert!(is_retried_after(false));
    assert!(!is_retried_after(true), "the block is really full");
}

#[test]
#[should_panic(expected = "slot 2 is led a second time")]
fn leading_a_slot_of_an_earlier_run_violates_an_invariant() {
    let mut bench = Bench::new();
    bench.producer = BlockProducer::new(Some(Slot::new(3)), bench.fixture.boot.recorder());
    bench.begin(2, 1);
}
