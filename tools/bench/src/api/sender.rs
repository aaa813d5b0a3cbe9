//! Signs and sends one payer's transactions, as an app does.

use super::target::TIMEOUT;
use anyhow::{bail, ensure};
use base64::{Engine as _, prelude::BASE64_STANDARD};
use solana_instruction::Instruction;
use solana_keypair::Keypair;
use solana_signer::Signer as _;
use solana_system_interface::instruction::transfer;
use solana_transaction::versioned::VersionedTransaction;
use std::time::{Duration, Instant};
use sundog_client::{Client, Preflight};
use sundog_types::{Hash, Pubkey, payments::signed};

/// A blockhash signs this many transactions, or for this long. Surfpool makes a block for each transaction, so its
/// blockhashes expire after 150 of them.
const BLOCKHASH_USES: u64 = 64;
const BLOCKHASH_TIME: Duration = Duration::from_secs(10);
/// Transactions that are sent before the first must be confirmed.
const IN_FLIGHT_MAX: usize = 1_024;
/// More than a wallet needs to be exempt from rent.
pub(super) const WALLET_LAMPORTS: u64 = 1_000_000;

pub(super) struct Sender {
    payer: Keypair,
    /// With the time at which it was fetched.
    blockhash: Option<(Hash, Instant)>,
    signed: u64,
}

impl Sender {
    /// A new payer with an airdrop.
    pub(super) fn fund(client: &Client, lamports: u64) -> anyhow::Result<Self> {
        let payer = Keypair::new();
        confirm(client, &[client.request_airdrop(&payer.pubkey(), lamports)?])?;
        Ok(Self {
            payer,
            blockhash: None,
            signed: 0,
        })
    }

    pub(super) fn address(&self) -> Pubkey {
        self.payer.pubkey()
    }

    pub(super) fn sign(&mut self, client: &Client, calls: &[Instruction]) -> anyhow::Result<VersionedTransaction> {
        let blockhash = match self.blockhash {
            Some((hash, at)) if !self.signed.is_multiple_of(BLOCKHASH_USES) && at.elapsed() < BLOCKHASH_TIME => hash,
            _ => {
                let hash = client.latest_blockhash()?.value.blockhash;
                self.blockhash = Some((hash, Instant::now()));
                hash
            }
        };
        self.signed += 1;
        Ok(signed(&self.payer, calls, blockhash))
    }

    /// A transfer whose amount makes it differ from all earlier ones.
    pub(super) fn transfer(&mut self, client: &Client, to: &Pubkey) -> anyhow::Result<VersionedTransaction> {
        let call = transfer(&self.address(), to, WALLET_LAMPORTS + self.signed);
        self.sign(client, &[call])
    }

    /// Lands transactions that do not depend on each other, and returns the last one's signature.
    pub(super) fn land_all(
        &mut self,
        client: &Client,
        transactions: &mut dyn Iterator<Item = Vec<Instruction>>,
    ) -> anyhow::Result<String> {
        let mut in_flight = Vec::new();
        for calls in transactions {
            if in_flight.len() == IN_FLIGHT_MAX {
                confirm(client, &std::mem::take(&mut in_flight))?;
            }
            in_flight.push(send(client, &self.sign(client, &calls)?, Preflight::Skip)?);
        }
        confirm(client, &in_flight)?;
        Ok(in_flight.pop().unwrap_or_default())
    }
}

pub(super) fn send(client: &Client, signed: &VersionedTransaction, preflight: Preflight) -> anyhow::Result<String> {
    Ok(client.send_transaction(&bincode::serialize(signed)?, preflight, None)?)
}

/// Sends a transaction with preflight, and waits until it is confirmed.
pub(super) fn land(client: &Client, signed: &VersionedTransaction) -> anyhow::Result<()> {
    confirm(client, &[send(client, signed, Preflight::Confirmed)?])
}

/// Waits until transactions are confirmed, which must all succeed.
pub(super) fn confirm(client: &Client, signatures: &[String]) -> anyhow::Result<()> {
    wait_until("a transaction was not confirmed", &mut || {
        let mut are_confirmed = true;
        // A slow server may have dropped the first ones from its status cache.
        for status in client.signature_statuses(signatures, signatures.len() > 1)? {
            if let Some(error) = status.as_ref().and_then(|status| status.err.as_ref()) {
                bail!("a transaction failed with {error}");
            }
            are_confirmed &= status.is_some_and(|status| status.is_confirmed());
        }
        Ok(are_confirmed)
    })
}

/// Polls ever more rarely, so that a fast server is not kept waiting, and a slow one does not pay for many polls.
pub(super) fn wait_until(overdue: &str, is_done: &mut dyn FnMut() -> anyhow::Result<bool>) -> anyhow::Result<()> {
    let started = Instant::now();
    while !is_done()? {
        ensure!(started.elapsed() < TIMEOUT, "{overdue} within {} s", TIMEOUT.as_secs());
        std::thread::sleep((started.elapsed() / 2).min(Duration::from_millis(200)));
    }
    Ok(())
}

pub(super) fn base64(signed: &VersionedTransaction) -> anyhow::Result<String> {
    Ok(BASE64_STANDARD.encode(bincode::serialize(signed)?))
}
