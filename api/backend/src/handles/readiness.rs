//! Whether a running node is ready for clients, as `/ready`, the metrics and systemd are told.

use crate::handles::lanes::Lanes;
use std::time::Duration;
use sundog_node::View;
use sundog_types::health::Readiness;

/// A node asks for input at least once a second. After this long, its view says nothing about the present.
const STALLED_AFTER: Duration = Duration::from_secs(15);

/// The node's own verdict, unless its thread is blocked, as it is behind a disk that hangs.
#[must_use]
pub fn of(view: &View, lanes: &Lanes) -> Readiness {
    unless_stalled(view.readiness, lanes.unread_for())
}

fn unless_stalled(readiness: Readiness, unread: Duration) -> Readiness {
    if unread < STALLED_AFTER {
        readiness
    } else {
        Readiness::Stalled {
            seconds: unread.as_secs(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_verdict_of_a_node_that_takes_no_input_expires() {
        let after = |seconds| unless_stalled(Readiness::Following, Duration::from_secs(seconds));
        assert_eq!(
            [after(14), after(15)],
            [Readiness::Following, Readiness::Stalled { seconds: 15 }]
        );
    }
}
