//! Creates the accounts of a load.

use super::{accounts::Rounds, confirmations::statuses};
use anyhow::{anyhow, ensure};
use solana_instruction::Instruction;
use solana_keypair::Keypair;
use std::fmt::Display;
use std::time::{Duration, Instant};
use sundog_client::{Client, Preflight};
use sundog_rpc::{Commitment, error::PREFLIGHT_FAILURE};
use sundog_types::payments::signed;

/// How long the transactions that are sent together may take.
const PATIENCE: Duration = Duration::from_secs(120);
/// How many are sent together.
const TOGETHER: usize = 1_024;
const ASK_EVERY: Duration = Duration::from_millis(100);

/// Returns once all rounds are confirmed.
pub(super) fn create(client: &Client, faucet: &Keypair, rounds: &Rounds) -> anyhow::Result<()> {
    rounds
        .iter()
        .flat_map(|round| round.chunks(TOGETHER))
        .try_for_each(|some| land(client, faucet, some))?;
    // Preflight can call a new program only from the next slot on.
    let deployed = client.rpc_slot(Commitment::Confirmed)?;
    let is_later = || Ok(client.rpc_slot(Commitment::Confirmed)? != deployed);
    wait_until(Instant::now() + PATIENCE, "no block was confirmed for", is_later)
}

fn land(client: &Client, faucet: &Keypair, transactions: &[Vec<Instruction>]) -> anyhow::Result<()> {
    let (deadline, blockhash) = (Instant::now() + PATIENCE, client.latest_blockhash()?.value.blockhash);
    let mut signatures = Vec::new();
    for instructions in transactions {
        let transaction = signed(faucet, instructions, blockhash);
        let bytes = bincode::serialize(&transaction)?;
        // A node that is busy or briefly behind refuses, and is asked again.
        while let Err(error) = client.send_transaction(&bytes, Preflight::Confirmed, None) {
            ensure!(
                Instant::now() <= deadline && error.code() != Some(PREFLIGHT_FAILURE),
                unfunded(&error)
            );
            std::thread::sleep(ASK_EVERY);
        }
        signatures.push(transaction.signatures[0]);
    }

    wait_until(deadline, "the faucet's transfers were not confirmed within", || {
        let statuses = statuses(client, signatures.iter())?;
        match statuses.iter().flatten().find_map(|status| status.as_ref().err()) {
            Some(error) => Err(unfunded(error)),
            None => Ok(statuses.iter().all(Option::is_some)),
        }
    })
}

/// The error at the deadline starts with `overdue`, and goes on with the time.
fn wait_until(deadline: Instant, overdue: &str, holds: impl Fn() -> anyhow::Result<bool>) -> anyhow::Result<()> {
    while !holds()? {
        ensure!(
            Instant::now() < deadline,
            "{overdue} {} s; is the cluster healthy?",
            PATIENCE.as_secs()
        );
        std::thread::sleep(ASK_EVERY);
    }
    Ok(())
}

fn unfunded(error: &dyn Display) -> anyhow::Error {
    anyhow!("cannot create the workload's accounts ({error}); does --faucet have enough SOL on this cluster?")
}
