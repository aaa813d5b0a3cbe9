//! The flags of `surfpool start`, and the flags of `sundog localnet` that do the same.

use super::{database::Database, ignored};
use anyhow::bail;
use clap::Args;
use solana_address::Address;
use std::{
    collections::BTreeSet,
    path::{Path, PathBuf},
};
use sundog_console::{
    address,
    workspace::{Fixtures, Workspace},
};
use sundog_runtime::{
    Rules,
    genesis::ALPENGLOW_GATE,
    rules::{Support, slot_time_gates},
};
use sundog_storage::account_files::snapshot;
use sundog_terminal::invocation::meant;

/// Surfpool's default slot, in milliseconds.
const SLOT_MS: u64 = 250;
/// Our shortest slot, in milliseconds.
const SLOT_MS_MIN: u64 = 20;
/// The keypair that Surfpool funds unless it is given others.
const DEFAULT_KEYPAIR: &str = "~/.config/solana/id.json";

#[derive(Args)]
#[command(after_help = "Surfpool's other flags are accepted, with a notice.")]
pub(crate) struct Start {
    /// JSON-RPC port of node 0.
    #[arg(long, short, default_value_t = sundog_localnet::ports::RPC_PORT)]
    pub port: u16,
    /// WebSocket port of node 0. Default: --port + 1.
    #[arg(long, short)]
    ws_port: Option<u16>,
    /// The UDP port on which node 0 takes transactions over QUIC, or 0 for a free one.
    #[arg(long, value_name = "PORT")]
    tpu_quic_port: Option<u16>,
    /// Serve gRPC at the address in this configuration file of the Yellowstone plugin.
    #[arg(long, short, value_name = "FILE")]
    geyser_plugin_config: Vec<String>,
    /// The address to listen on.
    #[arg(long, short = 'o', env = "SURFPOOL_NETWORK_HOST")]
    host: Option<String>,
    /// Slot duration, in milliseconds. Default: 250.
    #[arg(long, short = 't', value_name = "MS")]
    pub(super) slot_time: Option<u64>,
    /// When a transaction is confirmed: at the end of the slot with `clock` (the default), or at once with `transaction`.
    #[arg(long, short, value_parser = ["clock", "transaction", "manual"], value_name = "MODE")]
    block_production_mode: Option<String>,
    /// Accept transactions without valid signatures.
    #[arg(long)]
    skip_signature_verification: bool,
    /// Profile whole transactions only.
    #[arg(long)]
    disable_instruction_profiling: bool,
    /// Fork no cluster, even if one is named.
    #[arg(long)]
    offline: bool,
    /// The cluster to fork. Default: $SURFPOOL_DATASOURCE_RPC_URL, or mainnet.
    #[arg(long, short = 'u', alias = "fork", value_name = "URL")]
    rpc_url: Option<String>,
    #[arg(skip = std::env::var("SURFPOOL_DATASOURCE_RPC_URL").ok())]
    pub(super) default_rpc_url: Option<String>,
    /// A public cluster to fork instead.
    #[arg(long, short, value_parser = ["mainnet", "devnet", "testnet"], conflicts_with = "rpc_url")]
    network: Option<String>,
    /// What `getGenesisHash` returns. Default: the forked cluster's hash, or a new one offline.
    #[arg(long, value_name = "HASH")]
    genesis_hash: Option<String>,
    /// The rent-exempt minimum for each byte. Default: the forked cluster's, or 5,080. Surfpool 1.5 has 6,960.
    #[arg(long, value_name = "LAMPORTS")]
    lamports_per_byte: Option<u64>,
    /// Fund this address. Can be repeated.
    #[arg(long, short, value_name = "ADDRESS")]
    airdrop: Vec<String>,
    /// Fund this keypair file's address. Can be repeated.
    #[arg(long, short = 'k', value_name = "FILE")]
    airdrop_keypair_path: Vec<String>,
    /// What each of those addresses gets. Default: 10,000 SOL.
    #[arg(long, short = 'q', value_name = "LAMPORTS")]
    airdrop_amount: Option<u64>,
    /// Load the accounts in this file. Can be repeated.
    #[arg(long, value_name = "FILE")]
    snapshot: Vec<String>,
    /// Fail unless the fork's source has each account that the snapshots list as `null`, and the program data they lack.
    #[arg(long, requires = "snapshot")]
    strict_snapshot: bool,
    /// Refuse these cheatcodes and `requestAirdrop`, or all of them, for as long as the localnet runs.
    #[arg(long, value_name = "METHODS", num_args = 0..=1, require_equals = true, default_missing_value = "all")]
    lock_cheatcodes: Option<String>,
    /// Do not load the workspace's programs.
    #[arg(long)]
    no_deploy: bool,
    /// Replace the workspace's programs and their IDLs when they are rebuilt.
    #[arg(long)]
    watch: bool,
    /// The directory with the programs' .so files. Default: deploy in Cargo's target directory.
    #[arg(long, value_name = "DIR")]
    artifacts_path: Option<PathBuf>,
    /// Load the fixtures of this test suite's Test.toml. Can be repeated.
    #[arg(long, value_name = "FILE")]
    anchor_test_config_path: Vec<PathBuf>,
    /// Activate a feature gate, by name or address. Can be repeated.
    #[arg(long, short, value_name = "GATE")]
    feature: Vec<String>,
    /// Deactivate a feature gate. Can be repeated.
    #[arg(long, value_name = "GATE")]
    disable_feature: Vec<String>,
    /// Activate every supported feature gate, except those that change consensus or the slot time.
    #[arg(long)]
    features_all: bool,
    /// Truncate a transaction's logs at this size; 0 for no limit. Default: 10,000.
    #[arg(long, value_name = "BYTES")]
    log_bytes_limit: Option<u64>,
    /// Print plain lines instead of the live view.
    #[arg(long)]
    no_tui: bool,
    /// With `none`, print only warnings and errors.
    #[arg(long, short, value_name = "LEVEL")]
    log_level: Option<String>,
    /// The same as --no-tui --log-level none.
    #[arg(long)]
    ci: bool,
    /// Start in the background, and return when the localnet is ready. `surfpool stop` stops it.
    #[arg(long)]
    daemon: bool,
    /// Validator stakes in whole SOL, as for `sundog localnet`.
    #[arg(long, value_name = "SOL")]
    stakes: Option<String>,
    /// Number of data shreds that each node keeps, as for `sundog localnet`.
    #[arg(long, value_name = "SHREDS", num_args = 0..=1, default_missing_value = "10000")]
    limit_ledger_size: Option<String>,
    /// The address that the dashboard listens on, as for `sundog localnet`.
    #[arg(long, value_name = "IP")]
    dashboard_bind_address: Option<String>,
    /// This process is the background half of --daemon.
    #[arg(long, hide = true)]
    awaited: bool,
    #[command(flatten)]
    pub(super) database: Database,
    #[command(flatten)]
    ignored: ignored::Ignored,
}

