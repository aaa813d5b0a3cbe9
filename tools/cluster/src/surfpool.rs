//! Stands in for Surfpool, which `anchor test` starts by default: `sundog surfpool start` and `sundog anchor`.

use crate::{
    Ledgers, LocalnetArgs,
    workspace::{self, MANIFEST, Manifest},
};
use anyhow::{Context as _, anyhow, ensure};
use clap::{Args, Subcommand};
use std::{env, ffi::OsString, path::Path, path::PathBuf, process::Command};
use sundog_terminal::{invocation, tell};

/// The name under which Anchor looks for it.
pub const NAME: &str = "surfpool";
/// Our shortest slot, in milliseconds.
const SLOT_MS_MIN: u64 = 20;

/// Arguments of `sundog surfpool`.
#[derive(Args)]
#[command(
    version,
    after_help = "Example:
  sundog surfpool start --offline"
)]
pub struct SurfpoolArgs {
    #[command(subcommand)]
    verb: Verb,
}

#[derive(Subcommand)]
enum Verb {
    /// Start a new localnet with cheatcodes, and load the Anchor workspace's programs.
    Start(Start),
}

#[derive(Args)]
struct Start {
    /// JSON-RPC port of node 0.
    #[arg(long, short, default_value_t = crate::ports::RPC_PORT)]
    port: u16,
    /// WebSocket port of node 0, which must be --port + 1.
    #[arg(long, short)]
    ws_port: Option<u16>,
    /// The address to listen on.
    #[arg(long, short = 'o')]
    host: Option<String>,
    /// Slot duration, in milliseconds. Default: 400.
    #[arg(long, short = 't', value_name = "MS")]
    slot_time: Option<u64>,
    /// With `transaction`, runs `sundog localnet --instant`.
    #[arg(long, short, value_parser = ["clock", "transaction"], value_name = "MODE")]
    block_production_mode: Option<String>,
    /// Fork no cluster.
    #[arg(long)]
    offline: bool,
    /// The cluster to fork. Default: mainnet, unless --offline is set.
    #[arg(long, short = 'u', value_name = "URL")]
    rpc_url: Option<String>,
    #[arg(long, short, value_parser = ["mainnet", "devnet", "testnet"], conflicts_with = "rpc_url")]
    network: Option<String>,
    /// Fund this address or keypair file with 10,000 SOL. Can be repeated.
    #[arg(long, short, alias = "airdrop-keypair-path", value_name = "ADDRESS")]
    airdrop: Vec<String>,
    /// Load the accounts in this file. Can be repeated.
    #[arg(long, value_name = "FILE")]
    snapshot: Vec<String>,
    /// Do not load the workspace's programs.
    #[arg(long)]
    no_deploy: bool,
    /// Also load the fixtures under [test] in this file. Can be repeated.
    #[arg(long, value_name = "FILE")]
    anchor_test_config_path: Vec<PathBuf>,
    /// Print plain lines instead of the live view.
    #[arg(long)]
    no_tui: bool,
    /// With `none`, print only warnings and errors.
    #[arg(long, short, value_name = "LEVEL")]
    log_level: Option<String>,
    /// Sundog runs no runbooks, and says so.
    #[arg(long, short, hide = true)]
    runbook: Vec<String>,
    #[command(flatten)]
    _ignored: Ignored,
}

/// Flags for parts of Surfpool that a localnet does not have.
#[derive(Args)]
struct Ignored {
    #[arg(long = "no-studio", hide = true)]
    _no_studio: bool,
    #[arg(long = "disable-instruction-profiling", hide = true)]
    _no_profiling: bool,
    #[arg(long = "max-profiles", hide = true)]
    _max_profiles: Option<String>,
    #[arg(long = "legacy-anchor-compatibility", hide = true)]
    _legacy: bool,
    #[arg(long = "manifest-file-path", hide = true)]
    _manifest: Option<String>,
    #[arg(long = "yes", short = 'y', hide = true)]
    _yes: bool,
}

