//! `sundog test`: the calm run, the seeds, and the reduction of each failure.

use crate::{
    TestArgs,
    explain::explain,
    reduce::{Reduction, reduce},
    report::{Report, Run},
    trial::{Trial, Trials},
};
use std::{
    io::{IsTerminal as _, Write as _},
    path::Path,
    process::ExitCode,
    time::{Duration, Instant},
};
use sundog_cluster::Interrupt;
use sundog_gateway::{
    Profile,
    fault::{Fault, Kind},
    plan::Plan,
};
use sundog_terminal::{
    invocation::{Invocation, meant, quoted},
    say, tell,
};

const FAILED_UNDER_CONDITIONS: u8 = 1;
/// The calm run failed, or a run could not take place.
const BROKEN: u8 = 2;
const INTERRUPTED: u8 = 130;

/// How many lines of a failed app's output, and how many warnings of a run, are printed.
const OUTPUT_LINES: usize = 20;
const WARNING_LINES: usize = 5;

/// Runs `sundog test`.
pub fn run(args: &TestArgs) -> ExitCode {
    let mut interrupt = Interrupt::default();
    let done = Interrupt::listen(|| ()).map_err(anyhow::Error::from).and_then(|listening| {
        interrupt = listening;
        Session::start(args, &interrupt)?.run()
    });
    ExitCode::from(match done {
        Ok(code) => code,
        Err(_) if interrupt.is_asked() => INTERRUPTED,
        Err(error) => {
            tell(format_args!("error: {error:#}"));
            BROKEN
        }
    })
}

struct Session<'a> {
    args: &'a TestArgs,
    profile: Profile,
    trials: Trials<'a>,
    report: Report,
}

impl<'a> Session<'a> {
    fn start(args: &'a TestArgs, interrupt: &'a Interrupt) -> anyhow::Result<Self> {
        let profile = Profile::load(&args.conditions, &meant(Path::new(&args.conditions)))?;
        for (index, fault) in args.inject.iter().enumerate() {
            let is_taken = args.inject[..index].iter().any(|earlier| earlier.trigger == fault.trigger);
            anyhow::ensure!(!is_taken, "{} has two faults; keep one", fault.trigger.describe());
        }
        let trials = Trials::new(args, interrupt)?;
        let selection = if args.inject.is_empty() { seeds_flags(args, &args.seeds) } else { inject_flag(&args.inject) };
        let session = Self { args, profile, trials, report: Report::new(args.command_line(&selection), args.shard) };
        // A directory that cannot be written is reported before any time is spent.
        session.save()?;
        Ok(session)
    }

    fn save(&self) -> anyhow::Result<()> {
        self.args.report.as_deref().map_or(Ok(()), |directory| self.report.write(&meant(directory)))
    }

    fn run(mut self) -> anyhow::Result<u8> {
        let code = if self.args.inject.is_empty() { self.search()? } else { self.repeat()? };
        self.report.is_finished = true;
        self.save()?;
        if let Some(directory) = &self.args.report {
            say(format_args!("report: {}", self.report.path(directory, "html").display()));
        }
        Ok(code)
    }

    /// Runs the app once, and prints one line about it.
    fn trial(&mut self, name: &str, plan: &Plan) -> anyhow::Result<Trial> {
        let is_terminal = std::io::stdout().is_terminal();
        if is_terminal {
            let _ = write!(std::io::stdout(), "{name:<8} running…\r").and_then(|()| std::io::stdout().flush());
        }
        let trial = self.trials.run(plan)?;
        let verdict = if trial.failure.is_some() { "FAILED" } else { "passed" };
        let (seconds, faults) = (trial.duration.as_secs_f64(), count(trial.record.faults().len(), "fault"));
        let why = trial.failure.as_ref().map(|why| format!(", {why}")).unwrap_or_default();
        say(format_args!("{name:<8} {verdict} {seconds:>5.1} s  {faults}{why}"));
        Ok(trial)
    }

    fn keep(&mut self, run: Run) -> anyhow::Result<()> {
        self.report.add(run);
        self.save()
    }

    /// The single run of `--inject`.
    fn repeat(&mut self) -> anyhow::Result<u8> {
        let trial = self.trial("inject", &Plan::exactly(self.args.inject.clone()))?;
        let happened = trial.record.faults();
        let missing: Vec<Fault> = self.args.inject.iter().filter(|fault| !happened.contains(fault)).cloned().collect();
        let mut lines = explain(&trial.record);
        lines.extend(warning_lines(&trial));
        print_details(&trial, &lines);
        self.keep(Run::of("inject", &trial, lines))?;
        for fault in &missing {
            tell(format_args!("{fault} did not happen: the app made no such request, or the cluster did not allow it"));
        }
        Ok(match trial.failure {
            Some(_) => FAILED_UNDER_CONDITIONS,
            None if missing.is_empty() => 0,
            None => BROKEN,
        })
    }

