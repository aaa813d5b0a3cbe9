//! Runs a suite once without faults, and collects what its clusters execute.

use crate::{
    app::{self, Ending, Launch},
    args::LocalnetFlags,
    clusters::{Clusters, Lifetime, Speed},
    scratch::Scratch,
    trial::BLOCKHASH_TIME,
};
use clap::Args;
use std::{
    fs,
    io::{self, Write},
    path::{Path, PathBuf},
    time::Duration,
};
use sundog_console::{Interrupt, debugging};
use sundog_debug::{Workspace, coverage::Collector};
use sundog_gateway::plan::Plan;
use sundog_localnet::collecting::{self, TRACE_VARIABLE};
use sundog_terminal::invocation::meant;
use sundog_types::lock;

const TIMEOUT_SECONDS_MAX: u64 = 1_000_000;

/// Makes the collector of one attempt, from the directory that `SBF_TRACE_DIR` names.
pub(crate) type Prepare<'a> = dyn FnMut(Option<PathBuf>) -> Collector + 'a;

// The arguments that say how the suite runs. A doc comment would become the description of the command.
#[derive(Args)]
pub(crate) struct SuiteArgs {
    #[command(flatten)]
    pub(crate) localnet: LocalnetFlags,
    /// The time limit of the tests. Default: none.
    #[arg(long, value_name = "SECONDS", value_parser = clap::value_parser!(u64).range(1..=TIMEOUT_SECONDS_MAX))]
    timeout: Option<u64>,
    /// A fixed RPC port. Default: a free one, and also 8899 if that is free.
    #[arg(long, value_name = "PORT")]
    rpc_port: Option<u16>,
    /// The command that runs the tests.
    #[arg(last = true, required = true, value_name = "COMMAND")]
    command: Vec<String>,
}

/// Where the executions of a suite come from.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Executions {
    Clusters,
    /// Also the traces that an SVM inside the tests writes.
    ClustersAndTraces,
}

impl SuiteArgs {
    /// The workspace around the command, or else the projects that built the programs which the flags load.
    pub(crate) fn workspace(&self) -> Workspace {
        let programs = self.localnet.words.iter().filter(|word| word.ends_with(".so"));
        let paths: Vec<_> = programs.map(|file| meant(Path::new(file))).collect();
        debugging::builds_for(&paths)
    }

    /// Runs the tests, and collects what their clusters execute. `prints_to_stderr` keeps standard output free for a report.
    pub(crate) fn run(
        &self,
        prints_to_stderr: bool,
        interrupt: &Interrupt,
        prepare: &mut Prepare<'_>,
    ) -> anyhow::Result<(Ending, Collector)> {
        self.collect(Executions::Clusters, prints_to_stderr, interrupt, prepare)
    }

    /// Like [`Self::run`], with a choice of where the executions come from.
    pub(super) fn collect(
        &self,
        executions: Executions,
        prints_to_stderr: bool,
        interrupt: &Interrupt,
        prepare: &mut Prepare<'_>,
    ) -> anyhow::Result<(Ending, Collector)> {
        let trace_dir = collecting::trace_dir()?;
        let scratch = Scratch::new()?;
        let suite_traces = match executions {
            Executions::Clusters => None,
            Executions::ClustersAndTraces => Some(scratch.path().join("traces")),
        };
        anyhow::ensure!(
            suite_traces.is_none() || trace_dir.is_none(),
            "--traces gives the tests their own {TRACE_VARIABLE}; unset that variable"
        );
        let mut clusters = Clusters::new(&self.localnet, self.rpc_port, interrupt, scratch.path())?;
        let collector = clusters.collect_quietly();

        let limit = Duration::from_secs(self.timeout.unwrap_or(TIMEOUT_SECONDS_MAX));
        let output: &mut dyn Write = if prints_to_stderr {
            &mut io::stderr()
        } else {
            &mut io::stdout()
        };
        let lifetime = Lifetime {
            blocks: 0,
            time: BLOCKHASH_TIME,
        };
        let hosted = clusters.host(
            &Plan::CALM,
            lifetime,
            Speed::RealTime,
            &mut |environment, must_repeat| {
                // A run that had to be repeated does not count.
                *lock(&collector) = prepare(trace_dir.clone());
                let mut environment = environment.to_vec();
                if let Some(directory) = &suite_traces {
                    if directory.exists() {
                        fs::remove_dir_all(directory)?;
                    }
                    fs::create_dir(directory)?;
                    environment.push((TRACE_VARIABLE, directory.display().to_string()));
                }

                let launch = Launch {
                    words: &self.command,
                    environment: &environment,
                    limit,
                };
                app::run(&launch, interrupt, &mut || must_repeat(), Some(&mut *output))
            },
        )?;

        let mut collector = std::mem::take(&mut *lock(&collector));
        if let Some(directory) = &suite_traces {
            collector.read_traces(directory);
        }
        Ok((hosted.ending, collector))
    }
}
