//! What keeps machines busy: transactions from clients, and the time that jobs take.

use super::World;
use bytes::Bytes;
use rand::Rng as _;
use solana_transaction::versioned::VersionedTransaction;
use std::time::Duration;
use sundog_gulfstream::bundles::Message;
use sundog_node::{Done, Input};
use sundog_types::transaction::encode_transaction;

/// The shortest virtual time that a job takes, in microseconds.
const WORK_US_MIN: u64 = 20;

impl World {
    /// Hands transactions to a node as its RPC does, whether or not there is room for them.
    pub fn submit(&mut self, host: usize, packets: Vec<Bytes>) {
        packets.into_iter().for_each(|packet| self.hand_in(host, packet, (None, None)));
    }

    /// Submits a transaction to a node's RPC. The conditions are the last block height at which it can land, and the
    /// maximum number of times that it is sent again. Returns whether it is accepted.
    pub fn offer(&mut self, host: usize, packet: Bytes, conditions: (Option<u64>, Option<u64>)) -> bool {
        let asked = &self.hosts[host];
        let taken = asked.view.as_ref().is_some_and(|view| view.takes(asked.handed_in, conditions.0));
        if taken {
            self.hand_in(host, packet, conditions);
        }
        taken
    }

    /// Hands a bundle to a node as its RPC does, and returns its ticket. From now on, a block that holds only part of it
    /// stops the run with a panic.
    #[doc(hidden)]
    pub fn submit_bundle(&mut self, host: usize, tip_lamports: u64, bundle: &[VersionedTransaction]) -> u64 {
        let ticket = self.bundles.watch(bundle.iter().map(|each| each.signatures[0]).collect()) as u64;
        let packets = bundle.iter().map(|each| Bytes::from(encode_transaction(each))).collect();
        let packet = Message::submission(ticket, tip_lamports, packets).encode();
        self.deliver(host, Duration::ZERO, Input::Submit { packet, last_valid_block_height: None, retries_max: None });
        ticket
    }

    fn hand_in(&mut self, host: usize, packet: Bytes, (last_valid, retries_max): (Option<u64>, Option<u64>)) {
        self.hosts[host].handed_in += 1;
        self.deliver(host, Duration::ZERO, Input::Submit { packet, last_valid_block_height: last_valid, retries_max });
    }

    /// Draws how long a finished job took.
    pub(super) fn draw_effort(&mut self, done: &Done) -> Duration {
        let executed = match done {
            Done::Executed { transactions, .. } => transactions.len(),
            Done::Replayed(replayed) => replayed.committed.len(),
            _ => 0,
        };
        let work_us_max = u64::try_from(self.config.work_max.as_micros()).unwrap_or(u64::MAX).max(WORK_US_MIN + 1);
        let executing = self.config.transaction * u32::try_from(executed).unwrap_or(u32::MAX);
        Duration::from_micros(self.rng.gen_range(WORK_US_MIN..work_us_max)) + executing
    }
}
