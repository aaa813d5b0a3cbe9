//! `sundog turbine`: how one block reached every node.

use crate::{
    printer::print_page,
    query::{blocks, nodes::Target},
};
use clap::Args;
use serde::Serialize;
use std::{cmp::Reverse, collections::BTreeMap};
use sundog_console::nodes::Nodes;
use sundog_reports::{
    queries::{
        Unanswered,
        poh::Invalid,
        query,
        shreds::{Arrival, ArrivalPath, ShredKind},
        text::grouped,
    },
    telemetry::trace::counted,
};
use sundog_terminal::{
    say_json,
    screen::Screen,
    table::{Column, Table},
};
use sundog_types::{RpcSlot, Slot, shred::SHREDS_PER_KIND};

/// The most hops that are drawn, the busiest.
const HOPS_MAX: usize = 8;
const BAR_WIDTH: u64 = 24;

/// Arguments of `sundog turbine`.
#[derive(Args)]
#[command(after_help = "Examples:
  sundog turbine    (the newest block)
  sundog turbine 120 --json")]
pub(crate) struct TurbineArgs {
    /// The slot to show. Default: the newest block.
    slot: Option<u64>,
    #[command(flatten)]
    target: Target,
}

#[derive(Default, Serialize)]
struct Spread {
    slot: RpcSlot,
    ledger_slot: Slot,
    leader: String,
    data_shreds: u64,
    /// How many of those are empty.
    padding_shreds: u64,
    /// Whether the leader sent its shreds to every node, without a tree.
    direct: bool,
    invalid: Option<Invalid>,
    /// Whether the block has more shreds than a node records.
    truncated: bool,
    nodes: Vec<Receiver>,
    /// The nodes without a record of the block.
    missing: Vec<String>,
    hops: Vec<Hop>,
}

/// Times are in milliseconds since the block's first shred.
#[derive(Serialize)]
struct Receiver {
    name: String,
    first_ms: u64,
    complete_ms: Option<u64>,
    /// By how they arrived.
    data_shreds: BTreeMap<ArrivalPath, u64>,
}

/// The data and coding shreds that one node accepted from another through the tree.
#[derive(Serialize)]
struct Hop {
    from: String,
    to: String,
    shreds: u64,
}

/// Runs `sundog turbine`.
pub(crate) fn run(args: &TurbineArgs) -> anyhow::Result<()> {
    args.target.show(|nodes| show(args, nodes))
}

fn show(args: &TurbineArgs, nodes: &Nodes) -> anyhow::Result<()> {
    let spread = blocks::find(nodes, args.slot.map(RpcSlot::new), Spread::read)?;
    if args.target.json {
        say_json(&spread);
    } else {
        let mut lines = spread.lines();
        let command = args.target.command(&format!("ledger shreds {}", spread.ledger_slot));
        lines.extend([String::new(), format!("{command} shows each shred at one node.")]);
        let purpose = if spread.direct {
            "needs no tree on this instant chain: the leader sends to every node"
        } else {
            "sends each shred of a block down its own stake-weighted tree"
        };
        print_page(["Turbine", purpose], &lines);
    }
    Ok(())
}

impl Spread {
    fn read(nodes: &Nodes, slot: RpcSlot) -> Result<Option<Self>, Unanswered> {
        let names = nodes.names();
        let (ledger_slot, invalid) =
            blocks::entries(nodes, slot)?.map_or((None, None), |block| (block.ledger_slot, block.invalid));
        let mut timelines = query::shreds(slot).ask(nodes)?;
        // A node that has missed a time travel gives this number to another block.
        timelines.retain(|timeline| {
            ledger_slot
                .zip(timeline.ledger_slot)
                .is_none_or(|(best, own)| best == own)
        });
        let Some(first) = timelines.iter().min_by_key(|timeline| timeline.first_unix_ms) else {
            return Ok(None);
        };
        let mut spread = Self {
            slot,
            leader: names.of_identity(&first.leader).to_owned(),
            ledger_slot: first.ledger_slot.unwrap_or(Slot::new(slot.get())),
            direct: timelines.iter().all(|timeline| timeline.direct),
            invalid,
            ..Self::default()
        };

        for member in &nodes.members {
            let name = member.name.clone();
            let Some(timeline) = timelines.iter().find(|timeline| timeline.node == member.id) else {
                spread.missing.push(name);
                continue;
            };

            let mut data_shreds = BTreeMap::new();
            let mut senders = BTreeMap::new();
            for Arrival { kind, how, from, .. } in &timeline.arrivals {
                if *kind == ShredKind::Data {
                    *data_shreds.entry(*how).or_default() += 1;
                }
                if let Some(from) = from.as_ref().filter(|_| *how == ArrivalPath::Turbine) {
                    *senders.entry(names.of_identity(from).to_owned()).or_default() += 1;
                }
            }
            spread.hops.extend(senders.into_iter().map(|(from, shreds)| Hop {
                from,
                to: name.clone(),
                shreds,
            }));
            spread.data_shreds = spread.data_shreds.max(data_shreds.values().sum());
            spread.padding_shreds = spread.padding_shreds.max(timeline.padding_shreds);
            spread.truncated |= timeline.left_out > 0;

            let first_ms = timeline.first_unix_ms - first.first_unix_ms;
            let complete_ms = timeline.complete_ms.map(|ms| first_ms.saturating_add(ms.into()));
            spread.nodes.push(Receiver {
                name,
                first_ms,
                complete_ms,
                data_shreds,
            });
        }
        spread.nodes.sort_by_key(|node| node.name != spread.leader);
        spread
            .hops
            .sort_by_key(|hop| (Reverse(hop.shreds), hop.from != spread.leader));
        Ok(Some(spread))
    }

