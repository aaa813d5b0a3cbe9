//! `sundog trace`: follows one transaction through all five mechanisms.

use crate::{
    commands::explain,
    printer::{OVERDUE, Printer},
    query::{member, nodes::Target},
};
use anyhow::ensure;
use clap::{Args, ValueEnum};
use serde_json::json;
use std::time::{Duration, Instant};
use sundog_console::{cluster::Cluster, nodes::Nodes, transfer};
use sundog_reports::{
    queries::{Unanswered, query},
    telemetry::trace::{ForkOutcome, Journey, Mechanism, Status, Step, Tone},
};
use sundog_terminal::{progress::Spinner, say, say_json, style};
use sundog_types::{Signature, quote::printable};

const POLL_EVERY: Duration = Duration::from_millis(200);
/// How long a dropped transaction is followed: enough for a retry to reach the next leader.
const RETRY_WAIT: Duration = Duration::from_secs(4);

/// Arguments of `sundog trace`.
#[derive(Args)]
#[command(after_help = "Examples:
  sundog trace    (send a transfer, and follow it)
  sundog trace --node 2 --until confirmed
  sundog trace SIGNATURE --json")]
#[command(mut_arg("url", |url| url.requires("signature")))]
pub(crate) struct TraceArgs {
    /// The transaction. Without one, the faucet sends a small transfer, which must reach --until for exit status 0.
    #[arg(value_parser = explain::signature)]
    signature: Option<Signature>,
    /// Send the transfer to this node, by name or number. Default: a current one that is not about to lead.
    #[arg(long, value_name = "NODE", conflicts_with = "signature")]
    node: Option<String>,
    /// Stop at this commitment.
    #[arg(long, value_enum, value_name = "LEVEL", default_value = "finalized")]
    until: Commitment,
    /// Stop waiting after this many seconds, and say where the transaction is.
    #[arg(long, value_name = "SECONDS", default_value_t = 40)]
    timeout: u32,
    #[command(flatten)]
    target: Target,
}

#[derive(Clone, Copy, ValueEnum)]
enum Commitment {
    Processed,
    Confirmed,
    Finalized,
}

impl TraceArgs {
    const fn goal(&self) -> (Status, &'static str) {
        match self.until {
            Commitment::Processed => (Status::Processed, "processed"),
            Commitment::Confirmed => (Status::Confirmed, "confirmed"),
            Commitment::Finalized => (Status::Finalized, "finalized"),
        }
    }
}

/// Runs `sundog trace`.
pub(crate) fn run(args: &TraceArgs) -> anyhow::Result<()> {
    args.target.show(|nodes| show(args, nodes))
}

fn show(args: &TraceArgs, nodes: &Nodes) -> anyhow::Result<()> {
    let TraceArgs { target, .. } = args;
    let signature = match args.signature {
        Some(signature) => signature,
        None => {
            let layout = target.layout();
            let cluster = Cluster::read(&layout.cluster())?;
            let node = args
                .node
                .as_deref()
                .map(|node| member::awake(&cluster, &layout.dir, node))
                .transpose()?;
            let (signature, node) = transfer::send(&layout, &cluster, node)?;
            if !target.json {
                say(format_args!(
                    "Sent a transfer to {node}\n{}\n",
                    style::dim(&signature.to_string())
                ));
            }
            signature
        }
    };

    let mut printer = Printer::new();
    let journey = follow(args, nodes, signature, &mut printer)?;
    ensure!(journey.status != Status::Unknown, explain::UNKNOWN);
    if target.json {
        let mut facts = json!(journey);
        facts["signature"] = signature.to_string().into();
        say_json(&facts);
    } else {
        printer.remaining(&journey.steps).into_iter().for_each(say);
        print_ending(&journey, target);
    }

    let (goal, level) = args.goal();
    ensure!(
        args.signature.is_some() || journey.status >= goal,
        "the transfer is not {level}; check `sundog status`, or keep following it with {}",
        target.command(&format!("trace {signature}"))
    );
    Ok(())
}

/// Polls the nodes and prints new steps, until the transaction has reached its goal or has stopped.
fn follow(args: &TraceArgs, nodes: &Nodes, signature: Signature, printer: &mut Printer) -> Result<Journey, Unanswered> {
    let spinner = Spinner::start("asking the nodes");
    let start = Instant::now();
    let (goal, _) = args.goal();
    let mut last_change = (Status::Unknown, start);
    loop {
        let asked = Instant::now();
        nodes.retry();
        let journey = Journey::of(query::transaction(signature).ask(nodes)?, &nodes.members);
        if journey.status != last_change.0 {
            last_change = (journey.status, asked);
        }

        // The first node can reach the goal before the others have reported anything.
        let is_complete = journey.steps.iter().all(|step| step.tone != Tone::Waiting);
        let wait = match journey.status {
            status if status >= goal && is_complete => POLL_EVERY,
            status if status >= goal => OVERDUE,
            Status::Unknown | Status::Rejected if args.signature.is_some() => OVERDUE,
            // Our own transfer is valid, so a retry can always land it.
            Status::Dropped if args.signature.is_some() => RETRY_WAIT,
            _ => Duration::MAX,
        };
        if asked - last_change.1 >= wait || start.elapsed().as_secs() >= args.timeout.into() {
            return Ok(journey);
        }

        if !args.target.json {
            printer
                .settled(decided_steps(&journey), start.elapsed())
                .into_iter()
                .for_each(|line| spinner.say(line));
        }
        spinner.step(awaited(&journey));
        // Each answer reads the whole block, so busy nodes are asked less often.
        std::thread::sleep(POLL_EVERY.max(4 * asked.elapsed()).min(OVERDUE));
    }
}

fn awaited(journey: &Journey) -> String {
    let tally = journey
        .steps
        .iter()
        .rfind(|step| step.tone == Tone::Waiting && step.mechanism >= Mechanism::Tower);
    match (journey.status, tally) {
        (Status::Confirmed | Status::Finalized, _) => "waiting for the root".to_owned(),
        (Status::Processed, Some(tally)) => format!("waiting: {}", printable(&tally.text)),
        (Status::Processed, None) => "waiting for votes".to_owned(),
        _ => "waiting for a block".to_owned(),
    }
}

/// The steps that can be printed while the journey goes on. Printed lines cannot move, so a block is held back until it
/// is known which fork won, and a later fork until the winner's section has ended.
fn decided_steps(journey: &Journey) -> &[Step] {
    let steps = &journey.steps;
    let count = if journey.status >= Status::Confirmed {
        let is_winner = |step: &Step| step.fork.is_some_and(|fork| fork.outcome == ForkOutcome::Won);
        steps.iter().rposition(is_winner).map_or(steps.len(), |last| last + 1)
    } else {
        steps
            .iter()
            .take_while(|step| step.mechanism == Mechanism::GulfStream)
            .count()
    };
    &steps[..count]
}

fn print_ending(journey: &Journey, target: &Target) {
    say(format_args!("\n{}", style::bold(&printable(&journey.summary))));
    if !journey.silent.is_empty() {
        say(format_args!(
            "No report from {}.",
            printable(&journey.silent.join(", "))
        ));
    }
    if let Some(slot) = journey.slot {
        let [poh, turbine] = ["poh", "turbine"].map(|name| target.command(&format!("{name} {slot}")));
        say(style::dim(&format!("Look closer with {poh} or {turbine}.")));
    }
}
