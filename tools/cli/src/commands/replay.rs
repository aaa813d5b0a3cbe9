//! `sundog replay`.

use crate::query::member;
use anyhow::{Context as _, bail, ensure};
use base64::{Engine as _, prelude::BASE64_STANDARD};
use clap::Args;
use serde_json::json;
use std::{
    path::{Path, PathBuf},
    process::ExitCode,
};
use sundog_console::Layout;
use sundog_faults::notation;
use sundog_shell::recording::{self, Build, Ending, Listed, PlaybackSummary, recordings};
use sundog_terminal::{
    progress::{self, Spinner},
    say, say_json, tell,
};
use sundog_types::Slot;

/// The exit code if the only differences are from recordings of other builds.
const OTHER_BUILD: u8 = 2;

/// Arguments of `sundog replay`.
#[derive(Args)]
#[command(
    after_help = "RUST_LOG=info reproduces the node's log, and RUST_LOG=debug shows more detail than the original run.

Exits with 1 if the node diverges from a recording of this build, and with 2 if another build made the recording and
decided differently.

Examples:
  sundog localnet --record
  sundog replay localnet
  sundog replay localnet --node 2 --list
  sundog replay localnet/node-2/ledger/recordings/2.inputs --extract ledger
  gdb -ex 'rbreak replay_breakpoint' -ex run --args sundog replay localnet --node 2 --break-at 118"
)]
pub(crate) struct ReplayArgs {
    /// A localnet directory, a ledger directory, or a single recording. Default: the nearest localnet.
    dir: Option<PathBuf>,
    /// Replay only this node: 2 or node-2.
    #[arg(long, value_parser = notation::node)]
    node: Option<usize>,
    /// Call the function `replay_breakpoint` when the node's clock reaches this slot, as the logs number it.
    #[arg(long, value_name = "SLOT")]
    break_at: Option<u64>,
    /// List the inputs instead of replaying them.
    #[arg(long, conflicts_with = "break_at")]
    list: bool,
    /// Write the ledger that one recording starts from to this new directory, instead of replaying it.
    #[arg(long, value_name = "DIR", conflicts_with_all = ["break_at", "list"])]
    extract: Option<PathBuf>,
    /// Print JSON.
    #[arg(long)]
    json: bool,
}

#[derive(serde::Serialize)]
struct Replayed {
    file: String,
    #[serde(flatten)]
    played: PlaybackSummary,
}

pub(crate) fn run(args: &ReplayArgs, version: &str) -> anyhow::Result<ExitCode> {
    sundog_shell::log_to_stderr("off,sundog_shell=warn");
    let dir = member::directory(args.dir.as_deref());
    let files = files(&dir, args.node);
    let of = args.node.map(|node| format!(" of node-{node}")).unwrap_or_default();
    ensure!(
        !files.is_empty(),
        "{} contains no recording{of}; create one with `sundog localnet --record`",
        dir.display()
    );

    if args.list {
        files.iter().try_for_each(|path| list(path, args.json))?;
    } else if let Some(directory) = &args.extract {
        extract(&files, directory, args.json)?;
    } else {
        return replay(&files, args, &Build(version.to_owned()));
    }
    Ok(ExitCode::SUCCESS)
}

fn files(dir: &Path, only: Option<usize>) -> Vec<PathBuf> {
    let layout = Layout::new(dir);
    let nodes = (0..)
        .take_while(|node| layout.node(*node).is_dir())
        .filter(|node| only.is_none_or(|only| only == *node));
    let ledgers = nodes
        .map(|node| layout.of_node(node, "ledger"))
        .chain([dir.join("ledger"), dir.to_owned()]);
    ledgers
        .flat_map(|ledger| recordings(&ledger))
        .map(|(_, file)| file)
        .chain(dir.is_file().then(|| dir.to_owned()))
        .collect()
}

