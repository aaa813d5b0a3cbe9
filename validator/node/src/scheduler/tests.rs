use super::*;
use crate::scheduler::{replay_debt::BLOCKS_MAX, time_model::KINDS_MAX};
use Queue::{Bundles, Transactions, Votes};
use solana_message::{Message, VersionedMessage, compiled_instruction::CompiledInstruction};
use std::time::Duration;
use sundog_types::{Now, Pubkey, Slot};

const HEAVY: Work = Work {
    kind: 1,
    requested_units: 1_400_000,
};
const DEFAULT_LIMIT: Work = Work {
    kind: 2,
    requested_units: 200_000,
};
const PARENT: Slot = Slot::new(1_000);

const fn ms(count: u64) -> Duration {
    Duration::from_millis(count)
}

fn at(count: u64) -> Now {
    Now::default().after(ms(count))
}

/// A scheduler at time 0 of a 400 ms slot.
fn begun(waiting: &[Queue]) -> Scheduler {
    let mut scheduler = Scheduler::default();
    scheduler.begin_block(
        SlotPlan {
            parent: PARENT,
            ends: at(400),
            length: ms(400),
        },
        waiting.iter().copied(),
    );
    scheduler
}

/// Like [`begun`], after a batch in which the heavy kind took as long as an unknown one is expected to.
fn measured(waiting: &[Queue], at_ms: u64) -> Scheduler {
    let mut scheduler = begun(waiting);
    let took = Duration::from_micros(28_100);
    scheduler.finished(at(at_ms), PARENT.next(), vec![(HEAVY, 1_400_000)], took);
    scheduler
}

/// How many of 64 equal transactions go into a batch at this time.
fn batch_size(scheduler: &Scheduler, now_ms: u64, work: Work) -> usize {
    let Ok(mut budget) = scheduler.budget(at(now_ms), Transactions, PARENT) else {
        return 0;
    };
    (0..64).take_while(|_| budget.admit([work])).count()
}

/// Runs one batch in which each transaction uses these units and this time, and returns its size.
fn run(scheduler: &mut Scheduler, work: Work, used: u64, each: Duration) -> usize {
    let size = batch_size(scheduler, 0, work);
    scheduler.finished(at(0), PARENT.next(), vec![(work, used); size], each * size as u32);
    size
}

#[test]
fn batches_grow_to_a_quarter_of_a_slot_on_a_fast_machine_and_shrink_at_once_on_a_slow_one() {
    let mut scheduler = begun(&[]);
    let sizes = [(); 7].map(|()| run(&mut scheduler, HEAVY, 1_400_000, ms(3)));
    assert_eq!(sizes, [1, 10, 19, 25, 28, 31, 32]);

    run(&mut scheduler, HEAVY, 1_400_000, ms(45));
    assert_eq!(batch_size(&scheduler, 0, HEAVY), 2);
    let unknown = Work {
        kind: 9,
        ..DEFAULT_LIMIT
    };
    assert_eq!(
        [&begun(&[]), &scheduler].map(|scheduler| batch_size(scheduler, 0, unknown)),
        [6, 3],
        "an unknown program is as slow"
    );
}

#[test]
fn a_kind_that_has_not_just_been_measured_starts_with_a_small_batch() {
    let mut scheduler = begun(&[Transactions]);
    scheduler.finished(at(0), PARENT.next(), vec![(DEFAULT_LIMIT, 195_000)], ms(4));
    assert_eq!(
        [999, 1_000].map(|now| batch_size(&scheduler, now, DEFAULT_LIMIT)),
        [25, 6]
    );
}

#[test]
fn transactions_that_use_little_of_their_request_fill_whole_batches() {
    let mut scheduler = begun(&[]);
    let sizes = [(); 2].map(|()| run(&mut scheduler, DEFAULT_LIMIT, 5_000, Duration::from_micros(150)));
    assert_eq!(sizes, [6, 64]);
    assert_eq!(
        batch_size(&scheduler, 0, HEAVY),
        1,
        "that says nothing about another program"
    );
}

#[test]
fn a_program_that_has_been_cheap_cannot_surprise_the_leader_with_a_whole_batch_at_the_limit() {
    let mut scheduler = begun(&[]);
    run(&mut scheduler, HEAVY, 5_000, Duration::from_micros(200));
    assert_eq!(batch_size(&scheduler, 0, HEAVY), 14);
}