impl Start {
    /// The flags of `sundog localnet` that do the same.
    fn localnet_flags(&self, root: &Path) -> anyhow::Result<Vec<String>> {
        let port = self.port;
        ensure!(
            self.ws_port.is_none_or(|ws| Some(ws) == port.checked_add(1)),
            "WebSocket always listens on --port + 1; change --ws-port"
        );
        let is_per_transaction = self.block_production_mode.as_deref() == Some("transaction");
        let mut flags =
            vec!["--reset".to_owned(), "--cheatcodes".to_owned(), "--faults".to_owned(), format!("--rpc-port={port}")];
        flags.push(format!("--dir={}", workspace::localnet_dir(root).display()));
        flags.extend(is_per_transaction.then(|| "--instant".to_owned()));
        flags.extend(self.slot_time.map(|ms| format!("--slot-ms={}", ms.max(SLOT_MS_MIN))));
        flags.extend(self.host.iter().map(|host| format!("--bind-address={host}")));
        flags.extend(self.airdrop.iter().map(|address| format!("--airdrop={address}")));
        flags.extend(self.snapshot.iter().map(|file| format!("--snapshot={file}")));
        flags.extend(self.no_tui.then(|| "--no-tui".to_owned()));
        flags.extend((self.log_level.as_deref() == Some("none")).then(|| "--quiet".to_owned()));

        let own = Some(root.join(MANIFEST)).filter(|path| path.exists());
        let workspace = own.as_deref().map(Manifest::read).transpose()?;
        let others =
            self.anchor_test_config_path.iter().filter(|path| path.file_name().is_none_or(|name| name != MANIFEST));
        let suites = others.map(|path| Manifest::read(path)).collect::<anyhow::Result<Vec<_>>>()?;
        let wallet = workspace.as_ref().and_then(Manifest::wallet).filter(|wallet| Path::new(wallet).exists());
        let authority = wallet.as_deref().unwrap_or("none");
        flags.extend(wallet.iter().map(|wallet| format!("--mint={wallet}")));
        for manifest in workspace.iter().chain(&suites) {
            flags.extend(manifest.fixtures(authority)?);
        }
        if let Some(workspace) = workspace.as_ref().filter(|_| !self.no_deploy) {
            flags.extend(workspace.programs(authority)?);
        }
        // A fork brings whatever [[test.validator.clone]] lists, when it is first needed.
        let cloned = workspace.iter().chain(&suites).find_map(Manifest::clone_source);
        let network = self.network.as_deref().filter(|name| *name != "mainnet").unwrap_or("mainnet-beta");
        let source = self.rpc_url.as_deref().or(cloned).or((!self.offline).then_some(network));
        flags.extend(source.map(|url| format!("--fork={url}")));
        Ok(flags)
    }
}

/// Runs `sundog surfpool`.
pub fn run(SurfpoolArgs { verb: Verb::Start(start) }: &SurfpoolArgs, ledgers: &dyn Ledgers) -> anyhow::Result<()> {
    if !start.runbook.is_empty() {
        tell("--runbook has no effect: Sundog loads the workspace's programs at genesis");
    }
    let flags = start.localnet_flags(&workspace::root())?;
    let args: LocalnetArgs = invocation::parse(flags)
        .map_err(|error| anyhow!("{}", error.to_string().lines().next().unwrap_or_default()))?;
    crate::run(&args, ledgers)
}

/// Arguments of `sundog anchor`.
#[derive(Args)]
#[command(after_help = "Examples:
  sundog anchor test
  sundog anchor test --skip-build")]
pub struct AnchorArgs {
    /// The arguments for `anchor`, such as `test`.
    #[arg(required = true, trailing_var_arg = true, allow_hyphen_values = true)]
    arguments: Vec<OsString>,
}

/// Becomes `anchor`, with this program first on its `PATH` under the names of both validators that it can start.
pub fn anchor(args: &AnchorArgs) -> anyhow::Result<()> {
    let root = workspace::root();
    ensure!(root.join(MANIFEST).exists(), "there is no {MANIFEST} here or above; run this in an Anchor workspace");
    let links = root.join(".anchor/sundog-bin");
    sundog_storage::files::make_directory(&links)?;
    for name in [NAME, crate::test_validator::NAME] {
        // The link of an earlier run may point to another build.
        let _ = std::fs::remove_file(links.join(name));
        std::os::unix::fs::symlink(env::current_exe()?, links.join(name))
            .with_context(|| format!("cannot create links in {}", links.display()))?;
    }
    let path = env::join_paths([links].into_iter().chain(env::split_paths(&env::var_os("PATH").unwrap_or_default())))?;
    let mut anchor = Command::new("anchor");
    anchor.args(&args.arguments).env("PATH", path).current_dir(invocation::meant(Path::new(".")));
    Err(std::os::unix::process::CommandExt::exec(&mut anchor)).context("`anchor` cannot be run; install the Anchor CLI")
}
