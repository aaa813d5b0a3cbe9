//! Submits Jito bundles to the node, and reports their progress (protocol/gulfstream.md#bundles).
//!
//! Clients know a bundle by its ID. The node knows it by a *ticket*, a number that is new for each submission.

use super::NodeChain;
use crate::handles::lanes::Lane;
use bytes::Bytes;
use solana_transaction::versioned::VersionedTransaction;
use std::time::{Duration, Instant};
use sundog_cheats::Timeline;
use sundog_gulfstream::bundles::{Cause, PENDING_MAX, STATUSES_MAX, Status, Statuses, Submission};
use sundog_net::traffic::Refused;
use sundog_node::Input;
use sundog_os::clock::unix_ms;
use sundog_rpc::{
    block_engine::{BlockEngine, Progress, Receipt},
    chain::SubmitRefusal,
};
use sundog_runtime::bank::bundle;
use sundog_types::{
    Pubkey,
    bounded::{BoundedMap, Evict},
    executed::StatusMeta,
    lock,
};

/// The longest that a call waits for its bundle. The client then gets the id, and polls.
const WAIT: Duration = Duration::from_secs(10);

/// The accepted bundles by ticket, with their arrival times. When it is full, the oldest is forgotten, as in the node.
pub(super) struct Receipts(BoundedMap<u64, (Receipt, Instant)>);

impl Receipts {
    pub(super) const fn new() -> Self {
        Self(BoundedMap::new(STATUSES_MAX, Evict::Lowest))
    }

    /// Gives a bundle a ticket, unless it is pending already. `submit` returns whether the node took it.
    fn admit(
        &mut self,
        receipt: Receipt,
        statuses: &Statuses,
        submit: impl FnOnce(u64) -> bool,
    ) -> Result<(), SubmitRefusal> {
        let mut pending = 0;
        for (ticket, (known, _)) in self.0.iter() {
            if matches!(
                statuses.get(ticket),
                None | Some(Status::NoLeader | Status::Offered { .. })
            ) {
                if known.id == receipt.id {
                    return Ok(());
                }
                pending += 1;
            }
        }

        // Leaders remember tickets. Deriving them from the clock keeps a restarted node from reusing one.
        let ticket = self
            .0
            .last_key_value()
            .map_or(0, |(last, _)| last + 1)
            .max(unix_ms() * 1_000);
        if pending >= PENDING_MAX || !submit(ticket) {
            return Err(SubmitRefusal::Full);
        }
        self.0.insert(ticket, (receipt, Instant::now()));
        Ok(())
    }
}

impl BlockEngine for NodeChain {
    fn tip_accounts(&self) -> &[Pubkey] {
        &bundle::TIP_ACCOUNTS
    }

    fn tip_lamports_min(&self) -> u64 {
        bundle::TIP_LAMPORTS_MIN
    }

    fn tip_of(&self, transaction: &VersionedTransaction, meta: &StatusMeta) -> u64 {
        bundle::tip_of(transaction, meta)
    }

    fn submit_bundle(&self, receipt: Receipt, packets: Vec<Vec<u8>>) -> Result<(), SubmitRefusal> {
        let Receipt {
            tip_lamports,
            last_valid_block_height,
            ..
        } = receipt;
        let submit = |ticket| {
            let input = Input::SubmitBundle(Submission {
                ticket,
                tip_lamports,
                packets: packets.into_iter().map(Bytes::from).collect(),
                last_valid_block_height,
            });
            self.node.lanes.offer(Lane::Transactions, input)
        };

        let admitted = lock(&self.bundles).admit(receipt, &self.view().bundles, submit);
        admitted.inspect_err(|_| self.node.traffic.refuse(Refused::Submission))
    }

    fn find_bundle(&self, matches: &dyn Fn(&Receipt) -> bool) -> Option<(Receipt, Progress, Duration)> {
        let receipts = lock(&self.bundles);
        let (ticket, (receipt, arrived)) = receipts.0.iter().rfind(|(_, (receipt, _))| matches(receipt))?;
        let view = self.view();
        Some((
            receipt.clone(),
            progress(receipt, view.bundles.get(ticket), &view.timeline()),
            arrived.elapsed(),
        ))
    }

