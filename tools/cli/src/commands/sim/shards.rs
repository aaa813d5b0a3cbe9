//! `--shard` and `--report`: one machine's part of a chaos search.

use super::{SimArgs, chaos};
use sundog_terminal::{invocation::meant, tell};

pub(super) fn run(args: &SimArgs) -> anyhow::Result<()> {
    let (Some(all), Some(own)) = (&args.chaos.seeds, args.chaos.own_seeds()) else { return chaos::run(args) };
    let search = || {
        if own.is_empty() {
            tell("this shard has no seeds, because there are more shards than seeds");
            return Ok(());
        }
        chaos::run(args)
    };
    let Some(directory) = &args.chaos.report else { return search() };
    let command = format!("sundog sim --scenario chaos {}--seeds {}..{}", args.chaos.flags(args), all.start, all.end);
    sundog_runner::write_search_report(&meant(directory), (command, args.chaos.shard), &own, search)
}
