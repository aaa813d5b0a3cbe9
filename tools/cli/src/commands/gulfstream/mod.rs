//! `sundog gulfstream`: forwarded transactions beside the leader schedule, and what became of each sender's.

mod senders;

use crate::{printer::print_page, query::nodes::Target};
use anyhow::Context as _;
use clap::{
    Args,
    builder::{PossibleValuesParser, TypedValueParser as _},
};
use serde_json::{Value, json};
use sundog_console::nodes::Nodes;
use sundog_reports::queries::{
    Reply,
    gulfstream::{Forwards, GulfStreamReport, Totals, Window},
    query,
    senders::{Grouping, SenderReport},
    text::grouped,
};
use sundog_terminal::{
    say_json,
    screen::Screen,
    table::{Column, Table},
};
use sundog_types::RpcSlot;

/// The most senders that are named in one row.
const SENDERS_MAX: usize = 3;

/// Arguments of `sundog gulfstream`.
#[derive(Args)]
#[command(after_help = "Examples:
  sundog gulfstream
  sundog gulfstream --by payer --since 1200
  sundog gulfstream --csv")]
pub(crate) struct GulfstreamArgs {
    #[command(flatten)]
    target: Target,
    /// Group the transactions by the identity that sent them to the TPU, or by their fee payer.
    #[arg(long, value_name = "GROUP", default_value = "sender")]
    #[arg(value_parser = PossibleValuesParser::new(["sender", "payer"]).map(|by| if by == "payer" { Grouping::Payer } else { Grouping::Sender }))]
    by: Grouping,
    /// Count only the transactions that arrived from this slot on.
    #[arg(long, value_name = "SLOT")]
    since: Option<u64>,
    /// Print only the senders, as CSV, with a line for each reason and leader that lost any of their transactions.
    #[arg(long, conflicts_with = "json")]
    csv: bool,
}

type Report = Reply<GulfStreamReport>;

/// Runs `sundog gulfstream`.
pub(crate) fn run(args: &GulfstreamArgs) -> anyhow::Result<()> {
    args.target.show(|nodes| show(args, nodes))
}

fn show(args: &GulfstreamArgs, nodes: &Nodes) -> anyhow::Result<()> {
    if args.csv {
        return senders::print_csv(&sender_report(args, nodes)?);
    }

    let names = nodes.names();
    let mut reports = query::gulfstream().ask(nodes)?;
    for report in &mut reports {
        report.name = names.of(report.node).to_owned();
    }
    let newest = reports
        .iter()
        .max_by_key(|report| report.slot)
        .context("the nodes are starting; try again")?;

    // A node of an older release has no such report. It is named in a warning, and the rest is still shown.
    let by_sender = sender_report(args, nodes).ok();
    if args.target.json {
        let mut json = to_json(newest, &reports);
        json["senders"] = json!(by_sender);
        say_json(&json);
        return Ok(());
    }

    let mut rows = Vec::new();
    for window @ Window {
        first_slot,
        last_slot,
        leader,
        ..
    } in &newest.schedule
    {
        let now = if window.contains(newest.slot) { "now ▸ " } else { "" };
        rows.push([
            format!("{now}{first_slot}–{last_slot}"),
            names.of_identity(leader).to_owned(),
            forwarders(window, &reports),
        ]);
    }
    let is_idle = rows.iter().all(|[.., senders]| senders.is_empty());
    let columns = [
        Column::right("slots", 0),
        Column::left("leader", 0),
        Column::left("transactions forwarded to it", 0),
    ];
    let mut lines = Table::new(columns, rows).lines(usize::MAX);

    lines.push(String::new());
    lines.extend(totals(&reports));
    if let Some(report) = by_sender.filter(|report| !report.rows.is_empty()) {
        lines.push(String::new());
        lines.extend(senders::lines(&report, names));
    } else if is_idle {
        lines.extend([
            String::new(),
            "Nothing was forwarded for these slots. `sundog trace` sends a transfer.".to_owned(),
        ]);
    }
    print_page(
        [
            "Gulf Stream",
            "sends transactions to the upcoming leaders; there is no mempool",
        ],
        &lines,
    );
    Ok(())
}

fn sender_report(args: &GulfstreamArgs, nodes: &Nodes) -> anyhow::Result<SenderReport> {
    let arrivals: Vec<_> = query::arrivals()
        .ask(nodes)?
        .into_iter()
        .map(|reply| reply.facts)
        .collect();
    Ok(SenderReport::of(&arrivals, args.by, args.since.map(RpcSlot::new)))
}

/// The output leaves out the ledger's slots, which only the dashboard needs.
fn to_json(newest: &Report, reports: &[Report]) -> Value {
    let mut schedule = Vec::new();
    for Window {
        first_slot,
        last_slot,
        leader,
        ..
    } in &newest.schedule
    {
        schedule.push(json!({"first_slot": first_slot, "last_slot": last_slot, "leader": leader}));
    }

    let mut nodes = Vec::new();
    for report in reports {
        let mut forwards = Vec::new();
        for Forwards {
            slot,
            to,
            leader_slot,
            transactions,
            ..
        } in &report.forwards
        {
            forwards.push(json!({"slot": slot, "to": to, "leader_slot": leader_slot, "transactions": transactions}));
        }
        nodes.push(json!({"name": report.name, "slot": report.slot, "forwards": forwards, "totals": report.totals}));
    }
    json!({"slot": newest.slot, "schedule": schedule, "nodes": nodes})
}

fn forwarders(window: &Window, reports: &[Report]) -> String {
    let mut parts = Vec::new();
    let mut total = 0_u64;
    for report in reports {
        let rows = report
            .forwards
            .iter()
            .filter(|row| row.leader_slot.is_some_and(|slot| window.contains(slot)));
        let count = rows.map(|row| row.transactions).fold(0, u64::saturating_add);
        if count > 0 {
            parts.push(format!("{} from {}", grouped(count), report.name));
            total = total.saturating_add(count);
        }
    }
    if parts.len() > SENDERS_MAX {
        format!("{} from {} nodes", grouped(total), parts.len())
    } else {
        parts.join(", ")
    }
}

fn totals(reports: &[Report]) -> Vec<String> {
    let mut columns =
        ["", "from RPC", "forwards", "retries", "landed", "lost", "waiting"].map(|head| Column::right(head, 1));
    columns[0] = Column::left("since start", 0);
    let row = |report: &Report| {
        let Totals {
            submitted,
            forwarded,
            retried,
            landed,
            lost,
            waiting,
        } = report.totals;
        let mut cells = [0, submitted, forwarded, retried, landed, lost, waiting].map(grouped);
        cells[0].clone_from(&report.name);
        cells
    };
    Table::new(columns, reports.iter().map(row).collect()).lines(Screen::now().columns())
}
