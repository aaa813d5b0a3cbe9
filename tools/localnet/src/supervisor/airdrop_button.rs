//! The dashboard's airdrop button.

use crate::Cluster;
use anyhow::{Context as _, anyhow, bail, ensure};
use serde::Deserialize;
use serde_json::json;
use std::time::{Duration, Instant};
use sundog_net::client::Client;
use sundog_types::Pubkey;

/// How long an airdrop may take to be confirmed. The dashboard waits for 70 seconds.
const CONFIRMATION_TIMEOUT: Duration = Duration::from_secs(30);
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// The command `{"verb": "airdrop", ...}`.
#[derive(Deserialize)]
pub(super) struct Airdrop {
    address: String,
    /// As text, because JavaScript rounds large numbers.
    lamports: String,
    /// The node to send it through. Default: the first that is running.
    node: Option<usize>,
}

impl Airdrop {
    /// Requests the airdrop as an app would, and waits until it is confirmed.
    pub(super) fn run(&self, cluster: &Cluster) -> anyhow::Result<String> {
        let address: Pubkey = self.address.parse().map_err(|_| anyhow!("the address must be 32 bytes in base58"))?;
        let lamports = self.lamports.parse::<u64>().ok().filter(|lamports| *lamports > 0);
        let lamports = lamports.context("the amount must be a positive whole number of lamports")?;
        let node = match self.node {
            Some(number) => cluster.awake(number).with_context(|| format!("node-{number} is not running"))?,
            None => cluster.own_awake().next().context("no node is running; restart one")?,
        };
        let client = Client::new(&node.rpc).as_app();
        let signature: String = client.call_as("requestAirdrop", &json!([address.to_string(), lamports]))?;
        let deadline = Instant::now() + CONFIRMATION_TIMEOUT;
        while Instant::now() < deadline {
            let status = &client.call("getSignatureStatuses", &json!([[signature]]))?["value"][0];
            if status["confirmationStatus"].as_str().is_some_and(|level| level != "processed") {
                ensure!(status["err"].is_null(), "the airdrop failed; for the reason, open {signature}");
                return Ok(format!("the airdrop is confirmed: {signature}"));
            }
            std::thread::sleep(POLL_INTERVAL);
        }
        bail!("{} has not confirmed the airdrop yet, but it may still land: {signature}", node.name)
    }
}