/// Lists are long, so each line is printed as it is read, also as JSON.
fn list(path: &Path, as_json: bool) -> anyhow::Result<()> {
    let file = path.display().to_string();
    if !as_json {
        say(format_args!("{file}\n   seconds  input              bytes  details"));
    }

    let listed = recording::list(
        path,
        |Listed {
             elapsed,
             kind,
             details,
             packets,
         }| {
            if as_json {
                let packets = Vec::from_iter(packets.iter().map(|packet| BASE64_STANDARD.encode(packet)));
                let micros = elapsed.as_micros() as u64;
                say(json!({"file": file, "micros": micros, "kind": kind, "details": details, "packets": packets}));
            } else {
                let bytes: usize = packets.iter().map(|packet| packet.len()).sum();
                say(format_args!(
                    "{:10.6}  {kind:16} {bytes:7}  {details}",
                    elapsed.as_secs_f64()
                ));
            }
        },
    );
    listed.with_context(|| format!("{file} cannot be listed"))
}

fn extract(files: &[PathBuf], directory: &Path, as_json: bool) -> anyhow::Result<()> {
    let [path] = files else {
        bail!(
            "there are {} recordings; name the one to extract, such as {}",
            files.len(),
            files[0].display()
        );
    };
    let extracted = progress::during("writing the ledger", || recording::extract(path, directory))
        .with_context(|| format!("{} cannot be extracted", path.display()))?;

    let directory = directory.display();
    match extracted.root {
        _ if as_json => say_json(&extracted),
        Some(root) => say(format_args!(
            "wrote the starting ledger to {directory}; its root is slot {root}"
        )),
        None => say(format_args!(
            "wrote the starting ledger to {directory}; it is empty except for its genesis.bin"
        )),
    }
    Ok(())
}

fn replay(files: &[PathBuf], args: &ReplayArgs, this_build: &Build) -> anyhow::Result<ExitCode> {
    let mut all = Vec::new();
    for path in files {
        let file = path.display().to_string();
        // A spinner would garble the log, and the prompt of a debugger.
        let is_quiet = args.break_at.is_none() && std::env::var_os("RUST_LOG").is_none();
        let spinner = is_quiet.then(|| Spinner::start(format!("replaying {file}")));
        let played = recording::play(path, this_build, args.break_at.map(Slot::new))
            .with_context(|| format!("{file} cannot be replayed"))?;
        drop(spinner);

        let PlaybackSummary {
            inputs,
            blocks,
            slot,
            bank_hash,
            root,
            ..
        } = &played;
        let verdict = match played.ending {
            Ending::End => "the same as recorded",
            Ending::Full => "the same as recorded, up to the limit of the recording",
            Ending::Differs if played.build == *this_build => "then it diverges",
            Ending::Differs => "then this build decides differently",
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

    all.retain(|one| one.played.ending == Ending::Differs);
    if let Some(Replayed { file, played }) = all.iter().find(|one| one.played.build == *this_build) {
        bail!(
            "in slot {}, the node diverges from {file}, although this build made the recording; if neither the code nor \
             the file has changed since, please report it",
            played.clock_slot
        );
    }
    let Some(first) = all.first() else {
        return Ok(ExitCode::SUCCESS);
    };
    tell(other_build_note(first));
    Ok(ExitCode::from(OTHER_BUILD))
}

fn other_build_note(Replayed { file, played }: &Replayed) -> String {
    let PlaybackSummary { build, clock_slot, .. } = played;
    let mut note = format!(
        "{file} was recorded by Sundog {build}, which decides differently from this build in slot {clock_slot}.\n\
         That build replays it exactly."
    );
    if let Some(commit) = build.commit() {
        note += &format!(
            " To install it in sundog-{commit}/bin, run\n\
             `cargo install --locked --git URL --rev {commit} --root sundog-{commit} sundog-validator`\n\
             with the URL of Sundog's repository."
        );
    }
    note
}
