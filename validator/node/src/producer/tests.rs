//! Block production, without a node.

use super::*;
use crate::{
    Done,
    fixture::{Fixture, empty_block},
    outbox::{Outbox, Routed},
};
use solana_instruction::{AccountMeta, Instruction};
use sundog_gulfstream::{Effect as PoolEffect, GulfstreamConfig, Input as PoolInput, Source, check_packets};
use sundog_types::{
    Machine as _, Pubkey, TickHeight, executed::StatusMeta, payments, sign::Verifier, transaction::encode_transaction,
};

const COMPUTE_BUDGET: Pubkey = Pubkey::from_str_const("ComputeBudget111111111111111111111111111111");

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

    /// Gives Gulf Stream this many transfers for our block.
    fn hold_transfers(&mut self, count: u64, blockhash: Hash) {
        let (payer, recipient) = &self.fixture.keys[0];
        let recipient = solana_signer::Signer::pubkey(recipient);
        let packet = |lamports| encode_transaction(&payments::transfer(payer, &recipient, lamports, blockhash)).into();

        let now = self.fixture.now;
        let slot = self.producer.last_begun();
        let mut effects = Vec::new();
        self.pool.handle(now, PoolInput::Leading { slot }, &mut effects);
        let input = PoolInput::Packets {
            source: Source::Client(None),
            packets: (1..=count).map(packet).collect(),
        };
        self.pool.handle(now, input, &mut effects);
        while let Some(PoolEffect::Check { id, packets }) = effects.pop() {
            let results = check_packets(&packets, &Verifier::without_memory());
            self.pool.handle(now, PoolInput::Checked { id, results }, &mut effects);
        }
        assert_eq!(self.pool.held() as u64, count);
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
        Done::Executed {
            bank,
            transactions,
            executed,
            left,
            untried,
        } => Input::Executed(Box::new(ExecutedBatch {
            bank,
            transactions,
            executed,
            left,
            untried,
        })),
        _ => panic!("the producer has no other jobs"),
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
        untried: Vec::new(),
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
    let mut bench = Bench::new();
    let bank = bench.take_bank();
    let blockhash = if is_first_valid {
        bank.last_blockhash()
    } else {
        Hash::default()
    };
    bench.hold_transfers(2, blockhash);

    let pool = &mut bench.pool;
    let mut transactions = pool.take(2, usize::MAX);
    let left = transactions.split_off(1);
    assert_eq!(left.len(), 1);
    let executed = Box::new(bank.execute(vec![transactions[0].transaction().clone()]));
    let jobs = bench.step(Input::Executed(Box::new(ExecutedBatch {
        bank,
        transactions,
        executed,
        left,
        untried: Vec::new(),
    })));
    bench.pool.held() == 1 || matches!(jobs[..], [Job::Execute { .. }])
}

#[test]
fn a_transaction_that_a_rejected_one_displaced_does_not_wait_for_the_next_block() {
    assert!(is_retried_after(false));
    assert!(!is_retried_after(true), "the block is really full");
}

/// A producer that has executed one batch of 200 transfers.
fn after_a_long_batch() -> Bench {
    let mut bench = Bench::new();
    let bank = bench.take_bank();
    bench.hold_transfers(200, bank.last_blockhash());
    let transactions = bench.pool.take(200, usize::MAX);
    bench.give(result_of(Job::Execute { bank, transactions }));
    bench
}

fn record_entry(bench: &mut Bench) {
    let block = bench.producer.block().expect("a block is in production");
    let hash = block.next_mixin().expect("an entry waits");
    bench.give(Input::Poh(sundog_poh::RecorderEffect::Recorded {
        generation: 0,
        id: 0,
        entries: vec![(1, hash)],
    }));
}

#[test]
fn a_long_batch_is_recorded_and_committed_as_entries_of_64_transactions() {
    let mut bench = after_a_long_batch();
    for committed in [64, 128, 192, 200] {
        record_entry(&mut bench);
        let block = bench.producer.block().unwrap();
        assert_eq!(block.contents.transactions.len(), committed);
        assert_eq!(block.is_idle(), committed == 200);
    }

    let block = bench.producer.block().unwrap();
    let lengths = block.contents.entries.iter().map(|entry| entry.transactions);
    assert_eq!(Vec::from_iter(lengths), [64, 64, 64, 8]);
}

#[test]
fn only_the_start_of_a_long_batch_can_lose_its_place_in_the_block_by_what_others_request() {
    let mut bench = Bench::new();
    let bank = bench.take_bank();
    let (payer, recipient) = &bench.fixture.keys[0];
    let addresses = [payer, recipient].map(solana_signer::Signer::pubkey);
    let packet = |lamports| {
        let limit = Instruction::new_with_bincode(COMPUTE_BUDGET, &(2_u8, 1_400_000_u32), Vec::new());
        let pay = Instruction::new_with_bincode(
            Pubkey::default(),
            &(2_u32, lamports),
            vec![
                AccountMeta::new(addresses[0], true),
                AccountMeta::new(addresses[1], false),
            ],
        );
        encode_transaction(&payments::signed(payer, &[limit, pay], bank.last_blockhash())).into()
    };
    let packets = Vec::from_iter((1..=100_u64).map(packet));
    let checked = check_packets(&packets, &Verifier::without_memory());
    let transactions = checked.into_iter().flatten().collect();

    let Input::Executed(batch) = result_of(Job::Execute { bank, transactions }) else {
        panic!("the batch is executed")
    };
    assert!(!batch.transactions.is_empty() && !batch.left.is_empty());
    assert_eq!(batch.transactions.len() + batch.left.len(), 64);
    assert_eq!(batch.untried.len(), 36);
}

#[test]
fn the_rest_of_a_batch_goes_back_to_gulf_stream_without_a_trace_in_the_bank() {
    let mut bench = after_a_long_batch();
    let recipient = solana_signer::Signer::pubkey(&bench.fixture.keys[0].1);
    let before = bench.fixture.forks.root_bank().balance(&recipient);
    record_entry(&mut bench);
    assert!(bench.producer.block.as_mut().unwrap().cancel_batch(&mut bench.pool));

    let entry = &bench.producer.block().unwrap().contents.transactions;
    let paid = |meta: &StatusMeta| meta.post_balances[1] - meta.pre_balances[1];
    let paid: u64 = entry.iter().map(|executed| paid(&executed.meta)).sum();
    assert_eq!(entry.len(), 64);
    assert_eq!(bench.pool.held(), 136);
    assert_eq!(bench.take_bank().balance(&recipient) - before, paid);
}

#[test]
#[should_panic(expected = "slot 2 is led a second time")]
fn leading_a_slot_of_an_earlier_run_violates_an_invariant() {
    let mut bench = Bench::new();
    bench.producer = BlockProducer::new(Some(Slot::new(3)), bench.fixture.boot.recorder());
    bench.begin(2, 1);
}
