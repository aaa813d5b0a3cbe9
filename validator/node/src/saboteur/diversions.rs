//! Loses or delays single transactions and bundles on their way from this node's RPC to the leaders.
//!
//! This node may be a leader itself, which a provider's RPC node never is. So Gulf Stream is told to only forward a
//! diverted transaction, and not to keep it for this node's own blocks.
//!
//! A [`Diversion`] order comes before the client's send that it applies to, and so *announces* that send.

use crate::{Effect, Input, Notice};
use bytes::Bytes;
use std::net::SocketAddr;
use sundog_faults::{Diversion, DiversionStep};
use sundog_gulfstream::signature_of;
use sundog_types::{Effects, Now, Pubkey, Signature, bounded::Recent};

/// Transactions that are diverted at once. When it is full, the oldest diversion ends and its delayed copies are lost.
const DIVERTED_MAX: usize = 4_096;
/// Delayed copies of one transaction, each for a different leader. Further ones are lost.
const COPIES_MAX: usize = 4;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Fate {
    Lost,
    Delayed,
}

/// One diverted transaction.
#[derive(Default)]
struct Diverted {
    /// What happens to new copies. `None` once they get through again.
    fate: Option<Fate>,
    /// Sends that were announced and have not reached the node yet.
    announced: u32,
    /// The delayed copies, each with the leader that it was for and that leader's address.
    delayed: Vec<(Pubkey, SocketAddr, Bytes)>,
    /// The delayed submission of a bundle that starts with this transaction.
    bundle: Option<Input>,
}

pub(crate) struct Diversions {
    diverted: Recent<Signature, Diverted>,
    /// Delayed copies whose time has come. They leave in the same round.
    due: Vec<Effect>,
    /// The same for bundles, which enter the node in that round.
    pub(super) due_bundles: Vec<Input>,
    /// What the node must be told before its next input. One order or input makes at most three.
    pub(super) notices: Vec<Notice>,
}

impl Default for Diversions {
    fn default() -> Self {
        Self {
            diverted: Recent::new(DIVERTED_MAX),
            due: Vec::new(),
            due_bundles: Vec::new(),
            notices: Vec::new(),
        }
    }
}

impl Diversions {
    /// Applies one step of a diversion.
    pub(crate) fn obey(&mut self, Diversion { signature, step }: Diversion) {
        let mut entry = self.diverted.remove(&signature).unwrap_or_default();
        match step {
            DiversionStep::Lose | DiversionStep::Delay => {
                entry.fate = Some(if step == DiversionStep::Lose {
                    Fate::Lost
                } else {
                    Fate::Delayed
                });
                entry.announced = entry.announced.saturating_add(1);
            }
            DiversionStep::Deliver => {
                for (to, address, packet) in entry.delayed.drain(..) {
                    self.due.push(Effect::SendTransactions {
                        to,
                        address,
                        transactions: vec![packet],
                    });
                }
                self.due_bundles.extend(entry.bundle.take());
                // Only a delay ends here. If a later send was ordered to be lost, that order still applies.
                entry.fate.take_if(|fate| *fate == Fate::Delayed);
            }
            DiversionStep::Cancel => {
                entry.fate = None;
                entry.announced = entry.announced.saturating_sub(1);
            }
        }
        self.store(signature, entry);
    }

    /// Notes that RPC accepted a transaction. A send that no order announced gets through.
    fn note_send(&mut self, packet: &[u8]) {
        if self.diverted.is_empty() {
            return;
        }
        let Some(signature) = signature_of(packet) else { return };
        let Some(mut entry) = self.diverted.remove(&signature) else {
            return;
        };
        match entry.announced.checked_sub(1) {
            Some(left) => entry.announced = left,
            None => entry.fate = None,
        }
        self.store(signature, entry);
    }

    /// Fails or holds back a bundle from RPC if an order announced its first transaction. Returns any other input.
    pub(super) fn admit(&mut self, input: Input) -> Option<Input> {
        if let Input::Submit { packet, .. } = &input {
            self.note_send(packet);
        }
        let Input::SubmitBundle(bundle) = &input else {
            return Some(input);
        };

        let first_signature = bundle.packets.first().and_then(|packet| signature_of(packet));
        let is_announced = |signature: &Signature| {
            self.diverted
                .get(signature)
                .is_some_and(|(_, entry)| entry.announced > 0)
        };
        let Some(signature) = first_signature.filter(is_announced) else {
            return Some(input);
        };

        let mut entry = self.diverted.remove(&signature).expect("it is announced");
        entry.announced -= 1;
        let admitted = match entry.fate.take() {
            Some(Fate::Lost) => {
                self.notices.push(Notice::BundleLost(bundle.clone()));
                None
            }
            Some(Fate::Delayed) => entry.bundle.replace(input),
            None => Some(input),
        };
        self.store(signature, entry);
        admitted
    }

    /// Puts an entry back, unless its diversion has ended and nothing of it is delayed.
    fn store(&mut self, signature: Signature, entry: Diverted) {
        let is_set = entry.fate.is_some();
        self.notices.push(Notice::ForwardOnly { signature, is_set });
        if entry.fate.is_none() && entry.delayed.is_empty() && entry.bundle.is_none() {
            return;
        }
        // Only the order of the notes matters here, not their time.
        if let Some((evicted, entry)) = self.diverted.note(Now::default(), signature, entry) {
            self.due_bundles.extend(entry.bundle);
            self.notices.push(Notice::ForwardOnly {
                signature: evicted,
                is_set: false,
            });
        }
    }

