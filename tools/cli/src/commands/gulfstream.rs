//! `sundog gulfstream`: forwarded transactions beside the leader schedule.

use crate::{printer::print_page, query::nodes::Target};
use clap::Args;
use serde::{Deserialize, Serialize};
use serde_json::json;
use sundog_terminal::{
    say_json,
    screen::Screen,
    table::{Column, Table},
};
use sundog_watch::trace::grouped;

/// The most senders that are named in one row.
const SENDERS_MAX: usize = 3;

/// Arguments of `sundog gulfstream`.
#[derive(Args)]
#[command(after_help = "Examples:
  sundog gulfstream
  sundog gulfstream --json")]
pub struct GulfstreamArgs {
    #[command(flatten)]
    target: Target,
}

/// One node's answer.
#[derive(Serialize, Deserialize)]
struct Report {
    #[serde(default)]
    name: String,
    slot: u64,
    #[serde(skip_serializing)]
    schedule: Vec<Window>,
    forwards: Vec<Forwards>,
    totals: Totals,
}

/// The consecutive slots of one leader.
#[derive(Serialize, Deserialize)]
struct Window {
    first_slot: u64,
    last_slot: u64,
    leader: String,
}

/// What was sent to one leader during one slot.
#[derive(Serialize, Deserialize)]
struct Forwards {
    slot: u64,
    to: String,
    /// The next slot of that leader.
    leader_slot: Option<u64>,
    transactions: u64,
}

#[derive(Serialize, Deserialize)]
struct Totals {
    submitted: u64,
    forwarded: u64,
    retried: u64,
    landed: u64,
    lost: u64,
    waiting: u64,
}

/// Runs `sundog gulfstream`.
pub fn run(args: &GulfstreamArgs) -> anyhow::Result<()> {
    let nodes = args.target.nodes()?;
    let names = nodes.names();
    let named = |(node, report)| Report { name: names.of(node).to_owned(), ..report };
    let reports: Vec<Report> = nodes.gulfstream()?.into_iter().map(named).collect();
    let newest = reports.iter().max_by_key(|report| report.slot).expect("a node responded");
    if args.target.json {
        say_json(&json!({"slot": newest.slot, "schedule": newest.schedule, "nodes": reports}));
        return Ok(());
    }

    let mut rows = Vec::new();
    for window @ Window { first_slot, last_slot, leader } in &newest.schedule {
        let now = if window.contains(newest.slot) { "now ▸ " } else { "" };
        rows.push([
            format!("{now}{first_slot}–{last_slot}"),
            names.of_identity(leader).to_owned(),
            senders(window, &reports),
        ]);
    }
    let is_idle = rows.iter().all(|[.., senders]| senders.is_empty());
    let columns =
        [Column::right("slots", 0), Column::left("leader", 0), Column::left("transactions forwarded to it", 0)];
    let mut lines = Table::new(columns, rows).lines(usize::MAX);

    lines.push(String::new());
    lines.extend(totals(&reports));
    if is_idle {
        lines.extend([
            String::new(),
            "Nothing was forwarded for these slots. `sundog trace` sends a transfer.".to_owned(),
        ]);
    }
    print_page(["Gulf Stream", "sends transactions to the upcoming leaders; there is no mempool"], &lines);
    Ok(())
}

impl Window {
    fn contains(&self, slot: u64) -> bool {
        (self.first_slot..=self.last_slot).contains(&slot)
    }
}

fn senders(window: &Window, reports: &[Report]) -> String {
    let mut parts = Vec::new();
    let mut total = 0_u64;
    for report in reports {
        let rows = report.forwards.iter().filter(|row| row.leader_slot.is_some_and(|slot| window.contains(slot)));
        let count = rows.map(|row| row.transactions).fold(0, u64::saturating_add);
        if count > 0 {
            parts.push(format!("{} from {}", grouped(count), report.name));
            total = total.saturating_add(count);
        }
    }
    if parts.len() > SENDERS_MAX { format!("{} from {} nodes", grouped(total), parts.len()) } else { parts.join(", ") }
}

fn totals(reports: &[Report]) -> Vec<String> {
    let mut columns =
        ["", "from RPC", "forwards", "retries", "landed", "lost", "waiting"].map(|head| Column::right(head, 1));
    columns[0] = Column::left("since start", 0);
    let row = |report: &Report| {
        let Totals { submitted, forwarded, retried, landed, lost, waiting } = report.totals;
        let mut cells = [0, submitted, forwarded, retried, landed, lost, waiting].map(grouped);
        cells[0].clone_from(&report.name);
        cells
    };
    Table::new(columns, reports.iter().map(row).collect()).lines(Screen::now().columns())
}
