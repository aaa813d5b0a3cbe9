//! Finds out which transactions are confirmed, and when. Asking costs the node time, so it is asked once for each block.

use super::{
    carrier::Sent,
    heavy::calls::{Calls, SIZES},
    latencies::Latencies,
};
use serde_json::Value;
use std::time::{Duration, Instant};
use sundog_client::{Client, SignatureStatus};
use sundog_gulfstream::VALID_BLOCKS;
use sundog_types::Signature;

/// Number of signatures asked about in one request (protocol/rpc.md#methods).
const STATUSES_MAX: usize = 256;
/// Requests that are under way at once.
const ASKERS: usize = 3;
/// Older transactions are asked about less often: when they have become older by a quarter.
const FRESH: Duration = Duration::from_secs(2);

/// What became of the transactions so far.
#[derive(Default)]
pub(super) struct Confirmations {
    /// Each with its age when it was last asked about.
    pending: Vec<(Sent, Duration)>,
    /// From sending to confirmed, of those that succeeded.
    pub latencies: Latencies,
    /// When the last of them was confirmed.
    pub last: Option<Instant>,
    /// Under the heavy load, how many of them had each size.
    pub by_size: [u64; SIZES.len()],
    pub failed: usize,
    pub expired: usize,
}

impl Confirmations {
    pub(super) fn follow(&mut self, sent: impl Iterator<Item = Sent>) {
        self.pending.extend(sent.map(|sent| (sent, Duration::ZERO)));
    }

    /// How many have neither landed nor expired.
    pub(super) const fn pending(&self) -> usize {
        self.pending.len()
    }

    /// Asks about all that are due. `last_valid` is that of the newest blockhash, and so tells the chain's height.
    pub(super) fn ask(&mut self, client: &Client, last_valid: u64) -> anyhow::Result<()> {
        let is_due = |(sent, asked): &mut (Sent, Duration)| *asked < FRESH || sent.at.elapsed() >= *asked * 5 / 4;
        let due: Vec<Sent> = self.pending.extract_if(.., is_due).map(|(sent, _)| sent).collect();
        let ask = |some| {
            let signatures = <[Sent]>::iter(some).map(|sent| &sent.signature);
            anyhow::Ok((some, statuses(client, signatures)?, Instant::now()))
        };
        let answers: Vec<_> = std::thread::scope(|scope| {
            let share = |first| due.chunks(STATUSES_MAX).skip(first).step_by(ASKERS).map(ask);
            let askers: Vec<_> = (0..ASKERS)
                .map(share)
                .map(|share| scope.spawn(|| share.collect::<Vec<_>>()))
                .collect();
            askers
                .into_iter()
                .flat_map(|asker| asker.join().expect("asking does not panic"))
                .collect()
        });
        for answer in answers {
            let (some, statuses, now) = answer?;
            for (sent, status) in some.iter().zip(statuses) {
                match status {
                    Some(Ok(())) => {
                        self.latencies.add(now - sent.at);
                        self.by_size[Calls::size_of(sent.number)] += 1;
                        self.last = self.last.max(Some(now));
                    }
                    Some(Err(_)) => self.failed += 1,
                    None if last_valid > sent.last_valid + VALID_BLOCKS => self.expired += 1,
                    None => self.pending.push((*sent, now - sent.at)),
                }
            }
        }
        Ok(())
    }
}

/// For each signature, the outcome of its transaction if that is confirmed.
pub(super) fn statuses<'a>(
    client: &Client,
    signatures: impl Iterator<Item = &'a Signature>,
) -> anyhow::Result<Vec<Option<Result<(), Value>>>> {
    let statuses = client.signature_statuses(&Vec::from_iter(signatures), false)?;
    let outcome = |status: SignatureStatus| status.is_confirmed().then(|| status.err.map_or(Ok(()), Err));
    Ok(statuses.into_iter().map(|status| status.and_then(outcome)).collect())
}
