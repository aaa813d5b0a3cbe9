//! The transactions that clients of an instant chain have just sent through this node.
//!
//! A client asks for a status right after it has sent, a few milliseconds too early, and then sleeps for far longer. So
//! such a request is answered once the transaction is confirmed, or [`WAIT`] after it was sent.

use std::{
    collections::VecDeque,
    sync::Mutex,
    time::{Duration, Instant},
};
use sundog_types::{Signature, lock};

/// No status is held back for longer than this after its transaction was sent.
const WAIT: Duration = Duration::from_millis(50);
/// The most transactions remembered. When full, the oldest is forgotten, and its status is answered at once.
const SENT_MAX: usize = 256;

/// Recently sent signatures, oldest first, each with the time until which its status may be held back.
#[derive(Default)]
pub(crate) struct InFlight(Mutex<VecDeque<(Signature, Instant)>>);

impl InFlight {
    pub(crate) fn add(&self, signature: Signature, now: Instant) {
        let mut sent = lock(&self.0);
        if sent.len() == SENT_MAX {
            sent.pop_front();
        }
        sent.push_back((signature, now + WAIT));
    }

    /// When the wait for a transaction ends, if it has not yet. Sending it again does not extend the wait.
    pub(crate) fn deadline(&self, signature: &Signature, now: Instant) -> Option<Instant> {
        let (_, deadline) = *lock(&self.0).iter().find(|(sent, _)| sent == signature)?;
        (now < deadline).then_some(deadline)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::clients::landing::tests::signature;

    #[test]
    fn only_a_transaction_that_was_first_sent_a_moment_ago_is_waited_for() {
        let (in_flight, start) = (InFlight::default(), Instant::now());
        in_flight.add(signature(1), start);
        in_flight.add(signature(1), start + WAIT / 2);
        assert_eq!(in_flight.deadline(&signature(1), start + WAIT / 2), Some(start + WAIT));
        assert_eq!(in_flight.deadline(&signature(1), start + WAIT), None);
        assert_eq!(in_flight.deadline(&signature(2), start), None);
    }

    #[test]
    fn the_oldest_transaction_is_forgotten_when_too_many_are_in_flight() {
        let (in_flight, now) = (InFlight::default(), Instant::now());
        for number in 0..=SENT_MAX {
            in_flight.add(signature(number), now);
        }
        assert_eq!(
            [0, 1].map(|number| in_flight.deadline(&signature(number), now).is_some()),
            [false, true]
        );
    }
}
