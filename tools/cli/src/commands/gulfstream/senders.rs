//! Prints what became of each sender's transactions, as tables or as CSV.

use sundog_reports::{
    queries::{
        senders::{Grouping, LossRow, SenderReport, SenderRow},
        text::grouped,
    },
    telemetry::trace::Names,
};
use sundog_terminal::{
    say,
    table::{Column, Table},
};
use sundog_types::quote::printable;

/// The most senders in the tables. JSON and CSV have them all.
const ROWS_MAX: usize = 12;

const CSV_COLUMNS: &str = "address received landed pending lost latency_mean latency_p50 latency_p90 latency_max \
    reason leader transactions winning_price";

/// A table of the senders, and one of their losses.
pub(super) fn lines(report: &SenderReport, names: Names<'_>) -> Vec<String> {
    let heading = match report.by {
        Grouping::Sender => "sender",
        Grouping::Payer => "payer",
    };
    let shown = &report.rows[..report.rows.len().min(ROWS_MAX)];

    let mut columns =
        ["", "received", "landed", "pending", "lost", "slots: p50", "p90"].map(|head| Column::right(head, 0));
    columns[0] = Column::left(heading, 0);
    let mut lines = Table::new(columns, shown.iter().map(summary).collect()).lines(usize::MAX);
    if shown.len() < report.rows.len() {
        lines.push(format!(
            "and {} more, which --csv lists",
            grouped((report.rows.len() - shown.len()) as u64)
        ));
    }

    let mut losses = Vec::new();
    for row in shown {
        for loss in &row.losses {
            let leader = printable(names.of_identity(&loss.leader)).to_string();
            losses.push([
                printable(&row.address).to_string(),
                grouped(loss.transactions),
                leader,
                reason(loss),
            ]);
        }
    }
    if !losses.is_empty() {
        let columns = [
            Column::left(heading, 0),
            Column::right("lost", 0),
            Column::left("leader", 0),
            Column::left("reason", 0),
        ];
        lines.push(String::new());
        lines.extend(Table::new(columns, losses).lines(usize::MAX));
    }

    if let Some(slot) = report.first_slot {
        lines.extend([
            String::new(),
            format!("These transactions arrived from slot {slot} on."),
        ]);
    }
    lines
}

fn summary(row: &SenderRow) -> [String; 7] {
    let [p50, p90] = match row.latency_slots {
        Some(latency) => [latency.p50, latency.p90].map(grouped),
        None => Default::default(),
    };
    let [received, landed, pending, lost] = [row.received, row.landed, row.pending, row.lost].map(grouped);
    [
        printable(&row.address).to_string(),
        received,
        landed,
        pending,
        lost,
        p50,
        p90,
    ]
}

fn reason(loss: &LossRow) -> String {
    let code = printable(&loss.reason);
    match loss.winning_price {
        Some(price) => format!("{code}; {} micro-lamports would have won", grouped(price)),
        None => code.to_string(),
    }
}

/// Prints a line for each loss, with its sender's totals, and one for each sender without losses.
pub(super) fn print_csv(report: &SenderReport) -> anyhow::Result<()> {
    let mut writer = csv::Writer::from_writer(Vec::new());
    writer.write_record(CSV_COLUMNS.split(' '))?;
    for row in &report.rows {
        let latency = row.latency_slots;
        let totals = (&row.address, row.received, row.landed, row.pending, row.lost);
        let slots = (
            latency.map(|of| of.mean),
            latency.map(|of| of.p50),
            latency.map(|of| of.p90),
            latency.map(|of| of.max),
        );

        if row.losses.is_empty() {
            writer.serialize((totals, slots, [""; 4]))?;
        }
        for loss in &row.losses {
            writer.serialize((
                totals,
                slots,
                (&loss.reason, &loss.leader, loss.transactions, loss.winning_price),
            ))?;
        }
    }

    say(String::from_utf8(writer.into_inner()?)?.trim_end());
    Ok(())
}
