//! What a scenario gets from outside its file: the user's command and builds, a wallet, and a directory for output.

use crate::directory::roster;
use anyhow::Context as _;
use solana_keypair::Keypair;
use solana_signer::Signer as _;
use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
};
use sundog_console::{Layout, cluster::Cluster, transfer};
use sundog_scenario::{Identity, Reference};
use sundog_storage::files;
use sundog_terminal::{invocation::meant, tell};
use sundog_types::LAMPORTS_PER_SOL;
use tempfile::TempDir;

pub(super) const WALLET_VARIABLE: &str = "ANCHOR_WALLET";
/// Enough to deploy many large programs.
const WALLET_SOL: u64 = 1_000;

/// What the command line gives to a scenario, whose file holds no paths.
#[derive(Default)]
pub struct Supplies {
    /// The user's program and its first arguments. Empty if there is none.
    pub command: Vec<String>,
    /// The absolute path of each build, by the name that the file uses.
    pub binaries: BTreeMap<String, PathBuf>,
    /// The directory for the files that steps write.
    pub output: Option<PathBuf>,
}

/// The files that a scenario's steps and command use.
pub(super) struct Files {
    pub supplies: Supplies,
    /// Holds the keypairs that are created for the scenario.
    keypairs: TempDir,
}

impl Files {
    pub(super) fn new() -> anyhow::Result<Self> {
        Ok(Self {
            supplies: Supplies::default(),
            keypairs: TempDir::with_prefix("sundog-")?,
        })
    }

    /// The path that a step means, on the localnet in `layout`.
    pub(super) fn path_of(&self, reference: Reference<'_>, layout: &Layout) -> anyhow::Result<PathBuf> {
        let path = match reference {
            Reference::Binary(name) => {
                let binary = self.supplies.binaries.get(name);
                binary
                    .with_context(|| format!("the scenario was given no build `{name}`"))?
                    .clone()
            }
            Reference::Output(name) => {
                let directory = self
                    .supplies
                    .output
                    .as_ref()
                    .context("the scenario was given no directory for its files")?;
                files::make_directory(directory)?;
                directory.join(name)
            }
            Reference::Identity(Identity::Of(node)) => layout.of_node(node, roster::IDENTITY),
            Reference::Identity(Identity::Unstaked) => self.new_keypair()?,
        };
        Ok(std::path::absolute(path)?)
    }

    /// Funds the wallet that the user's environment names, or else a new one, and returns its file.
    pub(super) fn fund_wallet(&self, cluster: &Cluster) -> anyhow::Result<PathBuf> {
        let file = match std::env::var_os(WALLET_VARIABLE) {
            Some(own) if !own.is_empty() => meant(Path::new(&own)),
            _ => self.new_keypair()?,
        };
        match files::read_keypair(&file) {
            Ok(wallet) => transfer::fund(cluster, &wallet.pubkey(), WALLET_SOL * LAMPORTS_PER_SOL)
                .with_context(|| format!("cannot fund {WALLET_VARIABLE}"))?,
            // The command may not use Anchor at all. The value is not shown, because it may be the key itself.
            Err(_) => tell(format_args!(
                "warning: {WALLET_VARIABLE} does not name a keypair file, so it is not funded; unset it to get a wallet"
            )),
        }
        Ok(std::path::absolute(file)?)
    }

    fn new_keypair(&self) -> anyhow::Result<PathBuf> {
        let keypair = Keypair::new();
        let file = self.keypairs.path().join(format!("{}.json", keypair.pubkey()));
        files::write_keypair(&file, &keypair, false)?;
        Ok(file)
    }
}
