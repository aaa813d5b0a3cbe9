//! Completes the flags of a start with the remembered ones.

use super::{Remembered, fork::RememberedFork, unrecorded};
use crate::{
    StartArgs, directory,
    flags::{Flag, line::is_built_in},
    genesis::accounts::ForkArgs,
};
use std::path::Path;
use sundog_console::{
    Layout,
    events::{self, Code, Problem},
};
use sundog_terminal::invocation::quoted;

/// What a start runs with: its own flags, completed by the remembered ones.
pub(crate) struct RunSettings {
    pub fork: ForkArgs,
    pub conditions: Option<String>,
    pub faults: bool,
    /// The flags that come from an earlier start, as a user would type them.
    kept: Vec<String>,
    /// A warning for each flag of an earlier start that this one lacks.
    warnings: Vec<Problem>,
}

impl RunSettings {
    /// Reads the directory, and changes nothing. Fails if a fork would resume without its source.
    pub(crate) fn read(args: &StartArgs, layout: &Layout) -> Result<Self, Problem> {
        let mut run = Self {
            fork: args.fork.clone(),
            conditions: args.conditions.clone(),
            faults: args.faults,
            kept: Vec::new(),
            warnings: Vec::new(),
        };
        let Some(plan) = directory::kept_plan(layout).filter(|_| !args.reset) else {
            return Ok(run);
        };

        match &plan.remembered {
            Some(before) => run.resume(args, before)?,
            None if args.fork.fork.is_none() && args.keeps(Flag::Fork) && unrecorded::has_fork_cache(layout) => {
                return Err(needs_source("the release that created it stored only its cache"));
            }
            None => {}
        }
        for flag in Flag::all().filter(|flag| args.keeps(*flag) && !args.given.sets(*flag)) {
            run.kept
                .extend(plan.node_setting(flag).map(|value| format!("{flag} {value}")));
        }
        Ok(run)
    }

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

    fn resume(&mut self, args: &StartArgs, before: &Remembered) -> Result<(), Problem> {
        let now = Remembered::of(args, Some(before));
        if let Some(fork) = &now.fork {
            self.resume_fork(fork)?;
            let was_pinned = before.fork.as_ref().is_some_and(|fork| fork.cache.is_some());
            if was_pinned && fork.cache.is_none() && args.keeps(Flag::ForkCache) {
                self.leave_out(
                    "--fork-cache",
                    "the source has changed; pass it again to keep the pinned accounts",
                );
            }
        }

        if let Some(profile) = now.conditions.filter(|_| args.conditions.is_none()) {
            if is_built_in(&profile) || Path::new(&profile).is_file() {
                self.kept.push(format!("--conditions {}", quoted(&profile)));
                self.conditions = Some(profile);
            } else {
                let why = format!("{profile} is missing; pass another profile, or `--forget conditions`");
                self.leave_out("--conditions", &why);
            }
        }

        if now.faults && !args.faults {
            self.kept.push("--faults".to_owned());
            self.faults = true;
        }

        for (flag, value) in &before.last_run {
            if !Flag::named(flag).is_some_and(|flag| args.given.sets(flag)) {
                self.leave_out(
                    format!("{flag} {value}").trim_end(),
                    "it applies to one run; pass it again if you need it",
                );
            }
        }
        Ok(())
    }

    fn resume_fork(&mut self, fork: &RememberedFork) -> Result<(), Problem> {
        if self.fork.fork.is_none() {
            let source = fork.source().map_err(|why| needs_source(&why))?;
            self.kept.push(format!("--fork {}", quoted(source)));
            self.fork.fork = Some(source.to_owned());
        }

        let Some(cache) = fork.cache.as_ref().filter(|_| self.fork.fork_cache.is_none()) else {
            return Ok(());
        };
        if Path::new(cache).is_file() {
            self.kept.push(format!("--fork-cache {}", quoted(cache)));
            self.fork.fork_cache = Some(cache.into());
        } else {
            self.leave_out(
                "--fork-cache",
                &format!("{cache} is missing; pass it again, or `--forget fork-cache`"),
            );
        }
        Ok(())
    }

    fn leave_out(&mut self, flag: &str, why: &str) {
        let problem = Problem::new(Code::FlagNotResumed)
            .text("warning: resuming without ")
            .flag(flag)
            .fixes_it();
        self.warnings.push(problem.text(format!(": {why}")));
    }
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