    fn await_bundle(&self, id: &str) {
        let progress = || self.find_bundle(&|receipt| receipt.id == id);
        self.node
            .wait_until(WAIT, || !matches!(progress(), Some((_, Progress::Pending(_), _))));
    }
}

impl NodeChain {
    /// The newest bundles, each with its progress and the time since it arrived.
    pub fn newest_bundles(&self, count: usize) -> Vec<(Receipt, Progress, Duration)> {
        let view = self.view();
        let mut newest = Vec::new();
        for (ticket, (receipt, arrived)) in lock(&self.bundles).0.iter().rev().take(count) {
            newest.push((
                receipt.clone(),
                progress(receipt, view.bundles.get(ticket), &view.timeline()),
                arrived.elapsed(),
            ));
        }
        newest
    }
}

/// Puts the node's status of a bundle into words. There is no status while the bundle is in the node's input queue.
fn progress(receipt: &Receipt, status: Option<&Status>, timeline: &Timeline) -> Progress {
    match status {
        Some(Status::Confirmed) => Progress::Confirmed,
        Some(Status::NoLeader) => {
            Progress::Pending("it is waiting for a Sundog leader; other clients take no bundles".to_owned())
        }
        Some(Status::Offered { leader, last_slot }) => Progress::Pending(format!(
            "it is waiting for the Sundog leader {leader}, which can include it until slot {}",
            timeline.rpc_slot(*last_slot)
        )),
        Some(Status::Rejected { rejection, .. }) => Progress::Failed(match rejection.cause {
            Cause::Outbid(winner) if receipt.was_viable => format!(
                "it lost the auction to a bundle that tipped {} lamports for {} compute units; after that one, {}",
                winner.tip_lamports, winner.units, rejection.reason
            ),
            _ => rejection.reason.clone(),
        }),
        Some(Status::Expired { windows: 0 }) => {
            Progress::Failed("it expired while waiting for a Sundog leader".to_owned())
        }
        Some(Status::Expired { windows }) => Progress::Failed(format!(
            "it expired after {windows} leader window(s): the leaders were unreachable, or their blocks were full or skipped"
        )),
        Some(Status::Forfeited) => Progress::Failed("an injected fault made it lose its auction".to_owned()),
        Some(Status::Overloaded) => Progress::Failed("the node had too many pending bundles".to_owned()),
        _ => Progress::Pending("the node has just received it".to_owned()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn receipt(number: usize) -> Receipt {
        Receipt {
            id: number.to_string(),
            ..Receipt::default()
        }
    }

    #[test]
    fn a_pending_bundle_is_handed_in_once_and_one_too_many_is_refused() {
        let (mut receipts, statuses) = (Receipts::new(), Statuses::new(STATUSES_MAX, Evict::Lowest));
        for number in 0..PENDING_MAX {
            assert_eq!(receipts.admit(receipt(number), &statuses, |_| true), Ok(()));
        }
        assert_eq!(
            receipts.admit(receipt(0), &statuses, |_| panic!("it is pending")),
            Ok(())
        );
        assert_eq!(
            receipts.admit(receipt(PENDING_MAX), &statuses, |_| true),
            Err(SubmitRefusal::Full)
        );
    }

    #[test]
    fn a_failed_bundle_can_be_sent_again_and_displaces_the_oldest_receipt() {
        let (mut receipts, mut statuses) = (Receipts::new(), Statuses::new(STATUSES_MAX, Evict::Lowest));
        for number in 0..STATUSES_MAX {
            receipts.0.insert(number as u64, (receipt(number), Instant::now()));
            statuses.insert(number as u64, Status::Expired { windows: 1 });
        }
        assert_eq!(receipts.admit(receipt(7), &statuses, |_| true), Ok(()));
        assert_eq!((receipts.0.len(), receipts.0.keys().next()), (STATUSES_MAX, Some(&1)));
    }
}