/// A command line of `sundog localnet`, and what to tell the user about it.
#[derive(Default)]
pub(crate) struct Translation {
    pub flags: Vec<String>,
    pub notices: Vec<String>,
}

impl Start {
    /// Whether this process only waits for another, which reports the notices.
    pub(crate) const fn is_waiting(&self) -> bool {
        self.daemon && !self.awaited
    }

    /// Translates the flags for a localnet in `directory`, started in the workspace at `root`.
    pub(crate) fn translate(&self, root: &Path, directory: &Path) -> anyhow::Result<Translation> {
        let mut line = Translation::default();
        let kept = self.database.directory()?;
        if let Some(kept) = &kept {
            let place = kept.display();
            line.notices
                .push(format!("the chain is kept in {place}; delete that to start over"));
        }
        line.flags
            .extend(["--cheatcodes", "--instant", "--confirm-sends", "--faults"].map(str::to_owned));
        line.flags.push(format!("--dir={}", directory.display()));
        self.add_runtime(&mut line.flags);
        line.flags.push(match self.source() {
            Some(url) => format!("--fork={url}"),
            // Tests compute slots and times from Surfpool's epochs, which are as long as mainnet's.
            None => "--slots-per-epoch=432000".to_owned(),
        });
        line.flags
            .extend(self.snapshot.iter().map(|file| format!("--snapshot={file}")));
        if self.strict_snapshot {
            self.add_missing_accounts(&mut line.flags)?;
        }
        match &self.lock_cheatcodes {
            Some(methods) => line.flags.push(format!("--lock-cheatcodes={methods}")),
            None => line
                .flags
                .extend(kept.is_some().then(|| "--forget=lock-cheatcodes".to_owned())),
        }
        self.add_airdrops(&mut line);
        let mut without_effect = self.without_effect();
        without_effect.extend(self.add_features(&mut line.flags));
        let workspace = Workspace::read(root)?;
        // A chain that resumes has its old programs in its genesis, so only watching brings it the current builds.
        let may_resume = kept.is_some() && workspace.is_some() && self.lock_cheatcodes.is_none();
        if (self.watch || may_resume) && !self.no_deploy {
            let directory = self.artifacts_path.as_ref().map(|path| format!("={}", path.display()));
            line.flags.push(format!("--watch{}", directory.unwrap_or_default()));
        } else {
            // Surfpool has no --forget, so leaving out --watch must turn it off.
            line.flags.extend(kept.is_some().then(|| "--forget=watch".to_owned()));
            if self.artifacts_path.is_some() && workspace.is_none() {
                without_effect.push("--artifacts-path (there is no Anchor.toml)".to_owned());
            }
        }
        self.add_workspace(workspace.as_ref(), &mut line)?;
        if !without_effect.is_empty() {
            line.notices.push(format!(
                "these options have no effect here: {}",
                without_effect.join(", ")
            ));
        }
        Ok(line)
    }

