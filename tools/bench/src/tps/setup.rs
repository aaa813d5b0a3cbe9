//! Creates the accounts of a load.

use super::{
    accounts::Rounds,
    confirmations::{STATUSES_MAX, statuses},
    tip::Tip,
};
use anyhow::{bail, ensure};
use solana_instruction::Instruction;
use solana_keypair::Keypair;
use std::time::{Duration, Instant};
use sundog_net::client::{Client, Commitment, PREFLIGHT_FAILURE, Preflight};
use sundog_types::{Signature, payments::signed};

/// How long the transactions that are sent together may take.
const PATIENCE: Duration = Duration::from_secs(120);
/// How many are sent together.
const TOGETHER: usize = 1_024;
const ASK_EVERY: Duration = Duration::from_millis(100);

/// Returns once all rounds are confirmed.
pub(super) fn create(client: &Client, faucet: &Keypair, rounds: &Rounds) -> anyhow::Result<()> {
    rounds.iter().flat_map(|round| round.chunks(TOGETHER)).try_for_each(|some| land(client, faucet, some))?;
    // Preflight can call a new program only from the next slot on.
    let deployed = client.rpc_slot(Commitment::Confirmed)?;
    let deadline = Instant::now() + PATIENCE;
    while client.rpc_slot(Commitment::Confirmed)? == deployed {
        ensure!(
            Instant::now() < deadline,
            "no block was confirmed for {} s; is the cluster healthy?",
            PATIENCE.as_secs()
        );
        std::thread::sleep(ASK_EVERY);
    }
    Ok(())
}

fn land(client: &Client, faucet: &Keypair, transactions: &[Vec<Instruction>]) -> anyhow::Result<()> {
    let (deadline, blockhash) = (Instant::now() + PATIENCE, Tip::ask(client)?.blockhash);
    let mut signatures = Vec::new();
    for instructions in transactions {
        let transaction = signed(faucet, instructions, blockhash);
        let bytes = bincode::serialize(&transaction)?;
        // A node that is busy or briefly behind refuses, and is asked again.
        while let Err(error) = client.send_transaction(&bytes, Preflight::Confirmed, None) {
            if Instant::now() > deadline || error.code() == Some(PREFLIGHT_FAILURE) {
                bail!(
                    "cannot create the workload's accounts ({error}); does --faucet have enough SOL on this cluster?"
                );
            }
            std::thread::sleep(ASK_EVERY);
        }
        signatures.push(transaction.signatures[0]);
    }
    signatures.chunks(STATUSES_MAX).try_for_each(|some| wait(client, some, deadline))
}

fn wait(client: &Client, signatures: &[Signature], deadline: Instant) -> anyhow::Result<()> {
    loop {
        let statuses = statuses(client, signatures.iter())?;
        if let Some(error) = statuses.iter().flatten().find_map(|status| status.as_ref().err()) {
            bail!("cannot create the workload's accounts ({error}); does --faucet have enough SOL on this cluster?");
        }
        if statuses.iter().all(Option::is_some) {
            return Ok(());
        }
        if Instant::now() > deadline {
            bail!("the faucet's transfers were not confirmed within {} s; is the cluster healthy?", PATIENCE.as_secs());
        }
        std::thread::sleep(ASK_EVERY);
    }
}
