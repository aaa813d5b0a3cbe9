//! A wallet that outbids the load with plain transfers, to show how long urgent work waits behind heavy work.

use crate::tps::{confirmations::statuses, latencies::Latencies};
use solana_keypair::Keypair;
use solana_signer::Signer as _;
use solana_system_interface::instruction::transfer;
use std::time::{Duration, Instant};
use sundog_client::{Client, Preflight, RequestError};
use sundog_types::{Signature, payments, transaction::encode_transaction};

/// This divides no slot time, so that the transfers meet every part of a slot.
const SEND_EVERY: Duration = Duration::from_millis(170);
const ASK_EVERY: Duration = Duration::from_millis(40);
/// A transfer that takes longer counts as if it had taken this long, which also bounds the pending ones.
const TIMEOUT: Duration = Duration::from_secs(20);
const UNITS: u32 = 1_000;
/// A thousand times what the load pays, in micro-lamports for a unit.
const PRICE: u64 = 1_000_000;

struct Bid {
    signature: Signature,
    first_sent: Instant,
    /// The parameters of its request, until the node accepts it. The time that it is refused counts as latency.
    unaccepted: Option<Vec<u8>>,
}

/// Sends transfers over RPC for this long, and returns their times until confirmation.
pub(super) fn run(client: &Client, payer: &Keypair, time: Duration) -> anyhow::Result<Latencies> {
    let started = Instant::now();
    let (mut latencies, mut pending, mut sent) = (Latencies::default(), Vec::new(), 0);
    while started.elapsed() < time || !pending.is_empty() {
        if (SEND_EVERY * sent..time).contains(&started.elapsed()) {
            sent += 1;
            pending.push(sign(client, payer, sent.into())?);
        }
        for bid in &mut pending {
            match bid
                .unaccepted
                .as_ref()
                .map(|bytes| client.send_transaction(bytes, Preflight::Confirmed, None))
            {
                Some(Err(RequestError::Refused { .. })) => {}
                Some(Err(error)) => return Err(error.into()),
                Some(Ok(_)) | None => bid.unaccepted = None,
            }
        }

        std::thread::sleep(ASK_EVERY);
        let mut results = statuses(client, pending.iter().map(|bid| &bid.signature))?.into_iter();
        let is_over = |bid: &mut Bid| results.next().flatten().is_some() || bid.first_sent.elapsed() >= TIMEOUT;
        pending
            .extract_if(.., is_over)
            .for_each(|bid| latencies.add(bid.first_sent.elapsed()));
    }
    Ok(latencies)
}

fn sign(client: &Client, payer: &Keypair, lamports: u64) -> anyhow::Result<Bid> {
    let [limit, price] = payments::budget(UNITS, PRICE);
    let instructions = [limit, price, transfer(&payer.pubkey(), &payer.pubkey(), lamports)];
    let transaction = payments::signed(payer, &instructions, client.latest_blockhash()?.value.blockhash);
    let unaccepted = Some(encode_transaction(&transaction));
    Ok(Bid {
        signature: transaction.signatures[0],
        first_sent: Instant::now(),
        unaccepted,
    })
}