    /// Takes the diverted transactions out of a batch for a leader.
    pub(super) fn intercept(&mut self, to: Pubkey, address: SocketAddr, packets: &mut Vec<Bytes>) {
        if self.diverted.is_empty() {
            return;
        }
        packets.retain(|packet| {
            let Some((_, entry)) = signature_of(packet).and_then(|signature| self.diverted.get_mut(&signature)) else {
                return true;
            };
            let is_first_for_leader = entry.delayed.iter().all(|(leader, ..)| *leader != to);
            if entry.fate == Some(Fate::Delayed) && is_first_for_leader && entry.delayed.len() < COPIES_MAX {
                entry.delayed.push((to, address, packet.clone()));
            }
            entry.fate.is_none()
        });
    }

    /// Sends the delayed copies whose time has come.
    pub(crate) fn deliver(&mut self, out: &mut Effects<Effect>) {
        out.append(&mut self.due);
    }
}

#[cfg(test)]
mod tests {
    use super::{DiversionStep::*, *};
    use sundog_gulfstream::bundles::Submission;

    struct Sender {
        diversions: Diversions,
    }

    fn packet(number: usize) -> Bytes {
        [&[1][..], &(number as u64).to_le_bytes(), &[9; 120]].concat().into()
    }

    impl Sender {
        fn new() -> Self {
            Self {
                diversions: Diversions::default(),
            }
        }

        fn order(&mut self, number: usize, step: DiversionStep) {
            let signature = signature_of(&packet(number)).expect("it is long enough");
            self.diversions.obey(Diversion { signature, step });
        }

        fn send(&mut self, number: usize) {
            self.diversions.note_send(&packet(number));
        }

        /// Whether a copy for this leader gets through.
        fn forwards(&mut self, number: usize, leader: u8) -> bool {
            let mut packets = vec![packet(number)];
            self.diversions
                .intercept([leader; 32].into(), ([127, 0, 0, 1], 1).into(), &mut packets);
            !packets.is_empty()
        }

        fn delivered(&mut self) -> usize {
            let mut out = Vec::new();
            self.diversions.deliver(&mut out);
            out.len()
        }
    }

    #[test]
    fn a_lost_transaction_stays_lost_until_the_client_sends_it_without_a_fault() {
        let mut sender = Sender::new();
        // Both orders can arrive before the first send does.
        sender.order(1, Lose);
        sender.order(1, Lose);
        for _ in 0..2 {
            sender.send(1);
            assert_eq!(
                [sender.forwards(1, 2), sender.forwards(1, 3), sender.forwards(2, 2)],
                [false, false, true]
            );
        }
        sender.send(1);
        assert!(sender.forwards(1, 2) && sender.diversions.diverted.is_empty());
    }

    #[test]
    fn delayed_copies_arrive_once_even_if_a_later_send_is_lost() {
        let mut sender = Sender::new();
        sender.order(1, Delay);
        sender.send(1);
        assert_eq!([2, 3, 2].map(|leader| sender.forwards(1, leader)), [false; 3]);
        sender.order(1, Lose);
        sender.send(1);
        assert_eq!((sender.forwards(1, 4), sender.delivered()), (false, 0));
        sender.order(1, Deliver);
        assert_eq!(
            (sender.delivered(), sender.delivered(), sender.forwards(1, 2)),
            (2, 0, false)
        );
    }

    #[test]
    fn a_diverted_bundle_fails_or_enters_late_and_its_transaction_can_still_go_alone() {
        for (step, lost, late) in [(Lose, Some(7), 0), (Delay, None, 1)] {
            let mut sender = Sender::new();
            sender.order(1, step);
            let admitted = [7, 8].map(|ticket| {
                let input = Input::SubmitBundle(Submission {
                    ticket,
                    tip_lamports: 1_000,
                    packets: vec![packet(1), packet(2)],
                    last_valid_block_height: None,
                });
                sender.diversions.admit(input).is_some()
            });
            let lost_ticket = sender.diversions.notices.iter().find_map(|notice| match notice {
                Notice::BundleLost(bundle) => Some(bundle.ticket),
                _ => None,
            });
            assert_eq!((admitted, lost_ticket), ([false, true], lost));

            sender.send(1);
            assert!(sender.forwards(1, 2) && sender.diversions.due_bundles.is_empty());
            sender.order(1, Deliver);
            assert_eq!(
                (
                    sender.diversions.due_bundles.len(),
                    sender.diversions.diverted.is_empty()
                ),
                (late, true)
            );
        }
    }

    #[test]
    fn a_refused_send_leaves_no_fault_for_the_next_one() {
        let mut sender = Sender::new();
        sender.order(1, Lose);
        sender.order(1, Cancel);
        sender.send(1);
        assert!(sender.forwards(1, 2) && sender.diversions.diverted.is_empty());
    }

    #[test]
    fn diversions_and_their_copies_are_bounded() {
        let mut sender = Sender::new();
        for number in 0..=DIVERTED_MAX {
            sender.order(number, Delay);
        }
        assert!(sender.forwards(0, 2));
        assert!((0..=COPIES_MAX as u8).all(|leader| !sender.forwards(1, leader)));
        sender.order(1, Deliver);
        assert_eq!((sender.delivered(), sender.forwards(1, 2)), (COPIES_MAX, true));
    }
}
