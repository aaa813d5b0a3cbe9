//! Completes the flags of a start with the remembered ones.

use super::{Remembered, fork::RememberedFork, unrecorded};
use crate::{
    StartArgs, directory,
    flags::{
        Flag, Persona,
        table::{Resume, Value},
    },
    genesis::{accounts::Fork, plan::Plan},
};
use anyhow::Context as _;
use std::path::Path;
use sundog_console::events::{self, Code, Problem};
use sundog_terminal::invocation::{parse, quoted};

/// What a start takes over from the chain in its directory. A new chain takes over nothing.
pub(crate) struct Resumed {
    /// The program whose answers apps expect.
    pub persona: Persona,
    plan: Option<Plan>,
    /// The flags that come from an earlier start, as a user would type them.
    kept: Vec<String>,
    /// A warning for each flag of an earlier start that this one lacks.
    warnings: Vec<Problem>,
}

/// Adds the kept flags to a start. It reads the directory, and changes nothing. Fails if a flag cannot be kept.
pub(crate) fn complete(args: &mut StartArgs) -> anyhow::Result<Resumed> {
    let layout = args.layout();
    let mut resumed = Resumed {
        persona: args.persona,
        plan: None,
        kept: Vec::new(),
        warnings: Vec::new(),
    };
    let Some(plan) = directory::kept_plan(&layout).filter(|_| !args.starts_over()) else {
        return Ok(resumed);
    };

    match &plan.remembered {
        Some(before) => resumed.take_over(args, before)?,
        None if args.fork.fork.is_none() && args.keeps(Flag::Fork) && unrecorded::has_fork_cache(&layout) => {
            return Err(needs_source("the release that created it stored only its cache").into());
        }
        None => {}
    }
    for flag in Flag::all().filter(|flag| args.keeps(*flag) && !args.given.sets(*flag)) {
        let setting = plan.node_setting(flag);
        resumed.kept.extend(setting.map(|value| format!("{flag} {value}")));
    }
    resumed.plan = Some(plan);
    Ok(resumed)
}

impl Resumed {
    /// Emits the warnings, and returns what to tell the user. A quiet start prints only what it left out.
    pub(crate) fn notices(&self, quiet: bool) -> Vec<String> {
        let mut lines = Vec::from_iter(self.warnings.iter().map(events::warning));
        if !quiet && !self.kept.is_empty() {
            lines.push(format!(
                "resuming with {}; `--forget NAME` turns a flag off",
                self.kept.join(" ")
            ));
        }
        lines
    }

    /// Refuses a source other than the cluster that the chain has forked so far.
    pub(crate) fn check_source(&self, fork: &mut Fork) -> Result<(), Problem> {
        let Some(plan) = &self.plan else { return Ok(()) };
        // Earlier releases recorded the hash only in the cache, which may also be left from before a reset.
        let was_fork = plan.remembered.as_ref().is_none_or(|before| before.fork.is_some());
        let cached = fork.cached_genesis_hash.clone().filter(|_| was_fork);
        match plan.forked_genesis_hash.clone().or(cached) {
            Some(forked) => fork.require_cluster(&forked),
            None => Ok(()),
        }
    }

    fn take_over(&mut self, args: &mut StartArgs, before: &Remembered) -> anyhow::Result<()> {
        if let Some(persona) = before.persona.filter(|_| args.persona == Persona::Sundog) {
            self.persona = persona;
        }
        if let Some(fork) = before.fork.as_ref().filter(|_| args.keeps(Flag::Fork)) {
            self.take_over_fork(args, fork)?;
        }
        self.take_over_flags(args, before)?;

        for (name, value) in &before.last_run {
            if let Some(flag) = Flag::named(name).filter(|flag| !args.given.sets(*flag))
                && let Resume::OneRun(why) = flag.row().resume
            {
                let problem = Problem::new(Code::FlagNotResumed).text("warning: resuming without ");
                let problem = problem.flag(format!("{flag} {value}").trim_end()).fixes_it();
                let advice = format!(": it applies to one run, because {why}; pass it again if you need it");
                self.warnings.push(problem.text(advice));
            }
        }
        Ok(())
    }

    fn take_over_flags(&mut self, args: &mut StartArgs, before: &Remembered) -> anyhow::Result<()> {
        let is_open = |flag| args.keeps(flag) && !args.given.sets(flag);
        let keeps_watch = before.flags.sets(Flag::Watch) && is_open(Flag::Watch);
        let mut flags = before.flags.clone();
        flags.retain(|flag| is_open(flag) && (keeps_watch || !before.flags.watches(flag)));

        for flag in flags.flags() {
            // A watched file may be missing until the next build.
            if matches!(flag.row().value, Value::Path | Value::Profile) && !flags.watches(flag) {
                let mut paths = flags.values(flag).into_iter();
                paths.try_for_each(|value| check_exists(flag, value))?;
            }
        }

        let kept = parse(flags.words()).map_err(Problem::of_arguments);
        args.fill_from(kept.context("plan.json keeps a flag that is invalid; pass a new value, or --forget it")?);
        args.kept_workspace = before.workspace.clone().filter(|_| keeps_watch);
        self.kept.extend(flags.typed());
        Ok(())
    }

    fn take_over_fork(&mut self, args: &mut StartArgs, before: &RememberedFork) -> Result<(), Problem> {
        if args.fork.fork.is_none() {
            let source = before.source().map_err(|why| needs_source(&why))?;
            self.kept.push(format!("--fork {}", quoted(source)));
            args.fork.fork = Some(source.to_owned());
        }

        // The cache stays with another URL too, which may only have a new key. It refuses another cluster by itself.
        if let Some(cache) = &before.cache
            && args.fork.fork_cache.is_none()
            && args.keeps(Flag::ForkCache)
        {
            check_exists(Flag::ForkCache, cache)?;
            self.kept.push(format!("--fork-cache {}", quoted(cache)));
            args.fork.fork_cache = Some(cache.into());
        }
        Ok(())
    }
}

/// Refuses a kept value that names a missing file. A stored path is absolute, unlike any other value.
fn check_exists(flag: Flag, value: &str) -> Result<(), Problem> {
    let path = Path::new(value);
    if path.is_relative() || path.exists() {
        return Ok(());
    }
    let cause = format!("this localnet ran with {value}, which is missing; put it back, pass another ");
    let problem = Problem::new(Code::CannotResume).text(cause).flag(flag).fixes_it();
    Err(problem.text(format!(", or pass `--forget {}`", flag.row().name)))
}

/// Without its source, a fork would take every account that it has not imported for an empty one.
fn needs_source(why: &str) -> Problem {
    let cause = format!("this localnet is a fork, and its source is unknown: {why}; pass ");
    let remedy = " again, or `--forget fork` to keep only the accounts that it has imported";
    Problem::new(Code::CannotResume)
        .text(cause)
        .flag("--fork")
        .fixes_it()
        .text(remedy)
}
