//! A leader on a slow machine, whose clients send more than it can execute. One transaction in ten pays less.

use crate::{Effect, Gulfstream, GulfstreamConfig, Input, Source, VerifiedTransaction, samples};
use std::{collections::VecDeque, time::Duration};
use sundog_types::{Machine, Now, Pubkey, Slot};

const SLOT: Duration = Duration::from_millis(400);
/// The leader executes one batch in each step.
const STEPS_PER_SLOT: u32 = 40;
const BATCH: usize = 8;
const PER_SLOT: usize = BATCH * STEPS_PER_SLOT as usize;
const SLOTS: u64 = 20;

struct Leader {
    gulfstream: Gulfstream,
    now: Now,
    sent: u64,
    /// Sent transactions, which stand in for the results of verification.
    unchecked: VecDeque<VerifiedTransaction>,
    executed: usize,
    longest_wait: Duration,
}

impl Leader {
    fn new() -> Self {
        let gulfstream = Gulfstream::new(GulfstreamConfig::default(), Pubkey::from([1; 32]), [3; 32]);
        Self {
            gulfstream,
            now: Now::default(),
            sent: 0,
            unchecked: VecDeque::new(),
            executed: 0,
            longest_wait: Duration::ZERO,
        }
    }

    fn handle(&mut self, input: Input) {
        let mut effects = Vec::new();
        self.gulfstream.handle(self.now, input, &mut effects);
        self.gulfstream.check_invariants();
        for effect in effects {
            if let Effect::Check { id, packets } = effect {
                let results = self.unchecked.drain(..packets.len()).map(Ok).collect();
                self.handle(Input::Checked { id, results });
            }
        }
    }

    fn send(&mut self, count: usize) {
        let mut packets = Vec::new();
        for _ in 0..count {
            self.sent += 1;
            // The number also goes into the price, so that no two messages are the same.
            let price = if self.sent.is_multiple_of(10) {
                self.sent
            } else {
                1_000_000_000 - self.sent
            };
            let transaction = samples::unsigned(self.sent, price);
            packets.push(transaction.packet().clone());
            self.unchecked.push_back(transaction);
        }
        self.handle(Input::Packets {
            source: Source::Client(None),
            packets,
        });
    }

    /// Leads slot after slot. `clients` says how many transactions arrive in each step.
    fn lead(&mut self, clients: impl Fn(&Gulfstream) -> usize) {
        for slot in 0..SLOTS {
            self.handle(Input::Leading {
                slot: Some(Slot::new(slot)),
            });
            for _ in 0..STEPS_PER_SLOT {
                self.now = self.now.after(SLOT / STEPS_PER_SLOT);
                self.send(clients(&self.gulfstream));
                for transaction in self.gulfstream.take(BATCH, usize::MAX) {
                    self.executed += 1;
                    self.note_wait(&transaction);
                }
            }
            self.handle(Input::Leading { slot: None });
            self.handle(Input::Confirmed { after: Duration::ZERO });
        }
        for transaction in self.gulfstream.take(usize::MAX, usize::MAX) {
            self.note_wait(&transaction);
        }
    }

    fn note_wait(&mut self, transaction: &VerifiedTransaction) {
        let wait = self.now.since(transaction.held_since().expect("it was held"));
        self.longest_wait = self.longest_wait.max(wait);
    }
}

#[test]
fn paced_clients_keep_a_slow_leader_busy_and_its_queue_short() {
    let mut leader = Leader::new();
    leader.lead(|gulfstream| gulfstream.clients_per_slot() as usize / STEPS_PER_SLOT as usize);
    assert!(
        leader.executed >= PER_SLOT * SLOTS as usize * 99 / 100,
        "{}",
        leader.executed
    );
    assert!(leader.longest_wait <= 3 * SLOT / 2, "{:?}", leader.longest_wait);
}

#[test]
fn a_node_that_does_not_lead_reads_little_more_than_the_cluster_confirms() {
    let mut node = Leader::new();
    node.handle(Input::Confirmed { after: Duration::ZERO });
    node.handle(Input::Landed {
        block_height: 1,
        signatures: vec![Default::default(); 1_000],
    });
    assert_eq!(node.gulfstream.clients_per_slot(), 1_250);
    node.handle(Input::Leading {
        slot: Some(Slot::new(2)),
    });
    assert!(node.gulfstream.clients_per_slot() >= 3_000);
}

#[test]
fn a_long_queue_is_a_backlog_only_once_a_block_has_left_it_behind() {
    let mut node = Leader::new();
    node.handle(Input::Leading { slot: Some(Slot::ZERO) });
    node.send(300);
    node.now = node.now.after(4 * SLOT);
    node.handle(Input::Confirmed { after: Duration::ZERO });
    assert_eq!((node.gulfstream.held(), node.gulfstream.clients_per_slot()), (300, 64));

    node.handle(Input::Leading { slot: None });
    assert_eq!((node.gulfstream.held(), node.gulfstream.clients_per_slot()), (300, 8));
}

/// RPC admits a transaction whenever one has landed, so the queue never drains.
fn refill(gulfstream: &Gulfstream) -> usize {
    PER_SLOT.saturating_sub(gulfstream.held())
}

#[test]
fn a_standing_queue_does_not_starve_the_transactions_that_pay_less() {
    let mut leader = Leader::new();
    leader.lead(refill);
    assert!(leader.longest_wait <= 3 * SLOT, "{:?}", leader.longest_wait);
}

/// A leader whose first block has ended with 100 transactions in its buffer.
fn with_leftovers() -> Leader {
    let mut leader = Leader::new();
    leader.handle(Input::Leading { slot: Some(Slot::ZERO) });
    leader.send(100);
    leader.handle(Input::Leading { slot: None });
    leader
}

/// Leads a slot that takes this many transactions, and counts the cheap ones among them.
fn cheap_taken(leader: &mut Leader, slot: u64, count: usize, is_full: bool) -> usize {
    leader.handle(Input::Leading {
        slot: Some(Slot::new(slot)),
    });
    let taken = leader.gulfstream.take(count, usize::MAX);
    assert_eq!(taken.len(), count);
    if is_full {
        leader.gulfstream.note_full_block();
    }
    leader.handle(Input::Leading { slot: None });
    taken
        .iter()
        .filter(|transaction| transaction.price().reward_lamports < 1_000_000)
        .count()
}

#[test]
fn in_blocks_that_run_out_of_compute_units_the_price_alone_decides() {
    for is_full in [true, false] {
        let mut leader = with_leftovers();
        assert_eq!(cheap_taken(&mut leader, 1, 20, is_full), 0);
        assert_eq!(cheap_taken(&mut leader, 2, 20, is_full) == 0, is_full);
    }
}

#[test]
fn a_block_that_took_nothing_does_not_let_cheap_transactions_jump_the_queue() {
    let mut leader = with_leftovers();
    cheap_taken(&mut leader, 1, 0, false);
    assert_eq!(cheap_taken(&mut leader, 2, 40, false), 0);
}
