//! One run: a fresh localnet, a gateway with a plan, and the app.

use crate::{
    TestArgs, app,
    clusters::{Clusters, Hosted, Lifetime},
    scratch::Scratch,
    warnings::Warning,
};
use std::time::{Duration, Instant};
use sundog_cluster::Interrupt;
use sundog_gateway::{journal::Record, plan::Plan};

/// What a run showed.
#[derive(Clone, Default)]
pub(crate) struct Trial {
    /// Why it failed. `None` if it passed.
    pub failure: Option<String>,
    pub record: Record,
    pub warnings: Vec<Warning>,
    /// The end of the app's output.
    pub output: String,
    /// Including the cluster's start and end.
    pub duration: Duration,
    /// Whether the cluster's stakes allow an abandoned block.
    pub can_fork: bool,
}

/// What all runs of a command share.
pub(crate) struct Trials<'a> {
    args: &'a TestArgs,
    interrupt: &'a Interrupt,
    clusters: Clusters<'a>,
    /// Dropped after the clusters, whose ledgers it holds.
    _scratch: Scratch,
}

impl<'a> Trials<'a> {
    pub fn new(args: &'a TestArgs, interrupt: &'a Interrupt) -> anyhow::Result<Self> {
        let scratch = Scratch::new()?;
        Ok(Self { args, interrupt, clusters: Clusters::new(args, interrupt, scratch.path())?, _scratch: scratch })
    }

    pub fn run(&mut self, plan: &Plan) -> anyhow::Result<Trial> {
        let (args, started) = (self.args, Instant::now());
        let Hosted { ending, record, warnings, can_fork } =
            self.clusters.host(plan, Lifetime::default(), &mut |environment| {
                app::run(&args.command, environment, Duration::from_secs(args.timeout), self.interrupt, &mut || false)
            })?;

        let denied = (args.deny_warnings && !warnings.is_empty()).then(|| "warnings are denied".to_owned());
        let failure = ending.failure.or(denied);
        Ok(Trial { failure, record, warnings, output: ending.output, duration: started.elapsed(), can_fork })
    }
}
