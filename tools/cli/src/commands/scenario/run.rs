//! `sundog scenario run`.

use super::{
    cluster::RunningCluster,
    compare,
    library::{Found, find, resolve_settings},
    report_files::ReportFiles,
    story,
};
use crate::{commands::sim::page, query::member};
use anyhow::{Context as _, bail, ensure};
use clap::{Args, ValueEnum};
use rayon::prelude::*;
use std::{
    collections::BTreeSet,
    path::{Path, PathBuf},
};
use sundog_console::{
    Interrupt, Layout,
    recording::{check_replay_file, write_replay},
};
use sundog_localnet::{LocalStage, OwnLocalnet, Supplies, directory::setups::binary_path};
use sundog_scenario::{Broken, NO_BROKEN_LOCKOUT, NO_TWO_ROOTS, Period, Protocol, RECOVERS, Report, Scenario, Verdict};
use sundog_sim::{SimStage, votes, votor};
use sundog_terminal::{invocation::meant, say, say_json, tell};
use sundog_types::ConsensusKind;

#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
enum On {
    /// In virtual time: fast, and deterministic for a given seed.
    Sim,
    /// On a localnet started for the run, with RPC for your app.
    Localnet,
    /// On the running cluster of `sundog console`, with its own stakes, slot time and epochs.
    Cluster,
}

/// Arguments of `sundog scenario run`.
#[derive(Args)]
pub(crate) struct RunArgs {
    /// Files, directories, or names from `sundog scenario list`.
    #[arg(required = true)]
    scenarios: Vec<String>,
    /// Your command, for the steps `run` and `start`. It gets SOLANA_RPC_URL and SOLANA_WS_URL.
    #[arg(last = true, value_name = "COMMAND")]
    command: Vec<String>,
    /// The `sundog` build that a file calls NAME, as in `restart --rolling --binary NAME`. Can be repeated.
    #[arg(long = "binary", value_name = "NAME=FILE", value_parser = named_binary)]
    binaries: Vec<(String, PathBuf)>,
    /// Where to run the scenarios. Default: sim, or localnet if there is a command or a --binary.
    #[arg(long)]
    on: Option<On>,
    /// The console's directory. Default: the nearest one, here or above.
    #[arg(long, value_name = "DIR")]
    dir: Option<PathBuf>,
    /// The simulator's seed. Overrides the file.
    #[arg(long)]
    seed: Option<u64>,
    /// Slot duration, in milliseconds. Overrides the file. Public clusters use 400.
    #[arg(long, value_name = "MS")]
    slot_ms: Option<u64>,
    /// Write junit.xml, report.json and a dashboard recording of each run to this directory.
    #[arg(long, value_name = "DIR")]
    report: Option<PathBuf>,
    /// Print the report as JSON.
    #[arg(long)]
    json: bool,
    /// Number of scenarios to run in parallel. Default: one per CPU, or one localnet at a time.
    #[arg(long, short, conflicts_with = "rpc_port", value_parser = clap::value_parser!(u8).range(1..))]
    jobs: Option<u8>,
    /// JSON-RPC port of node 0 on a localnet, such as 8899. Default: a free port.
    #[arg(long)]
    rpc_port: Option<u16>,
    /// Keep each localnet's directory next to the report, with its logs and recordings for `sundog replay`.
    #[arg(long, requires = "report")]
    record: bool,
    /// Run under Alpenglow instead of Tower BFT. Scenarios that apply only to Tower BFT are left out.
    #[arg(long, conflicts_with = "compare")]
    alpenglow: bool,
    /// End blocks early while transactions await finality, like `instant = true` under `[cluster]`.
    #[arg(long)]
    instant: bool,
    /// Run under both protocols, and compare time to finality, skipped slots, rolled-back blocks and recovery time.
    /// Each run continues until the blocks of the whole scenario are finalized or rolled back.
    #[arg(long)]
    compare: bool,
}

fn named_binary(text: &str) -> Result<(String, PathBuf), String> {
    let (name, file) = text
        .split_once('=')
        .ok_or("write NAME=FILE, such as next=./sundog-next")?;
    let path = binary_path(Path::new(file)).map_err(|error| error.to_string())?;
    Ok((name.to_owned(), path))
}

struct Player<'a> {
    args: &'a RunArgs,
    interrupt: Interrupt,
    cluster: Option<RunningCluster>,
    /// Whether steps are printed as they are taken.
    tells: bool,
    /// Whether each verdict has the title of its scenario.
    names_titles: bool,
}

