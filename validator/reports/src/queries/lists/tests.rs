//! Pages made-up ledgers to their end.

use super::*;
use Standing::{Confirmed, Finalized, Processed, RolledBack};
use proptest::{collection::vec, prelude::*};
use serde_json::json;
use std::ops::Range;

/// Each node's rows, in any order.
struct Ledgers(Vec<Vec<Row>>);

impl Ledgers {
    fn answers(&self, facts: impl Fn(&[Row]) -> serde_json::Value) -> Vec<Answer> {
        let answer = |(node, rows): (u64, &Vec<Row>)| Answer {
            node: NodeId(node),
            facts: facts(rows),
        };
        (0..).zip(&self.0).map(answer).collect()
    }

    /// Every row of every page.
    fn page_through(&mut self, outcome: Option<FeedOutcome>) -> Vec<ListedRow> {
        let mut rows = Vec::new();
        let mut before = None;
        loop {
            let list = List::read(self, before, outcome).unwrap();
            rows.extend(list.rows);
            let Some(older) = list.older else { return rows };
            let older = older.parse().unwrap();
            assert!(before.is_none_or(|before| older < before), "paging must advance");
            before = Some(older);
        }
    }
}

impl ListSource for Ledgers {
    fn pages(&mut self, before: Option<Position>) -> Vec<Answer> {
        self.answers(|rows| {
            let mut rows = rows.to_vec();
            rows.retain(|row| before.is_none_or(|before| row.position() < before));
            rows.sort_by_key(|row| Reverse(row.position()));
            json!({"has_older": rows.len() > PAGE_ROWS, "rows": rows[..rows.len().min(PAGE_ROWS)]})
        })
    }

    fn placements(&mut self, signatures: &[&str]) -> Vec<Answer> {
        assert!(signatures.len() <= PAGE_ROWS);
        self.answers(|rows| {
            json!(Vec::from_iter(
                rows.iter().filter(|row| signatures.contains(&&*row.signature))
            ))
        })
    }
}

/// A block with the payments of these numbers.
fn block(slot: u64, standing: Standing, payments: Range<u32>) -> Vec<Row> {
    let explanation = json!({"instructions": [], "logs": [], "fee": 0, "balances": []});
    let row = |(index, payment): (u32, u32)| {
        let signature = payment.to_string();
        json!({"signature": signature, "slot": slot, "index": index, "standing": standing, "time": 0, "explanation": explanation})
    };
    serde_json::from_value((0..).zip(payments).map(row).collect()).unwrap()
}

fn payments(rows: &[ListedRow]) -> Vec<u32> {
    rows.iter()
        .map(|listed| listed.row.signature.parse().unwrap())
        .collect()
}

fn holders(listed: &ListedRow) -> Vec<u64> {
    let holders = listed.nodes.iter().filter(|listing| listing.standing.is_some());
    holders.map(|listing| listing.node.0).collect()
}

#[test]
fn during_a_partition_both_sides_are_listed_and_older_payments_belong_to_every_node() {
    let shared = block(1, Finalized, 0..5);
    let majority = [shared.clone(), block(8, Confirmed, 5..6)].concat();
    let minority = [shared, block(9, Processed, 6..36)].concat();
    let rows = Ledgers(vec![majority.clone(), majority, minority]).page_through(None);

    assert_eq!(payments(&rows), Vec::from_iter((0..36).rev()));
    assert_eq!(
        [0, 30, 35].map(|row| holders(&rows[row])),
        [&[2][..], &[0, 1], &[0, 1, 2]]
    );
}

#[test]
fn a_payment_that_landed_again_is_not_rolled_back_even_if_no_node_has_both_blocks() {
    let majority = block(20, Finalized, 0..30);
    let minority = block(9, RolledBack, 0..31);
    let mut ledgers = Ledgers(vec![majority, minority]);

    let rows = ledgers.page_through(None);
    assert_eq!(payments(&rows), Vec::from_iter((0..30).rev().chain([30])));
    assert_eq!(payments(&ledgers.page_through(Some(FeedOutcome::RolledBack))), [30]);
}

#[test]
fn a_request_reads_a_bounded_number_of_retried_payments_and_the_next_goes_on() {
    let count = (PAGES_MAX * PAGE_ROWS + 1) as u32;
    let mut ledgers = Ledgers(vec![block(1, Confirmed, 0..count), block(2, Processed, 0..count)]);

    let first = List::read(&mut ledgers, None, None).unwrap();
    assert_eq!((first.rows.len(), first.older.as_deref()), (0, Some("2.1")));
    assert_eq!(ledgers.page_through(None).len(), count as usize);
}

#[test]
fn duplicate_blocks_lose_no_transaction_at_the_end_of_a_page() {
    let mut ledgers = Ledgers(vec![block(1, Processed, 0..30), block(1, Processed, 30..60)]);
    assert_eq!(ledgers.page_through(None).len(), 60);
}

proptest! {
    #[test]
    fn every_payment_is_listed_once_and_as_rolled_back_only_if_it_is_in_no_other_block(
        blocks in vec((0..60_u32, 0..40_u32, any::<bool>(), 1..8_u8), 0..6),
    ) {
        let mut ledgers = Ledgers(vec![Vec::new(); 3]);
        let mut expected = BTreeMap::new();
        for (slot, (first, count, is_lost, nodes)) in (0..).zip(blocks) {
            let standing = if is_lost { RolledBack } else { Processed };
            for node in (0..3).filter(|node| nodes >> node & 1 == 1) {
                ledgers.0[node].extend(block(slot, standing, first..first + count));
            }
            for payment in first..first + count {
                let best = expected.entry(payment).or_insert(standing);
                *best = standing.max(*best);
            }
        }

        let rows = ledgers.page_through(None);
        let mut listed = Vec::from_iter(payments(&rows).into_iter().zip(rows.iter().map(|listed| listed.row.standing)));
        listed.sort();
        prop_assert_eq!(listed, Vec::from_iter(expected));
    }
}
