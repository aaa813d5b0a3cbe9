//! Gives each run its clusters: a default one, and one for each validator that the suite starts itself.
//!
//! ```text
//!   app --> SOLANA_RPC_URL, or a relay on 8899 -------------> gateway --> default localnet
//!    `----> stand-in on PATH --> run --> a relay on its ports: gateway --> localnet with the suite's flags
//! ```
//!
//! A *stand-in* is our replacement for `solana-test-validator` or `surfpool`, which asks the run for a cluster. A
//! *relay* is a process that forwards a well-known port to a gateway.

mod flags;
mod leases;
mod ledgers;
mod mainnet;
mod ports;
mod run;
mod shortcuts;
mod stand_ins;

pub(crate) use {
    mainnet::{Difference, blockhash_time as mainnet_blockhash_time},
    shortcuts::Speed,
};

use crate::{app::Ending, args::LocalnetFlags, pace::AdaptiveSlotTime, scratch, warnings::Warning};
use ports::Ports;
use run::{ClusterUsage, Run, Seen};
use std::{
    collections::{BTreeMap, BTreeSet},
    os::unix::net::UnixListener,
    path::{Path, PathBuf},
    sync::{Arc, Mutex},
    time::Duration,
};
use sundog_console::{Interrupt, Layout};
use sundog_debug::coverage::Collector;
use sundog_gateway::{journal::Record, plan::Plan};
use sundog_localnet::{
    AnchorSetup, FlagLine,
    collecting::{self, Collecting},
};
use sundog_terminal::tell;
use sundog_types::lock;

const POLL_INTERVAL: Duration = Duration::from_millis(10);
/// How many notices are remembered, so that each is printed once. Further ones may repeat.
const NOTICES_MAX: usize = 256;

/// How long a blockhash must last: this many blocks, plus this much time.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Lifetime {
    pub blocks: u64,
    pub time: Duration,
}

/// Runs the app with these environment variables. The callback returns true once the run must be repeated anyway.
pub(crate) type App<'a> = dyn FnMut(&[(&str, String)], &dyn Fn() -> bool) -> anyhow::Result<Ending> + 'a;

/// What the clusters of a run saw.
pub(crate) struct Hosted {
    pub ending: Ending,
    pub record: Record,
    pub warnings: Vec<Warning>,
    /// Whether the stakes allow an abandoned block.
    pub can_fork: bool,
}

/// What the runs of a command share.
pub(crate) struct Clusters<'a> {
    interrupt: &'a Interrupt,
    scratch: PathBuf,
    environment: Vec<(&'static str, String)>,
    user_flags: FlagLine,
    /// The user's flags, and those of the Anchor workspace.
    default_flags: FlagLine,
    /// The socket that stand-ins connect to. `None` if they could not be installed.
    stand_ins: Option<UnixListener>,
    ports: Mutex<Ports>,
    pace: Mutex<AdaptiveSlotTime>,
    notices: Arc<Mutex<BTreeSet<String>>>,
    /// Where every cluster's transactions are traced, if they are.
    collector: Option<Arc<Mutex<Collector>>>,
    is_collector_quiet: bool,
    /// How the suite got its clusters in all earlier runs.
    earlier_usage: ClusterUsage,
    slot_time: Duration,
    /// Maps the first job's ports, which a suite may hard-code, to this job's own. Empty in the first job.
    pub redirects: BTreeMap<u16, u16>,
    /// What the next run's clusters take from mainnet.
    pub differences: Vec<Difference>,
}

impl<'a> Clusters<'a> {
    pub(crate) fn new(
        given: &LocalnetFlags,
        rpc_port: Option<u16>,
        interrupt: &'a Interrupt,
        scratch: &Path,
    ) -> anyhow::Result<Self> {
        let anchor = AnchorSetup::read()?;
        anchor.notices.iter().for_each(tell);
        Self::on_port(given, interrupt, scratch, anchor, rpc_port)
    }