pub(crate) fn run(args: &RunArgs) -> anyhow::Result<()> {
    sundog_shell::log_to_stderr("off");
    let mut found = args.find()?;
    let cluster = args.fit_to_cluster(&mut found)?;
    let dir = args.report.as_deref().map(meant);
    let report_files = dir.as_deref().map(|dir| ReportFiles::open(dir, args.compare));
    let report_files = report_files.transpose()?;
    let interrupt = if args.on() == On::Sim {
        Interrupt::default()
    } else {
        Interrupt::listen(|| {})?
    };
    let is_one_scenario = found.iter().all(|one| one.name == found[0].name);
    let player = Player {
        args,
        interrupt,
        cluster,
        tells: found.len() == 1 && !args.json,
        names_titles: !is_one_scenario,
    };
    if is_one_scenario && !args.json {
        story::introduce(&found[0].scenario);
    }
    let mut taken = BTreeSet::new();
    let placed = found.iter().enumerate().map(|(number, one)| {
        let name = Path::new(&one.name)
            .file_stem()
            .unwrap_or_default()
            .to_string_lossy()
            .replace('.', "-");
        let name = if taken.insert(name.clone()) {
            name
        } else {
            format!("{name}-{number}")
        };
        (one, dir.as_ref().map(|dir| dir.join(name)))
    });
    let placed: Vec<_> = placed.collect();
    let groups: Vec<_> = placed
        .chunk_by(|(one, _), (other, _)| args.compare && one.name == other.name)
        .collect();
    let runs = groups
        .into_par_iter()
        .with_max_len(1)
        .map(|group| player.play_group(group));
    let pool = rayon::ThreadPoolBuilder::new()
        .num_threads(args.jobs.unwrap_or((args.on() != On::Sim).into()).into())
        .build()?;
    let played: Vec<_> = pool.install(|| runs.collect::<anyhow::Result<_>>())?;
    let reports: Vec<Report> = played.into_iter().flatten().collect();
    let compared = args.compare.then(|| compare::rows(&found, &reports));
    if let Some(files) = report_files {
        files.write(&reports, compared.as_deref())?;
    }
    match &compared {
        Some(rows) if args.json => say_json(rows),
        Some(rows) => say(compare::text(rows)),
        None if args.json => say_json(&reports),
        None => {}
    }
    let failed: Vec<&Report> = reports.iter().filter(|report| report.broken.is_some()).collect();
    if !args.json && !is_one_scenario {
        say("\n`sundog scenario run NAME` prints one scenario's timeline and its lesson.");
    } else if !args.json && !player.tells && failed.is_empty() {
        story::lesson(&found[0].scenario);
    }
    match failed[..] {
        [] => Ok(()),
        [only] => bail!(story::summary(only)),
        [first, ..] => {
            bail!(
                "{} of {} scenarios break a rule; the first is {}",
                failed.len(),
                reports.len(),
                story::summary(first)
            )
        }
    }
}

impl RunArgs {
    fn on(&self) -> On {
        let needs_processes = !self.command.is_empty() || !self.binaries.is_empty();
        self.on.unwrap_or(if needs_processes { On::Localnet } else { On::Sim })
    }

    /// Refuses a scenario that needs processes, a command, a build or a directory that this run does not have.
    fn check_needs(&self, scenario: &Scenario) -> anyhow::Result<()> {
        ensure!(
            !scenario.runs_command() || !self.command.is_empty(),
            "its steps run your command; add that after `--`, as in `sundog scenario run FILE -- node app.js`"
        );
        for name in scenario.binaries() {
            ensure!(
                self.binaries.iter().any(|(given, _)| given == name),
                "its nodes run the build `{name}`; pass --binary {name}=FILE"
            );
        }
        if let Some(operation) = scenario.operations().find(|operation| operation.has_output()) {
            ensure!(
                self.report.is_some(),
                "its step `{operation}` writes a file; pass --report DIR"
            );
        }

        ensure!(
            scenario.cluster.settings.is_empty() || self.on() == On::Localnet,
            "only a localnet can give settings to single nodes; use --on localnet"
        );
        if self.on() == On::Sim
            && let Some(what) = scenario.needs_processes()
        {
            bail!("the simulator cannot {what}; use --on localnet");
        }
        Ok(())
    }

