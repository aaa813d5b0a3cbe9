//! Resolves flags, environment variables and remembered settings into one `LocalnetSpec`.
//!
//! Resolving reads files and may ask another cluster, but it writes nothing and binds no port. The code that runs
//! afterwards never sees the arguments.

mod chain;
mod fork_gates;
mod likeness;
mod node_build;
mod plan;
pub(crate) mod ports;
pub(crate) mod remembered;
pub mod unmet;

use crate::{
    StartArgs,
    directory::{
        self, ChainSpec,
        setups::{BINARY_VARIABLE, binary_path},
    },
    flags::{Flag, Persona, environment::Environment, no_op, senders::SenderFlags, table::Resume},
    genesis::{
        accounts::{Console, Fork},
        builds::Builds,
    },
    ports::PortSpec,
};
use anyhow::{Context as _, ensure};
use chain::ChainResolver;
use remembered::resume;
use std::{
    cell::RefCell,
    path::{Path, PathBuf},
    time::{Duration, Instant},
};
use sundog_console::{
    Interrupt, Layout, claim,
    control::{self, Fingerprints},
    events::{self, Problem},
    workspace,
};
use sundog_gateway::{Profile, plan::Plan as GatewayPlan};
use sundog_terminal::invocation::{Invocation, meant};

/// Everything that a start does.
pub(crate) struct LocalnetSpec {
    /// The chain to create or resume.
    pub chain: ChainSpec,
    /// The cluster whose accounts are fetched on demand.
    pub fork: Option<Fork>,
    pub run: RunSpec,
}

/// What holds from a start until the localnet stops.
pub(crate) struct RunSpec {
    pub layout: Layout,
    pub called: Invocation,
    pub persona: Persona,
    pub started: Instant,
    pub time_limit: Option<Duration>,
    pub output: Output,
    /// Whether node 0's log is copied to standard error.
    pub streams_log: bool,
    pub ports: PortSpec,
    pub has_faults: bool,
    /// Whether apps see only confirmed blocks, because they expect a single validator.
    pub hides_forks: bool,
    /// Whether an airdrop that the faucet cannot pay fails on chain, as in Agave, instead of being refused.
    pub signs_any_airdrop: bool,
    pub has_fork: bool,
    /// The profile of `--conditions`, with its name.
    pub conditions: Option<(String, GatewayPlan)>,
    /// How many unstaked nodes serve stale reads.
    pub lagging_nodes: usize,
    pub record_mib: Option<u32>,
    /// Whether nodes wait for a slow leader, if the user has chosen.
    pub shares_machine: Option<bool>,
    /// The nodes' flags for senders and shred readers.
    pub sender_flags: SenderFlags,
    /// The methods of `--lock-cheatcodes`.
    pub locked_methods: Vec<String>,
    /// Another `sundog` for all nodes.
    pub node_binary: Option<PathBuf>,
    /// The programs of `--watch`.
    pub watched: Option<Builds>,
    /// The files of `--bpf-program` and `--upgradeable-program`.
    pub program_files: Vec<PathBuf>,
    /// What a later `start` compares its own options with.
    pub fingerprints: Fingerprints,
    /// Lines for standard error, about options that have no effect.
    pub warnings: Vec<String>,
    /// Lines that precede the banner.
    pub notices: Vec<String>,
}

/// How a running localnet reports.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Output {
    LiveView,
    Lines,
    Quiet,
    /// Like `Quiet`, and the command that waits for this process announces that it is ready.
    Background,
}

impl Output {
    pub(crate) const fn of(args: &StartArgs, environment: &Environment) -> Self {
        if args.awaited {
            Self::Background
        } else if args.quiet {
            Self::Quiet
        } else if args.no_tui || args.log || !environment.can_show_live_view {
            Self::Lines
        } else {
            Self::LiveView
        }
    }
}

impl LocalnetSpec {
    /// Fails on any mistake in the options, and on a directory that they do not fit.
    pub(crate) fn resolve(args: StartArgs, environment: &Environment, interrupt: &Interrupt) -> anyhow::Result<Self> {
        let mut args = environment.complete(args)?;
        let layout = args.layout();
        ensure!(!control::answers(&layout), claim::taken(&layout));
        let resumed = resume::complete(&mut args)?;
        let mut run = RunSpec::resolve(&args, resumed.persona, environment)?;

        let lines = RefCell::new(Vec::new());
        let notify = &|line: &str| lines.borrow_mut().push(line.to_owned());
        let mut fork = args.fork.open(&layout, notify)?;
        fork.iter_mut().try_for_each(|fork| resumed.check_source(fork))?;
        let gate_doubt = fork
            .as_mut()
            .and_then(|fork| fork.survey_gates(args.starts_over() || !directory::continues(&layout)));
        run.warnings.extend(lines.take());

        let source = fork.as_ref().map(|fork| fork.start.clone()).unwrap_or_default();
        let progress = Console {
            quiet: args.quiet || args.awaited,
            interrupt: interrupt.clone(),
        };
        let watched = run.watched.as_ref();
        let resolver = ChainResolver {
            args: &args,
            layout: &layout,
            source,
            gate_doubt,
            watched,
            node_binary: run.node_binary.as_deref(),
            progress,
            notify,
        };
        let mut chain = resolver.resolve(environment)?;
        if let Some(hash) = fork.as_ref().and_then(Fork::genesis_hash) {
            chain.plan.forked_genesis_hash = Some(hash.to_owned());
        }
        run.notices.extend(lines.take());
        run.notices.extend(resumed.notices(args.quiet));

        run.sender_flags = args.senders.resolve(chain.plan.features.is_like_mainnet())?;

        // The nodes delay their own packets, at their fault points.
        if !chain.plan.regions.is_empty() {
            run.has_faults = true;
            run.fingerprints.entry(Flag::Faults.to_string()).or_default();
        }
        run.warnings
            .extend(args.features.without_effect(chain.plan.features.rules));
        if chain.plan.agave.is_some() {
            run.warnings.extend(without_effect_on_agave(&args));
        }
        Ok(Self { chain, fork, run })
    }
}