    /// The cluster to fork.
    pub(super) fn source(&self) -> Option<&str> {
        let network = self
            .network
            .as_deref()
            .map(|name| if name == "mainnet" { "mainnet-beta" } else { name });
        let url = self
            .rpc_url
            .as_deref()
            .or(self.default_rpc_url.as_deref().filter(|url| !url.trim().is_empty()));
        (!self.offline).then(|| network.or(url).unwrap_or("mainnet-beta"))
    }

    fn has_log_level(&self, level: &str) -> bool {
        self.log_level
            .as_deref()
            .is_some_and(|given| given.eq_ignore_ascii_case(level))
    }

    fn add_runtime(&self, flags: &mut Vec<String>) {
        flags.push(format!("--rpc-port={}", self.port));
        flags.extend(self.ws_port.map(|port| format!("--websocket-port={port}")));
        flags.extend(
            self.host
                .iter()
                .filter(|host| !host.is_empty())
                .map(|host| format!("--bind-address={host}")),
        );
        flags.extend(self.tpu_quic_port.map(|port| format!("--tpu-quic-port={port}")));
        flags.extend(
            self.geyser_plugin_config
                .iter()
                .map(|file| format!("--geyser-plugin-config={file}")),
        );
        flags.push(format!(
            "--slot-ms={}",
            self.slot_time.unwrap_or(SLOT_MS).max(SLOT_MS_MIN)
        ));
        flags.extend(self.genesis_hash.iter().map(|hash| format!("--genesis-hash={hash}")));
        flags.extend(
            self.lamports_per_byte
                .map(|lamports| format!("--lamports-per-byte={lamports}")),
        );
        flags.extend(self.stakes.iter().map(|stakes| format!("--stakes={stakes}")));
        flags.extend(
            self.limit_ledger_size
                .iter()
                .map(|shreds| format!("--limit-ledger-size={shreds}")),
        );
        flags.extend(
            self.dashboard_bind_address
                .iter()
                .map(|ip| format!("--dashboard-bind-address={ip}")),
        );
        let log_bytes = self
            .log_bytes_limit
            .map(|bytes| if bytes == 0 { u64::MAX } else { bytes });
        flags.extend(log_bytes.map(|bytes| format!("--log-messages-bytes-limit={bytes}")));
        let switches = [
            (
                "--pace-confirmations",
                self.block_production_mode.as_deref() != Some("transaction"),
            ),
            ("--disable-instruction-profiling", self.disable_instruction_profiling),
            ("--skip-signature-verification", self.skip_signature_verification),
            ("--no-tui", self.no_tui || self.ci),
            ("--quiet", self.has_log_level("none") || self.ci),
            ("--wait", self.daemon),
            ("--awaited", self.awaited),
        ];
        flags.extend(
            switches
                .into_iter()
                .filter(|(_, is_set)| *is_set)
                .map(|(flag, _)| flag.to_owned()),
        );
    }

    /// Clones what the snapshots lack, so that the start fails if the source lacks it too. A fork would fetch it later.
    fn add_missing_accounts(&self, flags: &mut Vec<String>) -> anyhow::Result<()> {
        let files = Vec::from_iter(self.snapshot.iter().map(|file| meant(Path::new(file))));
        let missing = snapshot::missing_from(&files)?;
        let Some(first) = missing.first() else {
            return Ok(());
        };
        let Some(url) = self.source() else {
            bail!(
                "--strict-snapshot: the snapshots lack account {first}; add it to one, or omit --offline to fetch it"
            );
        };

        flags.push(format!("--url={url}"));
        flags.extend(missing.iter().map(|address| format!("--clone-with-data={address}")));
        Ok(())
    }