#[test]
fn the_compilation_of_a_program_is_forgotten_within_a_few_batches() {
    let mut scheduler = begun(&[]);
    scheduler.finished(at(0), PARENT.next(), vec![(DEFAULT_LIMIT, 5_000)], ms(900));
    let sizes = [(); 6].map(|()| run(&mut scheduler, DEFAULT_LIMIT, 5_000, Duration::from_micros(150)));
    assert_eq!((sizes[0], sizes[5]), (1, 64));
}

#[test]
fn a_batch_leaves_the_followers_half_of_the_remaining_time() {
    let sizes = [0, 200, 280, 360, 380, 400].map(|now| batch_size(&measured(&[], 0), now, HEAVY));
    assert_eq!(sizes, [3, 3, 2, 1, 0, 0]);
}

#[test]
fn work_that_is_longer_than_a_slot_runs_alone_and_early() {
    let mut scheduler = begun(&[]);
    run(&mut scheduler, HEAVY, 1_400_000, ms(3_000));
    assert_eq!([0, 200, 201].map(|now| batch_size(&scheduler, now, HEAVY)), [1, 1, 0]);
    assert!(
        scheduler
            .budget(at(0), Bundles, PARENT)
            .expect("there is time")
            .admit([HEAVY; 5])
    );
}

#[test]
fn a_late_block_takes_one_batch_from_each_queue_that_was_waiting() {
    let mut scheduler = measured(&[Transactions], 5_000);
    scheduler.time_up();
    assert_eq!(Vec::from_iter(scheduler.queues()), [Votes, Transactions]);
    assert_eq!(batch_size(&scheduler, 5_000, HEAVY), 3);

    scheduler.started(Votes);
    scheduler.started(Transactions);
    assert_eq!(scheduler.queues().next(), None);
    assert_eq!(
        scheduler.budget(at(5_000), Transactions, PARENT).err(),
        Some(Wait::NextSlot)
    );
}

#[test]
fn busy_queues_take_turns_and_votes_get_every_other_one() {
    let mut scheduler = begun(&[]);
    let turns = [(); 6].map(|()| scheduler.queues().next().inspect(|queue| scheduler.started(*queue)));
    assert_eq!(turns, [Votes, Bundles, Votes, Transactions, Votes, Bundles].map(Some));
}

#[test]
fn a_leader_waits_until_older_work_is_confirmed_but_not_through_a_partition() {
    let wait = |busy: u64, confirmed: u64, now_ms: u64| {
        let mut scheduler = begun(&[Transactions]);
        scheduler.replayed(at(0), Slot::new(busy), ms(150));
        scheduler.finished(at(0), Slot::new(busy), vec![(HEAVY, 1_400_000)], ms(150));
        scheduler.budget(at(now_ms), Transactions, Slot::new(confirmed)).err()
    };
    assert_eq!(wait(999, 998, 0), Some(Wait::Followers));
    assert_eq!(wait(999, 999, 0), None);
    assert_eq!(wait(1_000, 998, 0), None, "the parent's votes are on their way");
    assert_eq!(wait(999, 2_000, 0), None, "another fork is confirmed");
    assert_eq!(
        [12_799, 12_800].map(|now| wait(999, 998, now)),
        [Some(Wait::Followers), None]
    );
}

#[test]
fn work_on_an_abandoned_fork_holds_no_transaction_back() {
    let mut scheduler = begun(&[Transactions]);
    let [root, busy] = [998, 999].map(Slot::new);
    scheduler.replayed(at(0), busy, ms(300));

    scheduler.set_fork(root, |slot| slot != busy);
    assert_eq!(scheduler.budget(at(0), Transactions, root).err(), None);
    scheduler.set_fork(root, |_| true);
    assert_eq!(scheduler.budget(at(0), Transactions, root).err(), Some(Wait::Followers));
}

#[test]
fn the_wait_for_a_block_begins_when_the_followers_could_have_replayed_the_one_before() {
    let mut scheduler = begun(&[Transactions]);
    for slot in [998, 999] {
        scheduler.replayed(at(0), Slot::new(slot), ms(300));
    }
    scheduler.begin_block(
        SlotPlan {
            parent: Slot::new(1_000),
            ends: at(30_000),
            length: ms(400),
        },
        [Transactions],
    );
    let waits = |now| scheduler.budget(at(now), Transactions, Slot::new(997)).err() == Some(Wait::Followers);
    assert_eq!([22_399, 22_400].map(waits), [true, false]);
}

