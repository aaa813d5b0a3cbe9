//! Keeps the added validators on the chain, and tracks their active stake.

use super::{POLL_EVERY, RPC_TIMEOUT, Registration, heaviest};
use std::{
    collections::BTreeMap,
    time::{Duration, Instant},
};
use sundog_client::{Client, Preflight};
use sundog_console::{Layout, cluster::Cluster};
use sundog_rpc::Commitment;
use sundog_storage::files;
use sundog_types::LAMPORTS_PER_SOL;

/// How often the chain is checked while nothing is missing.
const CHECK_EVERY: Duration = Duration::from_secs(1);
const RESEND_AFTER: Duration = Duration::from_secs(5);
/// A few refusals are normal: the stake program rejects everything while an epoch's rewards are paid.
const WARN_AFTER_FAILURES: u32 = 20;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Step {
    Funding,
    Delegation,
}

/// Sends the transactions that the chain lacks.
#[derive(Default)]
pub(crate) struct Registrar {
    due: Option<Instant>,
    /// The last transaction of each node that is not registered yet.
    sent: BTreeMap<usize, (Step, Instant)>,
    failures: u32,
    /// A lasting failure that has not been reported yet.
    pub warning: Option<String>,
}

impl Registrar {
    /// If a check is due, returns each added validator's active stake in SOL, by the node that it was created with.
    pub(crate) fn poll(&mut self, layout: &Layout, cluster: &Cluster) -> Option<BTreeMap<usize, u64>> {
        if self.due.is_some_and(|due| Instant::now() < due) {
            return None;
        }
        let stakes = self.check(layout, cluster);
        let is_waiting = stakes.is_ok() && self.failures == 0 && !self.sent.is_empty();
        self.due = Some(Instant::now() + if is_waiting { POLL_EVERY } else { CHECK_EVERY });
        stakes.ok()
    }

    fn check(&mut self, layout: &Layout, cluster: &Cluster) -> anyhow::Result<BTreeMap<usize, u64>> {
        let mut stakes = BTreeMap::new();
        for node in 0..cluster.nodes.len() {
            let Some(registration) = Registration::read(layout, node)? else {
                continue;
            };
            let client = Client::with_timeout(&heaviest(cluster)?.supervisor_rpc(), RPC_TIMEOUT);
            stakes.insert(node, active_sol(&client, &registration)?);

            let Some(step) = missing_step(&client, &registration)? else {
                self.sent.remove(&node);
                continue;
            };
            let is_in_flight = self
                .sent
                .get(&node)
                .is_some_and(|(last, at)| *last == step && at.elapsed() < RESEND_AFTER);
            // A node that is still replaying its ledger lacks accounts that exist.
            if is_in_flight || !client.is_healthy() {
                continue;
            }

            if let Err(error) = send(&client, layout, &registration, step) {
                self.failures = self.failures.saturating_add(1);
                if self.failures == WARN_AFTER_FAILURES {
                    self.warning = Some(format!(
                        "cannot delegate to node-{node}: {error:#}; see `sundog explain`"
                    ));
                }
            } else {
                self.failures = 0;
                self.sent.insert(node, (step, Instant::now()));
            }
        }
        Ok(stakes)
    }
}

fn missing_step(client: &Client, registration: &Registration) -> anyhow::Result<Option<Step>> {
    if client
        .account(&registration.vote_account(), Commitment::Confirmed)?
        .is_some()
    {
        return Ok(None);
    }
    let stake = client.account(&registration.stake_account(), Commitment::Confirmed)?;
    Ok(Some(if stake.is_none() {
        Step::Funding
    } else {
        Step::Delegation
    }))
}

fn active_sol(client: &Client, registration: &Registration) -> anyhow::Result<u64> {
    let address = registration.vote_account().to_string();
    let accounts = client.vote_accounts(Commitment::Confirmed, false)?;
    let own = accounts.all().find(|account| account.vote_pubkey == address);
    Ok(own.map_or(0, |account| account.activated_stake / LAMPORTS_PER_SOL))
}

fn send(client: &Client, layout: &Layout, registration: &Registration, step: Step) -> anyhow::Result<String> {
    let faucet = files::read_keypair(&layout.faucet())?;
    let blockhash = client.latest_blockhash()?.value.blockhash;
    let transaction = match step {
        Step::Funding => registration.funding(&faucet, blockhash),
        Step::Delegation => registration.delegation(&faucet, blockhash),
    };
    Ok(client.send_transaction(&bincode::serialize(&transaction)?, Preflight::Confirmed, None)?)
}
