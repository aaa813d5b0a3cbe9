//! Sends transactions at a rate. It has a thread of its own, so that a slow answer to a question does not lower the load.

use super::{
    carrier::{BATCH_MAX, Batch, Carrier, Sent},
    load::Users,
    tip::Tip,
};
use bytes::Bytes;
use flume::Receiver;
use serde::Serialize;
use std::{
    collections::VecDeque,
    time::{Duration, Instant},
};
use sundog_gulfstream::VALID_BLOCKS;

/// How often the transactions that have become due are sent.
const STEP: Duration = Duration::from_millis(5);

/// A node's answers, and how many of the accepted transactions expired.
#[derive(Clone, Copy, Debug, Default, Serialize)]
pub(super) struct Taken {
    pub accepted: usize,
    pub refused: usize,
    pub unanswered: usize,
    pub expired: usize,
}

/// The sender of one run.
pub(super) struct Sender<'a> {
    pub users: &'a mut Users,
    pub carrier: &'a Carrier,
    pub tip: Tip,
    /// Brings newer tips. The sender stops if it is closed.
    pub tips: Receiver<Tip>,
    /// Takes the transactions that may land.
    pub under_way: flume::Sender<Batch>,
}

impl Sender<'_> {
    /// Sends for a time, and waits for the last answers. Returns how many were sent: fewer than asked if the cluster or
    /// this machine held the sender back. What a node refuses is sent again in place of a new transaction, as clients do.
    pub(super) fn run(mut self, rate: u32, time: Duration) -> (usize, Taken) {
        let (started, mut sent, mut awaited) = (Instant::now(), 0, 0);
        let (mut taken, mut refused) = (Taken::default(), VecDeque::new());
        let mut is_over = false;
        while (!is_over || awaited > 0) && !self.tips.is_disconnected() {
            self.tip = self.tips.try_iter().last().unwrap_or(self.tip);
            while let Some((mut batch, answers)) = self.carrier.answer() {
                awaited -= 1;
                let Some(mut answers) = answers.map(Vec::into_iter) else {
                    taken.unanswered += batch.len();
                    continue;
                };
                let all = batch.len();
                refused.extend(batch.extract_if(.., |_| answers.next() != Some(true)));
                taken.refused += all - batch.len();
                taken.accepted += batch.len();
                let _ = self.under_way.send(batch);
            }
            let elapsed = started.elapsed();
            let due = (elapsed.min(time).as_secs_f64() * f64::from(rate)) as usize;
            let count = if !is_over && self.carrier.has_room() {
                (due - sent).min(BATCH_MAX)
            } else {
                0
            };
            if count > 0 {
                sent += count;
                let batch = (0..count).map(|_| self.next(refused.pop_front())).collect();
                match self.carrier.send(batch, &self.tip.leaders) {
                    Some(batch) => drop(self.under_way.send(batch)),
                    None => awaited += 1,
                }
            }
            is_over = elapsed >= time;
            if count < BATCH_MAX {
                std::thread::sleep(STEP);
            }
        }
        (sent, taken)
    }

    fn next(&mut self, refused: Option<(Sent, Bytes)>) -> (Sent, Bytes) {
        let (at, last_valid) = (Instant::now(), self.tip.last_valid);
        if let Some((sent, bytes)) = refused.filter(|(sent, _)| sent.last_valid + VALID_BLOCKS / 10 > last_valid) {
            return (Sent { at, ..sent }, bytes);
        }
        let transaction = self.users.next(self.tip.blockhash);
        let bytes = sundog_types::transaction::encode_transaction(&transaction);
        (
            Sent {
                signature: transaction.signatures[0],
                number: self.users.made,
                last_valid,
                at,
            },
            bytes.into(),
        )
    }
}