    /// The scenarios as the flags change them. All are checked before any is played.
    fn find(&self) -> anyhow::Result<Vec<Found>> {
        ensure!(
            self.on() == On::Localnet || self.rpc_port.is_none() && !self.record,
            "--rpc-port and --record only apply to a localnet; use --on localnet"
        );
        if self.on() == On::Localnet && self.seed.is_some() {
            tell("--seed has no effect on a localnet, which runs in real time");
        }
        let mut found = find(&self.scenarios)?;
        for Found { name, scenario, .. } in &mut found {
            scenario.sim.seed = self.seed.unwrap_or(scenario.sim.seed);
            scenario.cluster.slot_ms = self.slot_ms.unwrap_or(scenario.cluster.slot_ms);
            if self.instant {
                scenario.cluster.instant = true;
            }
            scenario.check().or_else(|(_, why)| bail!("--slot-ms: {why}"))?;
            if let Some(what) = scenario.simulated().filter(|_| self.on() != On::Sim) {
                bail!("{name}: only the simulator supports `{what}`; use --on sim");
            }
            self.check_needs(scenario)
                .and_then(|()| resolve_settings(scenario))
                .with_context(|| name.clone())?;
        }
        ensure!(
            self.command.is_empty() || found.iter().any(|one| one.scenario.runs_command()),
            "no step runs your command; add one such as `do = \"run app\"`, or omit the command"
        );
        let mut names = BTreeSet::new();
        for (name, _) in &self.binaries {
            ensure!(names.insert(name), "--binary {name} is given twice; keep one");
            ensure!(
                found.iter().any(|one| one.scenario.binaries().any(|used| used == name)),
                "no scenario runs the build `{name}`; add a step such as `restart --rolling --binary {name}`, or omit it"
            );
        }
        let runs: Vec<Found> = found.into_iter().flat_map(|one| self.under_protocols(one)).collect();
        ensure!(!runs.is_empty(), "no scenario applies to Alpenglow; omit --alpenglow");
        Ok(runs)
    }

    /// Finds the cluster of `--on cluster`, and refuses before any scenario starts if one cannot run there.
    fn fit_to_cluster(&self, found: &mut [Found]) -> anyhow::Result<Option<RunningCluster>> {
        if self.on() != On::Cluster {
            ensure!(
                self.dir.is_none(),
                "--dir only applies to a console's cluster; use --on cluster"
            );
            return Ok(None);
        }
        let given = [
            ("--seed", self.seed.is_some()),
            ("--slot-ms", self.slot_ms.is_some()),
            ("--jobs", self.jobs.is_some()),
            ("--alpenglow", self.alpenglow),
            ("--instant", self.instant),
            ("--compare", self.compare),
        ];
        if let Some((flag, _)) = given.iter().find(|(_, is_given)| *is_given) {
            bail!("{flag} cannot change a cluster that is already running; omit it, or use --on localnet");
        }

        let cluster = RunningCluster::find(Layout::new(&member::directory(self.dir.as_deref())))?;
        for Found { name, scenario, text } in found {
            if let Some(warning) = cluster
                .fit(scenario, Scenario::lists_stakes(text))
                .with_context(|| name.clone())?
            {
                tell(format_args!("warning: {name}: {warning}"));
            }
        }
        Ok(Some(cluster))
    }

    /// The runs of a scenario that the flags ask for.
    fn under_protocols(&self, one: Found) -> Vec<Found> {
        let wanted: &[Protocol] = match (self.compare, self.alpenglow) {
            (true, _) => &Protocol::ALL,
            (_, true) => &[Protocol::Alpenglow],
            _ => return vec![one],
        };
        let only = one.scenario.only_under();
        if let Some(only) = only.filter(|only| wanted != [*only]) {
            tell(format_args!("{} applies only to {only}", one.name));
        }
        let under = |protocol: &Protocol| {
            let mut scenario = one.scenario.clone();
            scenario.rules.protocol = Some(*protocol);
            Found {
                name: one.name.clone(),
                text: one.text.clone(),
                scenario,
            }
        };
        wanted
            .iter()
            .filter(|protocol| only.is_none_or(|only| only == **protocol))
            .map(under)
            .collect()
    }
}