    /// The clusters of a further job, which have ports of their own.
    pub(crate) fn sibling(&self, given: &LocalnetFlags, scratch: &Path) -> anyhow::Result<Self> {
        let sibling = Self::on_port(given, self.interrupt, scratch, AnchorSetup::read()?, Some(0))?;
        let redirects = lock(&sibling.ports).redirects_from(&lock(&self.ports))?;
        Ok(Self {
            redirects,
            pace: Mutex::new(lock(&self.pace).clone()),
            notices: Arc::clone(&self.notices),
            collector: self.collector.clone(),
            earlier_usage: self.earlier_usage,
            slot_time: self.slot_time,
            ..sibling
        })
    }

    /// Whether the suite starts validators, whose ports and directories would conflict between two runs.
    pub(crate) const fn has_own_validators(&self) -> bool {
        self.earlier_usage.spawns
    }

    /// Binds the ports and prepares the app's environment. An `rpc_port` of 0 uses only free ports, and `None` also
    /// tries 8899.
    fn on_port(
        given: &LocalnetFlags,
        interrupt: &'a Interrupt,
        scratch: &Path,
        anchor: AnchorSetup,
        rpc_port: Option<u16>,
    ) -> anyhow::Result<Self> {
        let user_flags = flags::parse(&given.words)?;
        let default_flags = flags::parse(&[anchor.flags, given.words.clone()].concat())?;
        let pace = AdaptiveSlotTime::new(given.sets_slots);

        let bin = scratch.join("bin");
        std::fs::create_dir_all(&bin)?;
        let stand_ins = stand_ins::install(scratch).inspect_err(|error| {
            tell(format_args!(
                "a validator that the suite starts will get no faults ({error}); try a shorter TMPDIR"
            ));
        });

        let ports = Ports::bind(rpc_port, ports::USUAL, scratch)?;
        let [rpc_url, websocket_url] = ports.urls();
        let path = std::env::var_os("PATH").unwrap_or_else(|| "/usr/bin:/bin".into());
        let mut environment = vec![
            ("SOLANA_RPC_URL", rpc_url.clone()),
            ("SOLANA_WS_URL", websocket_url),
            ("SOLANA_GRPC_URL", ports.gateway.grpc_url()),
            ("ANCHOR_PROVIDER_URL", rpc_url),
            ("PATH", format!("{}:{}", bin.display(), path.display())),
            (scratch::MARKER, scratch.display().to_string()),
        ];
        if std::env::var_os("ANCHOR_WALLET").is_none() {
            environment.extend(anchor.wallet.map(|wallet| ("ANCHOR_WALLET", wallet)));
        }

        Ok(Self {
            interrupt,
            scratch: scratch.to_owned(),
            environment,
            slot_time: pace.slot_ms().map_or(user_flags.slot_time()?, Duration::from_millis),
            user_flags,
            default_flags,
            stand_ins: stand_ins.ok(),
            ports: Mutex::new(ports),
            pace: Mutex::new(pace),
            notices: Arc::default(),
            collector: collecting::trace_dir()?.map(|path| Arc::new(Collector::new(None, Some(path)).into())),
            is_collector_quiet: false,
            redirects: BTreeMap::new(),
            differences: Vec::new(),
            earlier_usage: ClusterUsage::default(),
        })
    }

    /// Has every transaction traced into the returned collector, whose warnings are the caller's to print.
    pub(crate) fn collect_quietly(&mut self) -> Arc<Mutex<Collector>> {
        self.is_collector_quiet = true;
        Arc::clone(self.collector.get_or_insert_default())
    }

    fn start_collecting(&self, layout: &Layout) -> std::io::Result<Option<Collecting>> {
        let notify: fn(String) = if self.is_collector_quiet { drop } else { tell };
        let Some(collector) = &self.collector else {
            return Ok(None);
        };
        Collecting::start(layout, Arc::clone(collector), notify).map(Some)
    }

