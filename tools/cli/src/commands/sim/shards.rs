//! `--shard` and `--report`: one machine's part of a search over seeds.

use std::{ops::Range, path::Path};
use sundog_runner::Shard;
use sundog_terminal::{invocation::meant, tell};

/// Runs a shard's `own` seeds, and writes its report if one is asked for. `whole` is the command of the whole search, by
/// which `sundog merge` matches the reports, and this part of it.
pub(super) fn search(
    report: Option<&Path>,
    whole: (String, Option<Shard>),
    own: &Range<u64>,
    run: impl FnOnce() -> anyhow::Result<()>,
) -> anyhow::Result<()> {
    let search = || {
        if own.is_empty() {
            tell("this shard has no seeds, because there are more shards than seeds");
            return Ok(());
        }
        run()
    };
    let Some(directory) = report else { return search() };
    sundog_runner::write_search_report(&meant(directory), whole, own, search)
}
