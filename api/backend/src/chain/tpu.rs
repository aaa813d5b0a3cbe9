//! Holds back what arrives on a forking node's TPU until its accounts are imported.
//!
//! Forwarded transactions are checked too, because a validator that joined by hand forwards without a source.

use super::NodeChain;
use crate::handles::lanes::{Lane, PacketKind, TpuBatch};
use bytes::Bytes;
use solana_transaction::versioned::VersionedTransaction;
use std::{io, sync::Arc, thread};
use sundog_gulfstream::{Source, bundles::Message};
use sundog_net::traffic::Refused;
use sundog_os::clock::unix_ms;
use sundog_reports::telemetry::Failure;
use sundog_rpc::{Chain as _, Commitment, Origin, fork::Footprint};
use sundog_types::{lock, transaction::decode_transaction};

/// Packets that wait for their accounts. Further ones are dropped, and their senders retry.
const HELD_MAX: usize = 4_096;
/// Packets whose accounts are imported together, so that a burst does not wait for one block each.
const BATCH_MAX: usize = 64;
/// Threads that wait for imports. One slow account then delays only its own batch.
const IMPORTERS: usize = 4;

/// A transaction or a bundle that needs the source.
struct Held {
    kind: PacketKind,
    source: Source,
    packet: Bytes,
    transactions: Vec<VersionedTransaction>,
}

/// Starts the threads that pass the TPU's packets on to the node. They end with the process.
///
/// # Errors
/// If the system has no threads for it.
pub fn start(chain: &Arc<NodeChain>, arrivals: flume::Receiver<TpuBatch>) -> io::Result<()> {
    let (hold, held) = flume::bounded(HELD_MAX);
    for _ in 0..IMPORTERS {
        let (chain, held) = (Arc::clone(chain), held.clone());
        thread::Builder::new().name("fork-import".into()).spawn(move || {
            while let Ok(first) = held.recv() {
                let batch = [first].into_iter().chain(held.try_iter()).take(BATCH_MAX);
                release(&chain, batch.collect());
            }
        })?;
    }

    let chain = Arc::clone(chain);
    let screen_all = move || arrivals.iter().for_each(|batch| screen(&chain, batch, &hold));
    thread::Builder::new()
        .name("fork-tpu".into())
        .spawn(screen_all)
        .map(drop)
}

/// Passes on the packets that need nothing from the source. Imports are among them, so this must never wait.
fn screen(chain: &NodeChain, TpuBatch { kind, source, packets }: TpuBatch, hold: &flume::Sender<Held>) {
    // A node that forwards has seen its imports confirmed, perhaps a moment before we do.
    let commitment = if source.is_forwarded() {
        Commitment::Processed
    } else {
        Commitment::Confirmed
    };

    let mut ready = Vec::new();
    for packet in packets {
        let transactions = transactions_in(kind, &packet);
        if !footprint(commitment, &transactions).needs_source(chain) {
            ready.push(packet);
            continue;
        }

        // Unsigned packets must not spend the provider's quota.
        let is_signed = transactions.iter().all(|transaction| chain.is_signed(transaction));
        if !is_signed
            || hold
                .try_send(Held {
                    kind,
                    source,
                    packet,
                    transactions,
                })
                .is_err()
        {
            chain.node.traffic.refuse(Refused::NotFetched);
        }
    }

    if !ready.is_empty() {
        let batch = TpuBatch {
            kind,
            source,
            packets: ready,
        };
        chain.node.lanes.offer(Lane::Transactions, batch.into());
    }
}

/// Imports the accounts of held packets, and passes on those that then have all of theirs.
fn release(chain: &NodeChain, batch: Vec<Held>) {
    let fetch = |held: &[Held]| {
        let transactions = held.iter().flat_map(|held| &held.transactions);
        footprint(Commitment::Confirmed, transactions).fetch(chain, Origin::Local)
    };
    // If the batch fails, each packet is tried alone, so that it does not share another's fate.
    let is_fetched = batch.len() > 1 && fetch(&batch).is_ok();

    for held in batch {
        let fetched = if is_fetched {
            Ok(())
        } else {
            fetch(std::slice::from_ref(&held))
        };
        if let Err(error) = fetched {
            note_dropped(chain, &held.transactions, &error.message);
            continue;
        }
        let released = TpuBatch {
            kind: held.kind,
            source: held.source,
            packets: vec![held.packet],
        };
        chain.node.lanes.offer(Lane::Transactions, released.into());
    }
}

/// Keeps the reason for `sundog explain` and the dashboard, since the TPU has no response.
fn note_dropped(chain: &NodeChain, transactions: &[VersionedTransaction], reason: &str) {
    chain.node.traffic.refuse(Refused::NotFetched);
    for transaction in transactions {
        let failure = Failure::dropped(unix_ms(), transaction.signatures[0], reason.to_owned());
        lock(&chain.node.notes).failures.record(failure);
    }
}

fn footprint<'a>(
    commitment: Commitment,
    transactions: impl IntoIterator<Item = &'a VersionedTransaction>,
) -> Footprint {
    Footprint::at(commitment).executing(transactions.into_iter().map(|transaction| transaction.message.clone()))
}

/// The valid transactions in a packet. The node drops the others, and counts them by reason.
fn transactions_in(kind: PacketKind, packet: &Bytes) -> Vec<VersionedTransaction> {
    let packets = match kind {
        PacketKind::Transaction => vec![packet.clone()],
        PacketKind::BundleMessage => match Message::decode(packet) {
            Ok(message) => message.packets().to_vec(),
            Err(_) => Vec::new(),
        },
    };
    let decoded = packets.iter().filter_map(|packet| decode_transaction(packet).ok());
    decoded
        .map(|decoded| decoded.transaction)
        .filter(|transaction| transaction.sanitize().is_ok())
        .collect()
}
