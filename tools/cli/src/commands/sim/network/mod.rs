//! `sundog sim network`.

mod args;
mod inputs;
mod latency;
mod model;
mod page;
mod plot;
mod report;
pub(crate) mod shards;
mod sheet;
mod stage;
mod stakes;
mod sweep;
#[cfg(test)]
mod tests;

pub(super) use args::NetworkArgs;

use super::USUAL_MEMORY_BYTES;
use crate::heartbeat::Heartbeat;
use anyhow::{Context as _, ensure};
use rayon::prelude::*;
use report::{Report, Row};
use std::{
    path::Path,
    sync::atomic::{AtomicUsize, Ordering},
};
use sundog_network::Protocol;
use sundog_storage::files;
use sundog_terminal::{invocation::meant, say, say_json, screen::Screen, tell};
use sweep::{Run, Sweep};

pub(super) fn run(args: &NetworkArgs, version: &str) -> anyhow::Result<()> {
    if let Some(path) = &args.page {
        // A typo must not surface only after a long run.
        let file = std::path::absolute(meant(path))?;
        ensure!(
            !file.is_dir() && file.parent().is_some_and(Path::is_dir),
            unwritable(path)
        );
    }
    let sweep = Sweep::new(args)?;
    if sweep.runs.is_empty() {
        tell("this shard has no runs, because there are more shards than runs");
    }

    if let Some(directory) = &args.report {
        files::make_directory(&meant(directory))?;
    }

    let report = measure(args, &sweep, version)?;
    if args.json {
        say_json(&report);
    } else if args.csv {
        say(report.csv()?.trim_end());
    } else {
        say(report.text(Screen::now().columns()));
    }

    if let Some(path) = &args.page {
        files::write_whole(&meant(path), page::render(&report).as_bytes()).with_context(|| unwritable(path))?;
        tell(format_args!("wrote {}; open it in a browser", path.display()));
    }
    if let Some(directory) = &args.report {
        shards::save(&report, &meant(directory))?;
    }
    Ok(())
}

fn measure(args: &NetworkArgs, sweep: &Sweep, version: &str) -> anyhow::Result<Report> {
    Ok(Report {
        model: model::describe(args, sweep, version),
        runs: run_all(&sweep.runs, args.jobs)?,
        shard: args.shard.map(|shard| shard.to_string()),
        missing_shards: Vec::new(),
    })
}

fn unwritable(path: &Path) -> String {
    format!(
        "cannot write {}; choose a file in an existing, writable directory",
        path.display()
    )
}

/// How many runs fit into half of the memory at once. A single run may use all of it.
fn runs_that_fit(runs: &[Run], memory_bytes: u64) -> anyhow::Result<usize> {
    let needed = runs
        .iter()
        .map(|run| run.plan.memory_bytes(run.cluster.nodes()))
        .max()
        .unwrap_or(1);
    ensure!(
        needed <= memory_bytes,
        "the largest run needs about {} MB of memory, and this machine has {} MB; lower --validators or --block-size",
        needed / 1_000_000,
        memory_bytes / 1_000_000
    );
    Ok((memory_bytes / 2 / needed).max(1) as usize)
}

fn run_all(runs: &[Run], jobs: Option<u16>) -> anyhow::Result<Vec<Row>> {
    let fitting = runs_that_fit(runs, sundog_os::usage::machine_bytes().unwrap_or(USUAL_MEMORY_BYTES))?;
    let jobs = jobs.map_or_else(
        || std::thread::available_parallelism().map_or(1, usize::from),
        usize::from,
    );
    let pool = rayon::ThreadPoolBuilder::new().num_threads(jobs.min(fitting)).build()?;

    let heartbeat = Heartbeat::start("simulating: starting the validators".to_owned());
    let done = AtomicUsize::new(0);
    let run_one = |Run { label, plan, cluster }: &Run| {
        let outcome = sundog_network::run(plan, cluster, &|slot, finalized| {
            let finalized = finalized.get().min(plan.slots);
            let mut status = match plan.protocol {
                Protocol::TurbineOnly => format!("simulating {label}: slot {slot} of {}", plan.slots),
                _ => format!(
                    "simulating {label}: slot {slot}, finalized {finalized} of {}",
                    plan.slots
                ),
            };
            if runs.len() > 1 {
                status += &format!("; {} of {} runs done", done.load(Ordering::Relaxed), runs.len());
            }
            heartbeat.set(status);
        });
        done.fetch_add(1, Ordering::Relaxed);
        Row::new(label.clone(), *plan, outcome)
    };
    Ok(pool.install(|| runs.par_iter().with_max_len(1).map(run_one).collect()))
}
