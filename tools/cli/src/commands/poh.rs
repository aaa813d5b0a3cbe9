//! `sundog poh`: the ticks and entries of one block.

use crate::{printer::print_page, query::nodes::Target};
use clap::Args;
use serde::{Deserialize, Serialize};
use sundog_terminal::{
    say_json,
    screen::Screen,
    table::{Column, Table},
};
use sundog_watch::trace::{Names, PohEntry, PohSlot, counted, grouped};

/// The most rows of the table, so that a busy block fits on a screen.
const ROWS_MAX: usize = 16;
/// The ticks that are drawn: one slot's.
const TICKS_DRAWN: usize = 64;

/// Arguments of `sundog poh`.
#[derive(Args)]
#[command(after_help = "Examples:
  sundog poh    (the newest block)
  sundog poh 120 --json")]
pub struct PohArgs {
    /// The slot to show. Default: the newest block.
    slot: Option<u64>,
    #[command(flatten)]
    target: Target,
}

#[derive(Serialize, Deserialize)]
struct Block {
    slot: u64,
    parent: u64,
    leader: Option<String>,
    keeps_time: bool,
    #[serde(flatten)]
    chain: PohSlot,
}

/// Runs `sundog poh`.
pub fn run(args: &PohArgs) -> anyhow::Result<()> {
    let nodes = args.target.nodes()?;
    let (_, block) =
        nodes.block(args.slot, |slot| nodes.explore::<Block>(&format!("poh/{slot}")).into_iter().next())?;
    if args.target.json {
        say_json(&block);
    } else {
        let heading = ["Proof of History", "is a SHA-256 chain that counts time and orders transactions"];
        print_page(heading, &lines(&block, nodes.names()));
    }
    Ok(())
}

fn lines(block: &Block, names: Names<'_>) -> Vec<String> {
    let Block { slot, parent, chain, .. } = block;
    let leader = block.leader.as_deref().map(|leader| format!(", led by {}", names.of_identity(leader)));
    let totals = format!("{} and {}", counted(chain.ticks, "tick"), counted(chain.hashes, "hash"));
    let mut lines = vec![format!("Slot {slot}{}: {totals}", leader.unwrap_or_default())];
    if block.keeps_time {
        let skipped = slot.saturating_sub(*parent).saturating_sub(1);
        if skipped > 0 {
            lines.push(format!("The leader first ticked through {}.", counted(skipped, "skipped slot")));
        }
        let legend = "  · empty tick   v votes   T transactions".to_owned();
        lines.extend([String::new(), format!("  {}", strip(&chain.entries)), legend]);
    } else {
        lines.push("Alpenglow keeps time with timeouts, so this chain only orders the entries.".to_owned());
    }

    let start =
        [String::new(), format!("end of slot {parent}"), String::new(), "0".to_owned(), short(&chain.start_hash)];
    let mut rows = vec![start];
    rows.extend(chain.entries.chunk_by(|one, next| one.is_tick() && next.is_tick()).map(row));
    if rows.len() > ROWS_MAX {
        let gap = ["…", "more in --json", "", "", ""].map(str::to_owned);
        rows.splice(ROWS_MAX - 2..rows.len() - 1, [gap]);
    }
    let columns = [
        Column::right("entry", 0),
        Column::left("holds", 0),
        Column::right("hashes", 1),
        Column::right("total", 2),
        Column::left("hash", 3),
    ];
    lines.push(String::new());
    lines.extend(Table::new(columns, rows).lines(Screen::now().columns()));
    lines.extend([String::new(), "The last hash is the slot's blockhash.".to_owned()]);
    lines
}

/// One character for each tick, by what was recorded during it.
fn strip(entries: &[PohEntry]) -> String {
    let mut symbols = Vec::new();
    for during in entries.split_inclusive(PohEntry::is_tick) {
        symbols.push(match during {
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
    let index = if run.len() > 1 { format!("{}–{}", first.index, last.index) } else { first.index.to_string() };
    let holds = match (first.transactions, first.votes) {
        (0, 0) => counted(run.len() as u64, "tick"),
        (0, votes) => counted(votes, "vote"),
        (transactions, 0) => counted(transactions, "transaction"),
        (transactions, votes) => format!("{}, {}", counted(transactions, "transaction"), counted(votes, "vote")),
    };
    let hashes = run.iter().map(|entry| entry.num_hashes).fold(0, u64::saturating_add);
    [index, holds, grouped(hashes), grouped(last.hash_count), short(&last.hash)]
}

fn short(hash: &str) -> String {
    format!("{hash:.8}…")
}
