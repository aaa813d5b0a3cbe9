//! What a pod knows about its Helm release: its names, its seed and the ConfigMap that describes its chain.

use super::stakes::Stakes;
use crate::commands::keygen;
use clap::Args;
use solana_address::Address;
use solana_keypair::Keypair;
use solana_signer::Signer as _;
use std::{path::PathBuf, time::Duration};
use sundog_client::Client;
use sundog_storage::files;
use sundog_types::LAMPORTS_PER_SOL;

pub(super) const RPC_PORT: u16 = 8_899;
/// A pod that has just been deleted drops packets instead of refusing them.
pub(super) const PEER_TIMEOUT: Duration = Duration::from_secs(3);
pub(super) const POLL_EVERY: Duration = Duration::from_secs(1);
/// Kubernetes limits a whole ConfigMap to this size.
const ENTRY_BYTES_MAX: u64 = 1 << 20;

#[derive(Args)]
pub(super) struct Release {
    /// The prefix of the names of the release's objects.
    #[arg(long)]
    pub name: String,
    /// The secret from which all keys are derived.
    #[arg(long, value_name = "FILE", default_value = "/seed/seed")]
    seed_file: PathBuf,
    /// Where the ConfigMap of the chain is mounted.
    #[arg(long, value_name = "DIR", default_value = "/chain")]
    chain_dir: PathBuf,
    /// A directory in memory, for keypair files.
    #[arg(long, value_name = "DIR", default_value = "/tmp")]
    scratch_dir: PathBuf,
}

impl Release {
    pub(super) fn key(&self, label: &str) -> anyhow::Result<Keypair> {
        keygen::derive(&self.seed_file, label)
    }

    pub(super) fn address(&self, label: &str) -> anyhow::Result<Address> {
        Ok(self.key(label)?.pubkey())
    }

    /// Writes a key for another command to read, and returns the file's path.
    pub(super) fn key_file(&self, label: &str) -> anyhow::Result<String> {
        let path = self.scratch_dir.join(format!("{}.json", label.replace('/', "-")));
        files::write_keypair(&path, &self.key(label)?, true)?;
        Ok(path.display().to_string())
    }

    /// The validators as arguments of `sundog genesis` or `sundog stake`.
    pub(super) fn validator_arguments(&self, stakes: &Stakes) -> anyhow::Result<Vec<String>> {
        let mut arguments = Vec::new();
        for (number, lamports) in stakes.iter() {
            let identity = self.key_file(&format!("validator-{number}/identity"))?;
            let vote = self.key_file(&format!("validator-{number}/vote"))?;
            arguments.push(format!("--validator={identity},{vote},{}", lamports / LAMPORTS_PER_SOL));
        }
        Ok(arguments)
    }

    pub(super) fn vote_account(&self, number: usize) -> anyhow::Result<Address> {
        self.address(&format!("validator-{number}/vote"))
    }

    /// An entry of the live ConfigMap. It is `None` before the first install, and is read at each call because the
    /// kubelet updates it.
    pub(super) fn entry(&self, key: &str) -> anyhow::Result<Option<String>> {
        match files::read_if_there(&self.chain_dir.join(key), ENTRY_BYTES_MAX)? {
            Some(bytes) => Ok(Some(String::from_utf8(bytes)?)),
            None => Ok(None),
        }
    }

    /// The DNS name of a node such as `validator-0`, whether it is ready or not.
    pub(super) fn host(&self, node: &str) -> String {
        format!("{0}-{node}.{0}-nodes", self.name)
    }

    /// The URL of the Service that leads to any ready validator.
    pub(super) fn validators_url(&self) -> String {
        format!("http://{}-validators:{RPC_PORT}", self.name)
    }

    pub(super) fn validators_client(&self) -> Client {
        Client::with_timeout(&self.validators_url(), PEER_TIMEOUT)
    }
}