#[test]
fn a_leader_has_at_most_one_and_a_half_slots_of_work_unconfirmed() {
    let wait = |work_ms: [u64; 3]| {
        let mut scheduler = begun(&[Transactions]);
        for (slot, work_ms) in (999..).zip(work_ms) {
            scheduler.replayed(at(0), Slot::new(slot), ms(work_ms));
        }
        scheduler.budget(at(0), Transactions, Slot::new(998)).err()
    };
    assert_eq!(wait([200, 400, 0]), None);
    assert_eq!(wait([200, 400, 1]), Some(Wait::Followers));
    assert_eq!(wait([0, 400, 201]), Some(Wait::Followers));
    assert_eq!(wait([0, 3_000, 0]), None, "one long call counts as a slot");
}

#[test]
fn one_light_transaction_in_each_block_need_not_wait_for_the_followers() {
    let transfer = Work {
        kind: 3,
        requested_units: 10_500,
    };
    let mut scheduler = begun(&[Transactions]);
    scheduler.started(Votes);
    assert!(scheduler.may_skip_wait(transfer) && !scheduler.may_skip_wait(DEFAULT_LIMIT));
    scheduler.started(Transactions);
    assert!(!scheduler.may_skip_wait(transfer));
}

#[test]
fn the_oldest_block_and_the_oldest_kind_are_forgotten_when_the_tables_are_full() {
    let mut scheduler = begun(&[]);
    scheduler.replayed(at(0), Slot::new(1), ms(300));
    for slot in 2..2 + BLOCKS_MAX as u64 {
        assert!(scheduler.budget(at(0), Transactions, Slot::ZERO).is_err());
        scheduler.replayed(at(0), Slot::new(slot), Duration::ZERO);
    }
    assert!(scheduler.budget(at(0), Transactions, Slot::ZERO).is_ok());

    run(&mut scheduler, HEAVY, 1_400_000, ms(3_000));
    for kind in 2..2 + KINDS_MAX as u64 {
        assert_eq!(batch_size(&scheduler, 300, HEAVY), 0);
        scheduler.finished(at(1), PARENT, vec![(Work { kind, ..HEAVY }, 1_400_000)], ms(1));
    }
    assert_eq!(batch_size(&scheduler, 300, HEAVY), 1);
}

#[test]
fn the_kind_follows_the_program_the_instruction_and_the_size_of_the_request() {
    let kind = |program: u8, data: &[u8], units| {
        let instructions = vec![CompiledInstruction {
            program_id_index: 0,
            accounts: Vec::new(),
            data: data.into(),
        }];
        let message = Message {
            account_keys: vec![Pubkey::from([program; 32])],
            instructions,
            ..Message::default()
        };
        Work::of(&VersionedMessage::Legacy(message), units).kind
    };
    let usual = kind(1, &[3, 1], 200_000);
    assert_eq!(usual, kind(1, &[3, 2], 210_000));
    assert!(
        ![
            kind(2, &[3, 1], 200_000),
            kind(1, &[4, 1], 200_000),
            kind(1, &[3, 1], 900_000)
        ]
        .contains(&usual)
    );
}

#[test]
fn a_batch_takes_few_calls_of_a_program_that_has_not_been_measured() {
    let now = Now::default();
    let length = Duration::from_millis(400);
    let mut scheduler = Scheduler::default();
    scheduler.begin_block(
        SlotPlan {
            parent: Slot::ZERO,
            ends: now.after(length),
            length,
        },
        [],
    );

    let call = Work {
        kind: 7,
        requested_units: 1_400_000,
    };
    let mut budget = scheduler
        .budget(now, Queue::Transactions, Slot::ZERO)
        .expect("the slot has just begun");
    assert_eq!((0..40).take_while(|_| budget.admit([call])).count(), 1);
}

#[test]
fn long_batches_at_most_double_and_start_over_after_a_pause() {
    let light = Work {
        kind: 3,
        requested_units: 1_000,
    };
    let mut scheduler = begun(&[]);
    let mut lengths = Vec::new();
    for now_ms in [0, 10, 20, 30, 2_000] {
        let plan = SlotPlan {
            parent: PARENT,
            ends: at(now_ms + 400),
            length: ms(400),
        };
        scheduler.begin_block(plan, []);
        let mut budget = scheduler.budget(at(now_ms), Transactions, PARENT).unwrap();
        let length = (0..).take_while(|_| budget.admit([light])).count();
        scheduler.finished(at(now_ms), PARENT.next(), vec![(light, 1_000); length], ms(1));
        lengths.push(length);
    }
    assert_eq!(lengths, [64, 128, 256, 512, 64]);
}