    fn search(&mut self) -> anyhow::Result<u8> {
        let calm = self.trial("calm", &Plan::CALM)?;
        print_details(&calm, &warning_lines(&calm));
        self.keep(Run::of("calm", &calm, Vec::new()))?;
        if calm.failure.is_some() {
            say("The tests fail without any fault, so no seed was run.");
            return Ok(BROKEN);
        }
        if self.profile.is_calm() {
            say("The profile has no faults, so no seed was run.");
            return Ok(0);
        }
        anyhow::ensure!(
            !calm.record.events.is_empty(),
            "the tests sent no request to the cluster; make them read SOLANA_RPC_URL, or pass --rpc-port 8899"
        );
        if !calm.can_fork && Plan::of_profile(self.profile.clone()).kinds().contains(&Kind::Fork) {
            tell("no block will be abandoned: that needs a validator with less than a third of the stake");
        }
        let seeds = self.args.shard.map_or(self.args.seeds.clone(), |shard| shard.of(&self.args.seeds));
        for seed in seeds {
            let name = format!("seed {seed}");
            let trial = self.trial(&name, &Plan::of_seed(&self.profile, seed))?;
            let has_failed = trial.failure.is_some();
            self.keep(Run::of(&name, &trial, Vec::new()))?;
            if has_failed {
                self.investigate(seed, trial)?;
            } else {
                print_details(&trial, &warning_lines(&trial));
            }
            if has_failed && !self.args.keep_going {
                break;
            }
        }
        say(self.report.summary());
        Ok(if self.report.has_failures() { FAILED_UNDER_CONDITIONS } else { 0 })
    }

    /// Reduces a failure, prints its cause, and puts that into the report in place of the last run.
    fn investigate(&mut self, seed: u64, trial: Trial) -> anyhow::Result<()> {
        let (started, first) = (Instant::now(), trial.record.faults().len());
        let budget = Duration::from_secs(self.args.reduce_seconds);
        let mut rerun = |faults: &[Fault]| {
            let has_time = started.elapsed() < budget;
            has_time.then(|| self.trial("  rerun", &Plan::exactly(faults.to_vec()))).transpose()
        };
        let reduction = reduce(trial, &mut rerun)?;
        let mut lines = vec![headline(seed, first, &reduction)];
        lines.extend(explain(&reduction.trial.record));
        lines.extend(warning_lines(&reduction.trial));
        let selection = match reduction.faults.as_slice() {
            [] => seeds_flags(self.args, &(seed..seed + 1)),
            faults => inject_flag(faults),
        };
        let command = self.args.command_line(&selection);
        let program = Invocation::of_this_process().reworded("`sundog test`");
        lines.push(format!("repeat   {}", command.replacen("sundog test", program.trim_matches('`'), 1)));
        print_details(&reduction.trial, &lines);
        self.report.runs.pop();
        self.keep(Run::of(&format!("seed {seed}"), &reduction.trial, lines))
    }
}

fn headline(seed: u64, first: usize, reduction: &Reduction) -> String {
    let Reduction { faults, failures, attempts, is_minimal, .. } = reduction;
    let size = count(faults.len(), "fault");
    let cause = match faults.len() {
        0 => "failed without any fault, so the tests may be flaky".to_owned(),
        _ if *attempts > 0 && *failures == 0 => format!("failed with {size}, so the tests may be flaky"),
        _ if !is_minimal => format!("fails with {size} of {first}; more --reduce-seconds may find fewer"),
        _ => format!("fails because of {size} of {first}"),
    };
    match attempts {
        0 => format!("seed {seed} {cause} (no time was left to repeat it)"),
        _ => format!("seed {seed} {cause} (reproduced {failures} of {attempts} times)"),
    }
}

fn seeds_flags(args: &TestArgs, seeds: &std::ops::Range<u64>) -> String {
    format!("--conditions {} --seeds {}..{}", quoted(&args.conditions), seeds.start, seeds.end)
}

fn inject_flag(faults: &[Fault]) -> String {
    format!("--inject {}", faults.iter().map(Fault::to_string).collect::<Vec<_>>().join(","))
}

pub(crate) fn count(number: usize, noun: &str) -> String {
    format!("{number} {noun}{}", if number == 1 { "" } else { "s" })
}

fn warning_lines(trial: &Trial) -> Vec<String> {
    let mut lines: Vec<_> =
        trial.warnings.iter().take(WARNING_LINES).map(|warning| format!("warning  {warning}")).collect();
    if trial.warnings.len() > WARNING_LINES {
        lines.push(format!("warning  and {} more, which --report lists", trial.warnings.len() - WARNING_LINES));
    }
    if !trial.record.is_complete {
        lines.push(
            "note     warnings were not checked: the run had too many requests, or a node did not respond".to_owned(),
        );
    }
    lines
}

/// Prints lines about a run, after the end of the app's output if it failed.
fn print_details(trial: &Trial, lines: &[String]) {
    if trial.failure.is_some() {
        let output: Vec<&str> = trial.output.trim().lines().collect();
        for line in &output[output.len().saturating_sub(OUTPUT_LINES)..] {
            say(format_args!("  | {line}"));
        }
    }
    for line in lines {
        say(format_args!("  {line}"));
    }
}
