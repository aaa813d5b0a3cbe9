//! What became of each sender's transactions, merged from the [`Arrivals`] of all nodes.
//!
//! A transaction counts once, however many nodes got it. Its *latency* is the number of slots from its first arrival at
//! any node to its block. One that reached no node is not counted, because only its sender knows of it.

use super::arrivals::{Arrival, Arrivals, End, Loss};
use serde::Serialize;
use std::{cmp::Reverse, collections::BTreeMap};
use sundog_types::{RpcSlot, compact::CompactSort as _};

/// A forwarded transaction counts as lost only if no node has it this many slots after its last arrival.
const IN_FLIGHT_SLOTS: u64 = 8;

/// What the rows of a report stand for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Grouping {
    /// The identity on the TPU. All transactions over RPC count as `rpc`, and those over UDP as `udp`.
    Sender,
    /// The fee payer.
    Payer,
}

/// The report.
#[derive(Clone, Debug, Serialize)]
pub struct SenderReport {
    pub by: Grouping,
    /// Set if it leaves out the transactions that arrived before this slot.
    pub first_slot: Option<RpcSlot>,
    /// Those with the most transactions come first.
    pub rows: Vec<SenderRow>,
}

/// One sender or payer. Each of its received transactions has landed, is pending or is lost.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct SenderRow {
    pub address: String,
    pub received: u64,
    pub landed: u64,
    pub pending: u64,
    pub lost: u64,
    /// `None` if nothing has landed.
    pub latency_slots: Option<Latency>,
    /// The most frequent come first.
    pub losses: Vec<LossRow>,
}

/// The latency of a row's landed transactions, in slots.
#[derive(Clone, Copy, Debug, PartialEq, Serialize)]
pub struct Latency {
    pub mean: f64,
    pub p50: u64,
    pub p90: u64,
    pub max: u64,
}

/// The transactions that one leader lost for one reason.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct LossRow {
    /// Its code.
    pub reason: String,
    /// Its identity.
    pub leader: String,
    pub transactions: u64,
    /// For `outbid`, the compute unit price with which all of them would have won, in micro-lamports.
    pub winning_price: Option<u64>,
}

/// One node's record of a transaction.
#[derive(Clone, Copy)]
struct Record<'a> {
    node: &'a Arrivals,
    arrival: &'a Arrival,
}

impl<'a> Record<'a> {
    fn word(self, index: usize) -> &'a str {
        self.node.words.get(index).map_or("unknown", String::as_str)
    }
}

enum Fate<'a> {
    Landed(RpcSlot),
    Pending,
    Lost(Record<'a>, Loss),
}

/// A row while it is being counted.
#[derive(Default)]
struct Tally<'a> {
    latencies: Vec<u64>,
    pending: u64,
    /// By reason and leader.
    losses: BTreeMap<[&'a str; 2], LossRow>,
}

impl SenderReport {
    /// Merges the nodes' transactions that arrived from the slot `since` on.
    #[must_use]
    pub fn of(nodes: &[Arrivals], by: Grouping, since: Option<RpcSlot>) -> Self {
        let mut records = BTreeMap::<u64, Vec<Record<'_>>>::new();
        for node in nodes {
            for arrival in &node.transactions {
                records.entry(arrival.id).or_default().push(Record { node, arrival });
            }
        }

        // Where one node's records end, the others' could give a wrong sender or reason.
        let first_slot = nodes.iter().filter_map(|node| node.first_slot).chain(since).max();
        let mut tallies = BTreeMap::<&str, Tally<'_>>::new();
        for records in records.values() {
            let origin = records
                .iter()
                .min_by_key(|record| (record.arrival.is_forwarded, record.arrival.slot));
            let origin = *origin.expect("each transaction has a record");
            if first_slot.is_some_and(|first| origin.arrival.slot < first) {
                continue;
            }

            let address = match by {
                Grouping::Sender => origin.word(origin.arrival.sender),
                Grouping::Payer => origin.word(origin.arrival.payer),
            };
            tallies
                .entry(address)
                .or_default()
                .add(origin.arrival.slot, fate(records));
        }

        let mut rows: Vec<SenderRow> = tallies
            .into_iter()
            .map(|(address, tally)| tally.into_row(address))
            .collect();
        rows.compact_sort_by_key(|row| Reverse(row.received));
        Self { by, first_slot, rows }
    }
}

fn fate<'a>(records: &[Record<'a>]) -> Fate<'a> {
    let mut is_expired = false;
    let mut may_land = false;
    let mut worst: Option<(Record<'a>, Loss)> = None;
    for record in records {
        let loss = match record.arrival.end {
            End::Landed(slot) => return Fate::Landed(slot),
            End::Waiting => {
                may_land = true;
                continue;
            }
            End::Left(loss) => {
                may_land |= record.node.slot.get() < record.arrival.slot.get().saturating_add(IN_FLIGHT_SLOTS);
                loss
            }
            End::Expired(loss) => {
                is_expired = true;
                loss
            }
        };
        if worst.is_none_or(|(_, worst)| loss.blame > worst.blame) {
            worst = Some((*record, loss));
        }
    }

    match worst {
        Some((record, loss)) if is_expired || !may_land => Fate::Lost(record, loss),
        _ => Fate::Pending,
    }
}

impl<'a> Tally<'a> {
    fn add(&mut self, arrived_in: RpcSlot, fate: Fate<'a>) {
        match fate {
            Fate::Landed(slot) => self.latencies.push(slot.get().saturating_sub(arrived_in.get())),
            Fate::Pending => self.pending += 1,
            Fate::Lost(record, loss) => {
                let reason = record.word(loss.reason);
                let leader = record.word(loss.leader);
                let row = self.losses.entry([reason, leader]).or_insert_with(|| LossRow {
                    reason: reason.to_owned(),
                    leader: leader.to_owned(),
                    transactions: 0,
                    winning_price: None,
                });
                row.transactions += 1;
                row.winning_price = row.winning_price.max(loss.winning_price);
            }
        }
    }