impl RunSpec {
    /// Apps get the answers of `imitated`, whatever name the command has.
    fn resolve(args: &StartArgs, imitated: Persona, environment: &Environment) -> anyhow::Result<Self> {
        let mut conditions = None;
        if let Some(name) = &args.conditions {
            conditions = Some((
                name.clone(),
                GatewayPlan::of_profile(Profile::load(name, &meant(Path::new(name)))?),
            ));
        }
        let output = Output::of(args, environment);
        let has_faults = args.faults || output == Output::LiveView || conditions.is_some();

        let mut warnings = no_op::warnings(&args.given);
        let ports = ports::resolve(args, conditions.is_some(), &mut warnings)?;
        let mut notices = workspace::idl_warnings(&workspace::root());
        notices.extend(ports::localhost_notice(args));
        notices.extend(ports::container_notice(args).filter(|_| environment.is_container));

        // A mistake in these flags is reported where the accounts are read.
        let programs = args.accounts.builds().unwrap_or_default();
        Ok(Self {
            layout: args.layout(),
            called: args.invocation(),
            persona: args.persona,
            started: Instant::now(),
            time_limit: args.seconds.map(Duration::from_secs),
            output,
            streams_log: args.log && !args.awaited,
            node_binary: environment
                .variables
                .get(BINARY_VARIABLE)
                .map(|file| binary_path(Path::new(file)))
                .transpose()?,
            ports,
            has_faults,
            hides_forks: imitated != Persona::Sundog && !args.faults && conditions.is_none(),
            signs_any_airdrop: imitated == Persona::TestValidator,
            has_fork: args.fork.fork.is_some(),
            lagging_nodes: conditions
                .as_ref()
                .map_or(environment.unstaked_nodes, |(_, plan)| plan.lags().len()),
            conditions,
            record_mib: args.record,
            shares_machine: args.shared_machine,
            // They depend on the chain, which is resolved later.
            sender_flags: SenderFlags::default(),
            locked_methods: locked_methods(args)?,
            watched: watched(args, &mut notices)?,
            program_files: programs.into_values().map(|build| build.file).collect(),
            fingerprints: unmet::run_fingerprints(args, has_faults),
            warnings,
            notices,
        })
    }
}

fn watched(args: &StartArgs, notices: &mut Vec<String>) -> anyhow::Result<Option<Builds>> {
    let Some(directory) = &args.watch else { return Ok(None) };
    let directory = directory.as_deref().map(meant);
    let is_file = directory.as_deref().is_some_and(Path::is_file);
    ensure!(
        !is_file,
        Problem::invalid(Flag::Watch, " takes a directory; name a single file with --bpf-program")
    );

    let named = args.accounts.builds().context(Problem::invalid(Flag::Watch, ""))?;
    let builds = Builds::new(args.workspace(), directory, named);
    let (programs, left_out) = builds.programs();
    // `surfpool start` has read the workspace and said this already.
    if args.persona != Persona::Surfpool {
        notices.extend(left_out);
    }
    if !args.quiet {
        for (address, build) in &programs {
            notices.push(format!("watching {} for program {address}", build.file.display()));
        }
    }
    if programs.is_empty() {
        notices.push(format!(
            "--watch is waiting for the first program in {}",
            builds.deploy_dir.display()
        ));
    }
    Ok(Some(builds))
}

fn without_effect_on_agave(args: &StartArgs) -> Vec<String> {
    let mut warnings = Vec::new();
    for flag in args.given.flags() {
        if flag.row().resume == Resume::KeptOnNodes
            || matches!(
                flag,
                Flag::BindAddress
                    | Flag::DynamicPortRange
                    | Flag::Record
                    | Flag::SharedMachine
                    | Flag::ShredReceiverAddress
            )
        {
            warnings.push(events::warning(&Problem::ignored(
                flag,
                " has no effect on the nodes that run Agave",
            )));
        }
    }
    warnings
}

/// Checks `--lock-cheatcodes` before any node is started.
fn locked_methods(args: &StartArgs) -> anyhow::Result<Vec<String>> {
    sundog_rpc::LockedMethods::parse(&args.lock_cheatcodes).map_err(anyhow::Error::msg)?;
    anyhow::ensure!(
        args.lock_cheatcodes.is_empty() || args.watch.is_none(),
        "--watch replaces programs with cheatcodes, so it cannot be combined with --lock-cheatcodes; omit or --forget one"
    );
    Ok(args.lock_cheatcodes.clone())
}
