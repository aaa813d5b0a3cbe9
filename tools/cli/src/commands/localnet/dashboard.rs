//! `sundog localnet dashboard` and `sundog localnet save-dashboard`.

use anyhow::Context as _;
use clap::Args;
use std::{path::PathBuf, time::Duration};
use sundog_console::{
    Interrupt, Layout, control,
    recording::{check_replay_file, gather, unwritable, write_replay},
};
use sundog_terminal::{invocation::meant, live, say, tell};

/// Arguments of `sundog localnet save-dashboard`.
#[derive(Args)]
pub(crate) struct RecordArgs {
    /// The file to write. Default: localnet.html.
    file: Option<PathBuf>,
    /// Keep recording for this many seconds, or until Ctrl-C or the localnet stops.
    #[arg(long, default_value_t = 0)]
    seconds: u32,
}

/// Prints the link to the page, and opens it for a person.
pub(crate) fn open(layout: &Layout) -> anyhow::Result<()> {
    let link = control::page(layout)?.link();
    say(&link);
    if live::is_possible() && !live::open(&link) {
        tell("no browser was found; open the link manually");
    }
    Ok(())
}

/// Writes what the localnet remembers, and what happens in the next seconds.
pub(crate) fn record(layout: &Layout, args: &RecordArgs) -> anyhow::Result<()> {
    let (remote, interrupt) = (control::page(layout)?, Interrupt::listen(|| {})?);
    // Nobody should learn only after an hour that the file cannot be written.
    let named = args.file.clone().unwrap_or_else(|| "localnet.html".into());
    if args.file.is_none() {
        check_replay_file(&named)?;
    }
    let file = meant(&named);
    let existed = file.symlink_metadata().is_ok();
    std::fs::File::options()
        .append(true)
        .create(true)
        .open(&file)
        .with_context(|| unwritable(&file))?;
    if !existed {
        std::fs::remove_file(&file).with_context(|| unwritable(&file))?;
    }

    let recording = gather(remote, Duration::from_secs(args.seconds.into()), &interrupt, None, &[])?;
    if args.file.is_none() {
        check_replay_file(&named)?;
    }
    write_replay(&named, &recording)
}
