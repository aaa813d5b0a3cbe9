//! `sundog poh`: the ticks and entries of one block.

use crate::{
    printer::print_page,
    query::{blocks, nodes::Target},
};
use clap::Args;
use sundog_reports::{
    queries::{
        entries::PohEntry,
        forks::Standing,
        poh::{Invalid, PohBlock},
        text::grouped,
    },
    telemetry::trace::{Names, counted},
};
use sundog_terminal::{
    say_json,
    screen::Screen,
    table::{Column, Table},
};
use sundog_types::RpcSlot;

/// The most rows of the table, so that a busy block fits on a screen.
const ROWS_MAX: usize = 16;
/// The ticks that are drawn: one slot's.
const TICKS_DRAWN: usize = 64;

/// Arguments of `sundog poh`.
#[derive(Args)]
#[command(after_help = "Examples:
  sundog poh    (the newest block)
  sundog poh 120 --json")]
pub(crate) struct PohArgs {
    /// The slot to show. Default: the newest block.
    slot: Option<u64>,
    #[command(flatten)]
    target: Target,
}

/// Runs `sundog poh`.
pub(crate) fn run(args: &PohArgs) -> anyhow::Result<()> {
    args.target.show(|nodes| {
        let block = blocks::find(nodes, args.slot.map(RpcSlot::new), blocks::entries)?;
        if args.target.json {
            say_json(&block);
        } else {
            let heading = [
                "Proof of History",
                "is a SHA-256 chain that counts time and orders transactions",
            ];
            print_page(heading, &lines(&block, nodes.names()));
        }
        Ok(())
    })
}

fn lines(block: &PohBlock, names: Names<'_>) -> Vec<String> {
    let PohBlock {
        slot, parent, chain, ..
    } = block;
    let leader = block
        .leader
        .as_deref()
        .map(|leader| format!(", led by {}", names.of_identity(leader)));
    let totals = format!("{} and {}", counted(chain.ticks, "tick"), counted(chain.hashes, "hash"));
    let mut lines = vec![format!("Slot {slot}{}: {totals}", leader.unwrap_or_default())];
    let culprit = block.invalid.as_ref().and_then(|invalid| invalid.entry);
    if block.invalid.is_some() {
        lines[0] += ", in an invalid block";
    }

    if block.keeps_time {
        let skipped = block
            .skipped_slots
            .unwrap_or(slot.get().saturating_sub(parent.get()).saturating_sub(1));
        if skipped > 0 {
            lines.push(format!(
                "The leader first ticked through {}.",
                counted(skipped, "skipped slot")
            ));
        }
        let fault = if culprit.is_some() { "   ✕ at fault" } else { "" };
        let legend = format!("  · empty tick   v votes   T transactions{fault}");
        lines.extend([String::new(), format!("  {}", strip(&chain.entries, culprit)), legend]);
    } else {
        lines.push("Alpenglow keeps time with timeouts, so this chain only orders the entries.".to_owned());
    }

    let columns = [
        Column::right("entry", 0),
        Column::left("holds", 0),
        Column::right("hashes", 1),
        Column::right("total", 2),
        Column::left("hash", 3),
    ];
    lines.push(String::new());
    lines.extend(Table::new(columns, rows(block, culprit)).lines(Screen::now().columns()));
    lines.push(String::new());
    lines.extend(verdict(block, names));
    lines
}

fn verdict(block: &PohBlock, names: Names<'_>) -> Vec<String> {
    let mut lines = vec![match &block.invalid {
        Some(Invalid { why, .. }) => format!("This block is invalid: {why}."),
        None if block.standing == Some(Standing::RolledBack) => {
            "This block was abandoned, because another fork was confirmed.".to_owned()
        }
        None => "The last hash is the slot's blockhash.".to_owned(),
    }];
    if !block.rejected_by.is_empty() {
        let nodes: Vec<&str> = block.rejected_by.iter().map(|node| names.of(*node)).collect();
        lines.push(format!("It was rejected by {}.", nodes.join(", ")));
    }
    if block.is_partial {
        lines.push("The rest of the block is not stored.".to_owned());
    }
    lines
}