    fn introduction(&self) -> Vec<String> {
        let Self { slot, leader, .. } = self;
        let sets = counted(self.data_shreds.div_ceil(SHREDS_PER_KIND as u64), "FEC set");
        let shreds = counted(self.data_shreds, "data shred");
        let mut lines = vec![
            format!(
                "Slot {slot}, led by {leader}: {}{shreds} in {sets}",
                if self.truncated { "the first " } else { "" }
            ),
            "A set has 32 data and 32 coding shreds, and any 32 of them recover the rest.".to_owned(),
        ];
        if self.padding_shreds > 0 {
            let rest = if self.direct {
                "which nodes fill in without receiving it"
            } else {
                "which fills up the sets"
            };
            lines.push(format!(
                "{} of the data shreds are empty padding, {rest}.",
                grouped(self.padding_shreds)
            ));
        }
        if self
            .nodes
            .iter()
            .any(|node| node.data_shreds.contains_key(&ArrivalPath::Recovered))
        {
            lines.push(
                "A node recovers a set as soon as it can, so a recovered shred may only have been late.".to_owned(),
            );
        }
        lines.extend(
            self.invalid
                .iter()
                .map(|invalid| format!("This block is invalid: {}.", invalid.why)),
        );
        lines
    }

    fn lines(&self) -> Vec<String> {
        let leader = &self.leader;
        let mut lines = self.introduction();
        lines.push(String::new());

        let columns = [
            Column::left("node", 0),
            Column::right("first shred", 2),
            Column::right("complete", 1),
            Column::left("data shreds", 0),
        ];
        let mut rows: Vec<_> = self.nodes.iter().map(Receiver::row).collect();
        rows.extend(
            self.missing
                .iter()
                .map(|name| [name, "", "", "no record of this block"].map(str::to_owned)),
        );
        lines.extend(Table::new(columns, rows).lines(Screen::now().columns()));

        let Some(busiest) = self.hops.first() else { return lines };
        let row = |Hop { from, to, shreds }: &Hop| {
            let bar = "▇".repeat((BAR_WIDTH * shreds).div_ceil(busiest.shreds) as usize);
            let kind = if from == leader { "broadcast" } else { "retransmit" };
            [format!("{from} → {to}"), kind.to_owned(), grouped(*shreds), bar]
        };
        let columns = [
            Column::left("hop", 0),
            Column::left("", 1),
            Column::right("shreds", 0),
            Column::left("", 2),
        ];
        lines.push(String::new());
        lines.push("The hops count data and coding shreds together.".to_owned());
        lines.extend(
            Table::new(columns, self.hops.iter().take(HOPS_MAX).map(row).collect()).lines(Screen::now().columns()),
        );
        if self.hops.len() > HOPS_MAX {
            lines.push(format!("… and {} more in --json", self.hops.len() - HOPS_MAX));
        }
        lines
    }
}

impl Receiver {
    fn row(&self) -> [String; 4] {
        const VERBS: [(ArrivalPath, &str); 7] = [
            (ArrivalPath::Own, "produced"),
            (ArrivalPath::Turbine, "received"),
            (ArrivalPath::Recovered, "recovered"),
            (ArrivalPath::Repair, "repaired"),
            (ArrivalPath::Synced, "fetched while catching up"),
            (ArrivalPath::Stored, "read from disk"),
            (ArrivalPath::Padding, "of padding filled in"),
        ];
        let mut counts = Vec::new();
        for (how, verb) in VERBS {
            counts.extend(
                self.data_shreds
                    .get(&how)
                    .map(|count| format!("{} {verb}", grouped(*count))),
            );
        }
        let time = |ms| format!("{} ms", grouped(ms));
        [
            self.name.clone(),
            time(self.first_ms),
            self.complete_ms.map_or("never".to_owned(), time),
            counts.join(", "),
        ]
    }
}
