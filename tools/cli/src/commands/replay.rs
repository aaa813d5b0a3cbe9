//! `sundog replay`.

use crate::query::member;
use anyhow::{Context as _, bail, ensure};
use clap::Args;
use std::path::{Path, PathBuf};
use sundog_faults::notation;
use sundog_localnet::Layout;
use sundog_shell::recording::{Ending, Played, play, recordings};
use sundog_terminal::{progress::Spinner, say, say_json};
use sundog_types::Slot;

/// Arguments of `sundog replay`.
#[derive(Args)]
#[command(
    after_help = "RUST_LOG=info reproduces the node's log, and RUST_LOG=debug shows more detail than the original run.

Examples:
  sundog localnet --record
  sundog replay localnet
  gdb -ex 'rbreak replay_breakpoint' -ex run --args sundog replay localnet --node 2 --break-at 118"
)]
pub struct ReplayArgs {
    /// A localnet directory, a ledger directory, or a single recording. Default: the nearest localnet.
    dir: Option<PathBuf>,
    /// Replay only this node: 2 or node-2.
    #[arg(long, value_parser = notation::node)]
    node: Option<usize>,
    /// Call the function `replay_breakpoint` when the node's clock reaches this slot, as the logs number it.
    #[arg(long, value_name = "SLOT")]
    break_at: Option<u64>,
    /// Print JSON.
    #[arg(long)]
    json: bool,
}

#[derive(serde::Serialize)]
struct Replayed {
    file: String,
    #[serde(flatten)]
    played: Played,
}

fn files(dir: &Path, only: Option<usize>) -> Vec<PathBuf> {
    let layout = Layout::new(dir);
    let nodes =
        (0..).take_while(|node| layout.node(*node).is_dir()).filter(|node| only.is_none_or(|only| only == *node));
    let ledgers = nodes.map(|node| layout.of_node(node, "ledger")).chain([dir.join("ledger"), dir.to_owned()]);
    ledgers
        .flat_map(|ledger| recordings(&ledger))
        .map(|(_, file)| file)
        .chain(dir.is_file().then(|| dir.to_owned()))
        .collect()
}

pub fn run(args: &ReplayArgs) -> anyhow::Result<()> {
    sundog_shell::log_to_stderr("off,sundog_shell=warn");
    let dir = member::directory(args.dir.as_deref());
    let (files, mut all) = (files(&dir, args.node), Vec::new());
    let of = args.node.map(|node| format!(" of node-{node}")).unwrap_or_default();
    ensure!(
        !files.is_empty(),
        "{} contains no recording{of}; create one with `sundog localnet --record`",
        dir.display()
    );
    for path in files {
        let file = path.display().to_string();
        // A spinner would garble the log, and the prompt of a debugger.
        let is_quiet = args.break_at.is_none() && std::env::var_os("RUST_LOG").is_none();
        let spinner = is_quiet.then(|| Spinner::start(format!("replaying {file}")));
        let played = play(&path, args.break_at.map(Slot::new)).with_context(|| format!("{file} cannot be replayed"))?;
        drop(spinner);
        let Played { inputs, blocks, slot, bank_hash, root, .. } = &played;
        let verdict = match played.ending {
            Ending::End => "the same as recorded",
            Ending::Full => "the same as recorded, up to the limit of the recording",
            Ending::Differs => "then it diverges",
        };
        if !args.json {
            say(format_args!(
                "{file}: {inputs} inputs, {verdict}\n  {blocks} blocks  root {root}  last block {slot} {bank_hash}"
            ));
        }
        all.push(Replayed { file, played });
    }
    if args.json {
        say_json(&all);
    }
    if let Some(Replayed { file, played }) = all.iter().find(|one| one.played.ending == Ending::Differs) {
        bail!(
            "after slot {}, the node diverges from {file}; replay with the build that made the recording",
            played.slot
        );
    }
    Ok(())
}