/// The first rows and the last one. The entry at fault always has a row of its own.
fn rows(PohBlock { parent, chain, .. }: &PohBlock, culprit: Option<u64>) -> Vec<[String; 5]> {
    let is_plain_tick = |entry: &PohEntry| entry.is_tick() && Some(entry.index) != culprit;
    let runs = Vec::from_iter(
        chain
            .entries
            .chunk_by(|one, next| is_plain_tick(one) && is_plain_tick(next)),
    );
    let gap = ["…", "more in --json", "", "", ""].map(str::to_owned);

    let start = [
        String::new(),
        format!("end of slot {parent}"),
        String::new(),
        "0".to_owned(),
        short(&chain.start_hash),
    ];
    let mut rows = vec![start];
    for (index, run) in runs.iter().enumerate() {
        if Some(run[0].index) == culprit {
            let mut cells = row(run);
            cells[1] += "  ✕ at fault";
            rows.push(cells);
        } else if runs.len() < ROWS_MAX || rows.len() < ROWS_MAX - 2 || index + 1 == runs.len() {
            rows.push(row(run));
        } else if rows.last() != Some(&gap) {
            rows.push(gap.clone());
        }
    }
    rows
}

/// One character for each tick, by what was recorded during it.
fn strip(entries: &[PohEntry], culprit: Option<u64>) -> String {
    let mut symbols = Vec::new();
    for during in entries.split_inclusive(PohEntry::is_tick) {
        symbols.push(match during {
            _ if during.iter().any(|entry| Some(entry.index) == culprit) => '✕',
            [_tick] => '·',
            _ if during.iter().any(|entry| entry.transactions > 0) => 'T',
            _ => 'v',
        });
    }
    symbols[symbols.len().saturating_sub(TICKS_DRAWN)..].iter().collect()
}

/// A run of ticks, or one entry with transactions.
fn row(run: &[PohEntry]) -> [String; 5] {
    let (first, last) = (&run[0], &run[run.len() - 1]);
    let index = if run.len() > 1 {
        format!("{}–{}", first.index, last.index)
    } else {
        first.index.to_string()
    };
    let holds = match (first.transactions, first.votes) {
        (0, 0) => counted(run.len() as u64, "tick"),
        (0, votes) => counted(votes, "vote"),
        (transactions, 0) => counted(transactions, "transaction"),
        (transactions, votes) => format!("{}, {}", counted(transactions, "transaction"), counted(votes, "vote")),
    };
    let hashes = run.iter().map(|entry| entry.num_hashes).fold(0, u64::saturating_add);
    [
        index,
        holds,
        grouped(hashes),
        grouped(last.hash_count),
        short(&last.hash),
    ]
}

fn short(hash: &str) -> String {
    format!("{hash:.8}…")
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;
    use sundog_reports::queries::entries::PohSlot;

    #[test]
    fn the_entry_at_fault_is_marked_even_where_the_table_is_cut_short() {
        let mut facts = json!(PohSlot::default());
        for (key, value) in [("slot", json!(8)), ("parent", json!(7)), ("keeps_time", json!(true))] {
            facts[key] = value;
        }
        let mut block: PohBlock = serde_json::from_value(facts).expect("the other fields are optional");
        block.invalid = Some(Invalid::new("it is broken".to_owned(), Some(41)));
        for index in 0..60 {
            let mut entry = PohEntry::default();
            (entry.index, entry.votes) = (index, u64::from(index % 4 == 0));
            block.chain.entries.push(entry);
        }

        let rows = rows(&block, Some(41));
        let last = Vec::from_iter(
            rows[ROWS_MAX - 2..]
                .iter()
                .map(|[index, holds, ..]| format!("{index} {holds}")),
        );
        assert_eq!(
            last,
            [
                "… more in --json",
                "41 1 tick  ✕ at fault",
                "… more in --json",
                "57–59 3 ticks"
            ]
        );
        assert_eq!(
            verdict(&block, Names::new(&[])),
            ["This block is invalid: it is broken."]
        );
    }
}