    fn into_row(self, address: &str) -> SenderRow {
        let mut losses: Vec<LossRow> = self.losses.into_values().collect();
        losses.compact_sort_by_key(|loss| Reverse(loss.transactions));

        let landed = self.latencies.len() as u64;
        let lost = losses.iter().map(|loss| loss.transactions).sum();
        SenderRow {
            address: address.to_owned(),
            received: landed + self.pending + lost,
            landed,
            pending: self.pending,
            lost,
            latency_slots: Latency::of(self.latencies),
            losses,
        }
    }
}

impl Latency {
    fn of(mut slots: Vec<u64>) -> Option<Self> {
        slots.sort_unstable();
        let max = *slots.last()?;
        let percentile = |percent: usize| slots[(slots.len() * percent).div_ceil(100) - 1];
        let mean = slots.iter().map(|slots| *slots as f64).sum::<f64>() / slots.len() as f64;
        Some(Self {
            mean: (mean * 100.0).round() / 100.0,
            p50: percentile(50),
            p90: percentile(90),
            max,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const WORDS: [&str; 7] = [
        "bot",
        "payer",
        "relay",
        "leader",
        "not_delivered",
        "outbid",
        "not_leading_soon",
    ];

    fn word(text: &str) -> usize {
        WORDS.iter().position(|word| *word == text).unwrap()
    }

    fn loss(reason: &str, blame: u8, winning_price: Option<u64>) -> Loss {
        Loss {
            reason: word(reason),
            leader: word("leader"),
            blame,
            winning_price,
        }
    }

    /// A node in slot 100, whose transactions all came from one sender. Each has an id, a slot and an end.
    fn node(sender: &str, transactions: &[(u64, u64, End)]) -> Arrivals {
        let arrival = |&(id, slot, end)| Arrival {
            id,
            slot: RpcSlot::new(slot),
            sender: word(sender),
            payer: word("payer"),
            is_forwarded: sender == "relay",
            end,
        };
        Arrivals {
            slot: RpcSlot::new(100),
            first_slot: None,
            words: WORDS.map(String::from).to_vec(),
            transactions: transactions.iter().map(arrival).collect(),
        }
    }

    fn landed(slot: u64) -> End {
        End::Landed(RpcSlot::new(slot))
    }

    fn only_row(nodes: &[Arrivals]) -> SenderRow {
        let [row] = SenderReport::of(nodes, Grouping::Sender, None).rows.try_into().unwrap();
        row
    }

    #[test]
    fn a_forwarded_transaction_counts_once_for_its_first_sender_and_from_its_first_arrival() {
        let passed_on = End::Left(loss("not_delivered", 1, None));
        let nodes = [
            node("relay", &[(1, 11, landed(12)), (2, 20, landed(27))]),
            node("bot", &[(1, 10, passed_on), (2, 20, passed_on)]),
        ];
        let row = only_row(&nodes);
        assert_eq!((&*row.address, row.received, row.landed), ("bot", 2, 2));
        assert_eq!(
            row.latency_slots,
            Some(Latency {
                mean: 4.5,
                p50: 2,
                p90: 7,
                max: 7
            })
        );
        assert_eq!(SenderReport::of(&nodes, Grouping::Payer, None).rows[0].address, "payer");
    }

    #[test]
    fn a_transaction_is_pending_while_any_node_may_land_it_but_never_after_it_has_expired() {
        let dropped = loss("not_leading_soon", 2, None);
        let counts = |slot, first, second| {
            let row = only_row(&[node("bot", &[(1, slot, first)]), node("bot", &[(1, slot, second)])]);
            [row.pending, row.lost]
        };
        assert_eq!(counts(10, End::Left(dropped), End::Waiting), [1, 0]);
        assert_eq!(counts(99, End::Left(dropped), End::Left(dropped)), [1, 0]);
        assert_eq!(counts(10, End::Left(dropped), End::Left(dropped)), [0, 1]);
        assert_eq!(counts(10, End::Expired(dropped), End::Waiting), [0, 1]);
    }

    #[test]
    fn the_reason_with_the_most_blame_counts_with_the_price_that_would_have_won_them_all() {
        let passed_on = End::Expired(loss("not_delivered", 1, None));
        let outbid = |price| End::Expired(loss("outbid", 3, Some(price)));
        let row = only_row(&[
            node("bot", &[(1, 10, passed_on), (2, 10, passed_on), (3, 10, passed_on)]),
            node("relay", &[(1, 10, outbid(700)), (2, 10, outbid(500))]),
        ]);
        let losses = row
            .losses
            .iter()
            .map(|loss| (&*loss.reason, loss.transactions, loss.winning_price));
        assert_eq!(
            Vec::from_iter(losses),
            [("outbid", 2, Some(700)), ("not_delivered", 1, None)]
        );
    }

    #[test]
    fn the_report_starts_where_every_node_has_its_records_or_where_the_user_asks() {
        let mut nodes = [
            node("bot", &[(1, 10, landed(11)), (2, 20, landed(21)), (3, 30, landed(31))]),
            node("bot", &[]),
        ];
        nodes[1].first_slot = Some(RpcSlot::new(15));
        let received =
            |since: u64| SenderReport::of(&nodes, Grouping::Sender, Some(RpcSlot::new(since))).rows[0].received;
        assert_eq!([received(0), received(25)], [2, 1]);
    }
}