    /// Like Surfpool, it skips a recipient that it cannot read.
    fn add_airdrops(&self, line: &mut Translation) {
        let mut recipients = Vec::new();
        for given in self.airdrop.iter().chain(&self.airdrop_keypair_path) {
            match address(given) {
                Ok(recipient) => recipients.push(recipient),
                Err(why) => line.notices.push(format!("skipping an airdrop: {why:#}")),
            }
        }
        // Without an amount, the localnet funds that wallet by itself.
        if self.airdrop_amount.is_some() && self.airdrop_keypair_path.is_empty() {
            recipients.extend(address(DEFAULT_KEYPAIR));
        }
        line.flags
            .extend(recipients.iter().map(|recipient| format!("--airdrop={recipient}")));
        let amount = self.airdrop_amount.filter(|_| !recipients.is_empty());
        line.flags
            .extend(amount.map(|lamports| format!("--airdrop-lamports={lamports}")));
    }

    /// Adds the flags for feature gates, and returns the options that name a gate which Sundog lacks.
    fn add_features(&self, flags: &mut Vec<String>) -> Vec<String> {
        let rules = Rules::default();
        let mut unknown = Vec::new();
        let mut gates = |flag: &str, names: &[String]| {
            let mut found = BTreeSet::new();
            for name in names {
                let gate = sundog_runtime::rules::gate_address(&name.replace('-', "_"), rules)
                    .ok()
                    .and_then(|id| rules.gate(&id));
                match gate.filter(|gate| gate.support != Support::Unsupported) {
                    Some(gate) => drop(found.insert(gate.id)),
                    None if flag == "--feature" || gate.is_none() => {
                        unknown.push(format!("{flag} {name} (see `sundog features`)"));
                    }
                    None => {}
                }
            }
            found
        };
        let mut activated = gates("--feature", &self.feature);
        let deactivated = gates("--disable-feature", &self.disable_feature);
        if self.features_all {
            let changes_the_cluster =
                |id: &Address| *id == ALPENGLOW_GATE || slot_time_gates().any(|(gate, _)| gate == *id);
            let supported = rules
                .gates()
                .iter()
                .filter(|gate| gate.support == Support::Gated)
                .map(|gate| gate.id);
            activated.extend(supported.filter(|id| !changes_the_cluster(id)));
        }
        flags.extend(
            activated
                .difference(&deactivated)
                .map(|id| format!("--activate-feature={id}")),
        );
        flags.extend(deactivated.iter().map(|id| format!("--deactivate-feature={id}")));
        unknown
    }

    fn add_workspace(&self, workspace: Option<&Workspace>, line: &mut Translation) -> anyhow::Result<()> {
        let wallet = workspace.and_then(Workspace::wallet);
        let authority = wallet.as_deref().unwrap_or("none");
        line.flags
            .extend(wallet.iter().map(|wallet| format!("--mint={wallet}")));
        let suites: Vec<PathBuf> = self.anchor_test_config_path.iter().map(|path| meant(path)).collect();
        let fixtures = Fixtures::read(workspace.map(Workspace::manifest), &suites)?;
        if let Some(workspace) = workspace.filter(|_| !self.no_deploy) {
            let artifacts = self.artifacts_path.as_deref().map(meant);
            let mut notify = |notice| line.notices.push(notice);
            for (address, file) in workspace.programs(artifacts, &fixtures, &mut notify) {
                line.flags
                    .extend(["--upgradeable-program".to_owned(), address, file, authority.to_owned()]);
            }
        }
        // As in Anchor, a fixture wins over a workspace program at the same address.
        line.flags.extend(fixtures.flags(authority));
        if !fixtures.clones.is_empty() {
            match fixtures.url.as_deref().or(self.source()) {
                Some(url) => {
                    line.flags.push(format!("--url={url}"));
                    line.flags.extend(
                        fixtures
                            .clones
                            .iter()
                            .map(|address| format!("--clone-with-data={address}")),
                    );
                }
                None => line
                    .notices
                    .push("nothing is cloned offline; set `url` under [test.validator]".to_owned()),
            }
        }
        Ok(())
    }

    /// The given options that have no counterpart.
    fn without_effect(&self) -> Vec<String> {
        let mut options = self.ignored.without_effect(self.disable_instruction_profiling);
        if self.block_production_mode.as_deref() == Some("manual") {
            options.push("--block-production-mode manual (blocks follow the clock)".to_owned());
        }
        if self.watch && self.no_deploy {
            options.push("--watch (--no-deploy loads no programs)".to_owned());
        }
        if self.log_level.is_some() && !self.has_log_level("none") && !self.has_log_level("info") {
            options.push("--log-level (see `sundog localnet logs 0`)".to_owned());
        }
        if self.slot_time.is_some_and(|ms| ms < SLOT_MS_MIN) {
            options.push(format!("--slot-time below {SLOT_MS_MIN} (slots take {SLOT_MS_MIN} ms)"));
        }
        options
    }
}
