//! The dashboard's airdrop button.

use crate::{cluster::Cluster, transfer};
use anyhow::{Context as _, anyhow, bail, ensure};
use serde::Deserialize;
use std::time::Duration;
use sundog_client::Client;
use sundog_reports::queries::text::grouped;
use sundog_rpc::Commitment;
use sundog_types::Pubkey;

/// How long an airdrop may take to be confirmed. The dashboard waits for 70 seconds.
const CONFIRMATION_TIMEOUT: Duration = Duration::from_secs(30);

/// The command `{"verb": "airdrop", ...}`.
#[derive(Deserialize)]
pub(crate) struct Airdrop {
    address: String,
    /// As text, because JavaScript rounds large numbers.
    lamports: String,
    /// The node to send it through. Default: the first that is running.
    node: Option<usize>,
}

impl Airdrop {
    /// Requests the airdrop as an app would, and waits until it is confirmed.
    pub(crate) fn run(&self, cluster: &Cluster) -> anyhow::Result<String> {
        let address: Pubkey = self
            .address
            .parse()
            .map_err(|_| anyhow!("the address must be 32 bytes in base58"))?;
        let lamports = self.lamports.parse::<u64>().ok().filter(|lamports| *lamports > 0);
        let lamports = lamports.context("the amount must be a positive whole number of lamports")?;
        let node = match self.node {
            Some(number) => cluster
                .awake(number)
                .with_context(|| format!("node-{number} is not running"))?,
            None => cluster.own_awake().next().context("no node is running; restart one")?,
        };
        let client = Client::new(&node.rpc).as_app();

        // The faucet would sign it anyway, and it would fail in a block.
        let minimum = client.rent_minimum(0)?;
        ensure!(
            lamports >= minimum || client.balance(&address, Commitment::Processed)? > 0,
            "a new account needs {} lamports to be rent-exempt; airdrop at least {} SOL",
            grouped(minimum),
            minimum as f64 / 1e9
        );

        let signature = transfer::airdrop(cluster, &client, &address, lamports)?;

        let Some(status) = client.confirm(&signature, CONFIRMATION_TIMEOUT)? else {
            bail!(
                "{} has not confirmed the airdrop yet, but it may still land: {signature}",
                node.name
            );
        };
        ensure!(
            status.err.is_none(),
            "the airdrop failed; for the reason, open {signature}"
        );
        Ok(format!("the airdrop is confirmed: {signature}"))
    }
}