impl Player<'_> {
    /// Plays the runs of one scenario. Steps wait for the cluster, so the runs differ in length, and all are measured over
    /// the longest.
    fn play_group(&self, runs: &[(&Found, Option<PathBuf>)]) -> anyhow::Result<Vec<Report>> {
        let mut period_ms = 0;
        let mut played = Vec::new();
        for (one, place) in runs {
            let report = self.play(one, place.as_deref(), period_ms)?;
            period_ms = period_ms.max(report.measures.period_ms);
            played.push(report);
        }
        // A seed repeats its history, so an earlier and shorter run can be extended. A localnet's cannot.
        for ((one, _), report) in runs.iter().zip(&mut played) {
            if self.args.on() == On::Sim
                && report.broken.is_none()
                && (1..period_ms).contains(&report.measures.period_ms)
            {
                let longer =
                    SimStage::new(&one.scenario).play(&one.scenario, &|_, _| {}, Period::Decided { min_ms: period_ms });
                *report = Report {
                    name: report.name.clone(),
                    ..longer
                };
            }
        }
        Ok(played)
    }

    /// `place`: where its files go, without an extension. `period_ms`: the least that `--compare` measures.
    fn play(&self, found: &Found, place: Option<&Path>, period_ms: u64) -> anyhow::Result<Report> {
        let Found { name, scenario, .. } = found;
        let tell = |slot: u64, line: &str| {
            if self.tells {
                story::moment(slot, line);
            }
        };
        let (html, why) = (place.map(|place| place.with_extension("html")), |report: &Report| {
            report.broken.as_ref().map(Broken::to_string)
        });
        html.as_deref().map(check_replay_file).transpose()?;
        let period = if self.args.compare {
            Period::Decided { min_ms: period_ms }
        } else {
            Period::Scenario
        };
        let mut report;
        if self.args.on() != On::Sim {
            let mut stage = self.open_stage(scenario, place)?;
            tell(
                0,
                &format!(
                    "node-0 serves RPC at {}; the dashboard is at {}",
                    stage.cluster.nodes[0].rpc, stage.cluster.page
                ),
            );
            report = sundog_scenario::play(scenario, &mut stage, &tell, period);
            report.on = if self.cluster.is_some() { "cluster" } else { "localnet" };
            ensure!(!self.interrupt.is_asked(), "{name} was interrupted");
            // The user's command may have written a file of that name meanwhile.
            html.as_deref().map(check_replay_file).transpose()?;
            // A localnet that has ended has no page, and the report says why.
            html.and_then(|html| {
                Some(write_replay(
                    &html,
                    &stage.recording(why(&report), &report.signatures()).ok()?,
                ))
            })
            .transpose()?;
        } else if scenario.consensus.is_some() {
            match scenario.consensus_kind() {
                ConsensusKind::Alpenglow => report = of_consensus(&votor::play(scenario), scenario.rules.allow_halt),
                ConsensusKind::Tower => {
                    report = of_consensus(&votes::play(scenario).0, scenario.rules.allow_halt);
                    report.seconds = scenario.slot().as_secs_f64() * report.slot as f64;
                    html.map(|html| page::write_alone(&html, scenario)).transpose()?;
                }
            }
        } else {
            let mut stage = SimStage::new(scenario);
            report = stage.play(scenario, &tell, period);
            html.map(|html| page::write(&html, &mut stage.world, why(&report), &report.signatures()))
                .transpose()?;
        }
        report.name.clone_from(name);
        if let Some(protocol) = scenario.rules.protocol.filter(|_| self.args.compare) {
            report.name += &format!(" under {protocol}");
        }
        if !self.args.json {
            self.conclude(scenario, &report);
        }
        Ok(report)
    }

    /// Attaches to the running cluster, or else starts a localnet.
    fn open_stage(&self, scenario: &Scenario, place: Option<&Path>) -> anyhow::Result<LocalStage> {
        let supplies = Supplies {
            command: self.args.command.clone(),
            binaries: self.args.binaries.iter().cloned().collect(),
            output: place.map(Path::to_owned),
        };
        if let Some(cluster) = &self.cluster {
            return cluster.attach(scenario, supplies, &self.interrupt);
        }

        let kept = place
            .filter(|_| self.args.record)
            .map(|place| place.with_extension("localnet"));
        let mut localnet = OwnLocalnet::new(kept.as_deref())?;
        localnet.rpc_port = self.args.rpc_port.unwrap_or_default();
        localnet.node_binary = scenario
            .cluster
            .binary
            .as_ref()
            .map(|name| supplies.binaries[name].clone());
        let mut stage = LocalStage::start(localnet, scenario, self.args.record, &self.interrupt)?;
        stage.supply(scenario, supplies)?;
        Ok(stage)
    }

    /// Prints how a run ended. A single run's failure is left to the error message.
    fn conclude(&self, scenario: &Scenario, report: &Report) {
        if self.tells {
            if scenario.consensus.is_some() {
                story::steps(scenario, report);
            }
            if report.broken.is_some() {
                return;
            }
            story::lesson(scenario);
        }
        say(story::verdict(
            report,
            if self.names_titles { &scenario.title } else { "" },
        ));
    }
}

fn of_consensus(outcome: &votes::VotesOutcome, allows_halt: bool) -> Report {
    let history = Some(format!("{:016x}", outcome.history));
    let mut report = Report {
        on: "sim",
        seed: Some(outcome.seed),
        history,
        slot: outcome.slots,
        ..Report::default()
    };
    match &outcome.violation {
        Some(violation) => report.fail(violation.into()),
        None => {
            [NO_TWO_ROOTS, NO_BROKEN_LOCKOUT]
                .iter()
                .for_each(|rule| report.note(rule, Verdict::Held));
            match outcome.standstill {
                None => report.note(RECOVERS, Verdict::Held),
                Some(why) if allows_halt => {
                    report.note(RECOVERS, Verdict::Unchecked);
                    report.note_allowed_halt();
                    report.log.push((
                        outcome.slots,
                        format!("the cluster halted, which the file allows: {why}"),
                    ));
                }
                Some(why) => report.fail(sundog_scenario::Broken::halted(&why.to_string())),
            }
        }
    }
    report
}
