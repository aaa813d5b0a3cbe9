//! What each RPC method, subscription, gRPC call and bulk command costs, and how that grows with the chain.
//!
//! A target without cheatcodes is filled through ordinary transactions, so any cluster with a faucet can take part. Each
//! case then runs on all targets in turn, which makes the figures of one row comparable on a busy machine.

mod cases;
mod meter;
mod report;
mod sender;
mod socket;
mod target;
mod workload;

use anyhow::{Context as _, ensure};
use cases::{Case, Session};
use clap::Args;
use meter::Meter;
use report::{Column, Outcome, Report, Row};
use std::{path::PathBuf, time::Duration};
use sundog_terminal::{progress::Spinner, say, say_json};
use target::{Peer, Target};
use workload::{ACCOUNTS_MIN, Workload};

/// For how long each case is repeated on each target. There are over a hundred.
pub(crate) const STRETCH: Duration = Duration::from_millis(300);

/// Arguments of `sundog bench api`.
#[derive(Args)]
#[command(after_help = "Examples:
  sundog bench api --accounts 20000 --only Token,Subscribe
  sundog bench api --binary ./earlier/sundog --validators 3
  sundog bench api --peer surfpool=http://127.0.0.1:8899,ws://127.0.0.1:8900,4711")]
pub(crate) struct ApiArgs {
    /// The accounts of each chain. Three quarters are token accounts. A million take about ten minutes to create.
    #[arg(long, value_name = "N", value_delimiter = ',', default_value = "20000,1000000")]
    #[arg(value_parser = clap::value_parser!(u64).range(ACCOUNTS_MIN..=10_000_000))]
    accounts: Vec<u64>,
    /// The length of a chain's history, in transfers for every 1,000 accounts. Each transfer gets its own block.
    #[arg(long, value_name = "N", default_value_t = 50, value_parser = clap::value_parser!(u64).range(1..=10_000))]
    history: u64,
    /// Run only the cases whose names contain one of these words.
    #[arg(long, value_name = "WORD", value_delimiter = ',')]
    only: Vec<String>,
    /// Also measure this `sundog` binary. Can be repeated.
    #[arg(long, value_name = "FILE")]
    binary: Vec<PathBuf>,
    /// Also measure a running cluster, at the smallest size. It gets thousands of accounts, and its clock may move. With
    /// its process id, the table shows its CPU time instead of its latency. Can be repeated.
    #[arg(long, value_name = "NAME=RPC_URL[,WS_URL][,PID]")]
    peer: Vec<Peer>,
    /// Also export the largest chain to this empty PostgreSQL database or NATS server. Can be given once for each.
    #[arg(long, value_name = "URL")]
    export_to: Vec<String>,
    /// The validators of each localnet.
    #[arg(long, value_name = "N", default_value_t = 1, value_parser = clap::value_parser!(u8).range(1..=16))]
    validators: u8,
    /// Run the localnets under Alpenglow.
    #[arg(long)]
    alpenglow: bool,
    /// Show the median latency instead of the CPU time.
    #[arg(long)]
    latency: bool,
}

pub(crate) fn run(args: &ApiArgs, stretch: Duration, json: bool) -> anyhow::Result<()> {
    let is_chosen = |case: &Case| args.only.is_empty() || args.only.iter().any(|word| case.name().contains(word));
    let cases: Vec<Case> = cases::all()?.into_iter().filter(is_chosen).collect();
    ensure!(!cases.is_empty(), "no case matches --only; use a method's name");

    let spinner = Spinner::start("starting the localnets");
    let (mut sessions, columns) = prepare(args, stretch, &spinner)?;
    let mut report = Report::new(columns, args.latency);
    if !json {
        spinner.say(report.head());
    }

    for case in &cases {
        spinner.step(case.name());
        let row = Row {
            case: case.name(),
            outcomes: sessions
                .iter_mut()
                .map(|session| Outcome::of(case.run(session)))
                .collect(),
        };
        if !json {
            spinner.say(report.line(&row));
        }
        report.rows.push(row);
    }
    drop(spinner);

    if json {
        say_json(&report);
    } else {
        report.failures().for_each(say);
    }
    ensure!(
        !report.has_own_failure(),
        "this build gave a wrong response or none; please report this bug"
    );
    Ok(())
}

/// Starts and fills every target.
fn prepare(args: &ApiArgs, stretch: Duration, spinner: &Spinner) -> anyhow::Result<(Vec<Session>, Vec<Column>)> {
    let mut sizes = args.accounts.clone();
    sizes.sort_unstable();
    let mut flags = vec![format!("--validators={}", args.validators)];
    if args.alpenglow {
        flags.push("--alpenglow".to_owned());
    }

    // Peers come first here, so that a wrong URL shows before minutes of filling.
    let mut targets = Vec::new();
    for peer in &args.peer {
        targets.push((Target::connect(peer)?, sizes[0]));
    }
    for binary in args.binary.iter().map(Some).chain([None]) {
        for accounts in &sizes {
            targets.push((Target::start(binary.map(PathBuf::as_path), &flags)?, *accounts));
        }
    }

    let mut sessions = Vec::new();
    let mut columns = Vec::new();
    for (target, accounts) in targets {
        spinner.step(format!("creating {accounts} accounts on {}", target.name));
        let transfers = accounts * args.history / 1_000;
        let workload =
            Workload::create(&target, accounts, transfers).with_context(|| format!("cannot fill {}", target.name))?;
        columns.push(Column {
            name: target.name.clone(),
            accounts,
            transfers: workload.history.len(),
            is_this_build: target.is_this_build(),
        });
        sessions.push(Session {
            meter: Meter::new(stretch, target.pids.clone()),
            target,
            workload,
            destinations: Vec::new(),
        });
    }
    // A destination holds only one chain.
    let largest = sessions.last_mut().expect("there is at least one size");
    largest.destinations.clone_from(&args.export_to);

    spinner.step("measuring the idle load");
    Meter::calibrate(sessions.iter_mut().map(|session| &mut session.meter).collect());
    Ok((sessions, columns))
}