    /// The slot time of the slowest cluster that the app used in its last run, or else of the default cluster.
    pub(crate) const fn slot_time(&self) -> Duration {
        self.slot_time
    }

    /// Runs the app on fresh clusters. The run is repeated if the runner's own setup may have caused its result.
    pub(crate) fn host(
        &mut self,
        plan: &Plan,
        lifetime: Lifetime,
        speed: Speed,
        app: &mut App<'_>,
    ) -> anyhow::Result<Hosted> {
        loop {
            anyhow::ensure!(!self.interrupt.is_asked(), "interrupted");
            lock(&self.ports).restore()?;
            let (ending, mut seen) = Run::new(self, plan, lifetime, speed).host(app)?;
            if !self.earlier_usage.spawns && !seen.usage.spawns && stand_ins::has_started(&self.scratch) {
                // The suite ended before its validator had connected, so it mistook the default cluster for its own.
                seen.usage = ClusterUsage {
                    spawns: true,
                    replaces_default: true,
                    ..seen.usage
                };
                lock(&self.ports).release_usual();
            }

            let must_repeat = self.prepare_repeat(&ending, &seen);
            self.earlier_usage.include(seen.usage);
            self.slot_time = seen.slot_time.unwrap_or(self.slot_time);

            if !must_repeat {
                // A run that needed no cluster has no record, and nothing is missing from it.
                let empty = Record {
                    is_complete: true,
                    ..Record::default()
                };
                let record = seen.record.unwrap_or(empty);
                return Ok(Hosted {
                    ending,
                    record,
                    warnings: seen.warnings,
                    can_fork: seen.can_fork,
                });
            }
        }
    }

    /// Returns whether the run must be repeated because the runner may have caused its result. If so, the next attempt
    /// gets no default cluster, a free port 8899, or longer slots.
    fn prepare_repeat(&self, ending: &Ending, seen: &Seen) -> bool {
        let has_failed = ending.failure.is_some();

        // The default cluster was on the ports of the suite's own validator. Even if it got no request, its open port
        // may have told the suite that the validator was ready.
        let is_newly_replaced = seen.usage.replaces_default && !self.earlier_usage.replaces_default;
        if is_newly_replaced && (seen.usage.uses_default || has_failed) {
            tell("the suite starts its own validator; repeating the run without the default cluster");
            return true;
        }

        // Some suites, such as `anchor test`, refuse to start their validator while its port is open.
        let port = ports::USUAL[0];
        let output = ending.output.to_lowercase();
        let wants_port = output
            .lines()
            .any(|line| line.contains(&port.to_string()) && line.contains("in use"));
        if has_failed && wants_port && !self.earlier_usage.uses_default && lock(&self.ports).release_usual() {
            tell(format_args!(
                "the suite needs port {port} to be free; repeating the run without it"
            ));
            return true;
        }

        // The machine did not keep up with the slots.
        if has_failed && seen.has_starved {
            return lock(&self.pace).slow_down();
        }
        false
    }

    /// Prints a notice, unless an earlier run has printed it.
    fn notify(&self, notice: String) {
        if is_new(&mut lock(&self.notices), &notice) {
            tell(notice);
        }
    }
}

/// Returns whether a notice is new, and remembers it if there is room.
fn is_new(notices: &mut BTreeSet<String>, notice: &str) -> bool {
    if notices.len() < NOTICES_MAX {
        notices.insert(notice.to_owned())
    } else {
        !notices.contains(notice)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_notices_beyond_the_limit_repeat() {
        let mut notices = BTreeSet::new();
        let mut count_new = || {
            (0..=NOTICES_MAX)
                .filter(|number| is_new(&mut notices, &number.to_string()))
                .count()
        };
        assert_eq!([count_new(), count_new()], [NOTICES_MAX + 1, 1]);
    }
}
