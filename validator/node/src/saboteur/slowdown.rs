//! Makes a node under `slow-cpu` miss its slots. Its driver slows the work itself.
//!
//! A node takes slow work for a sign that the machine is busy, so it holds its clock and asks the others to wait. This
//! fault stands for one overloaded validator, which Solana skips, so none of that may happen.

use crate::stalls::Passed;
use std::time::Duration;
use sundog_faults::NodeFaults;

#[derive(Default)]
pub(crate) struct Slowdown {
    is_on: bool,
    /// The node's running time when the fault last ended.
    ended_at: Duration,
}

impl Slowdown {
    pub(crate) fn set(&mut self, node_faults: &NodeFaults, running_time: Duration) {
        if self.is_on {
            self.ended_at = running_time;
        }
        self.is_on = node_faults.cpu_factor().is_some();
    }

    pub(crate) const fn is_on(&self) -> bool {
        self.is_on
    }

    /// The time that consensus may spend waiting for a slow block. Real stalls still hold the clock.
    pub(crate) const fn filter(&self, passed: Passed) -> Passed {
        if self.is_on {
            Passed {
                running: Duration::ZERO,
                ..passed
            }
        } else {
            passed
        }
    }

    /// Whether a job that has just finished was slowed. Its time then says nothing about the other nodes.
    pub(crate) fn has_slowed(&self, took: Duration, running_time: Duration) -> bool {
        self.is_on || running_time.saturating_sub(took) < self.ended_at
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use sundog_faults::Fault;

    #[test]
    fn a_job_counts_as_slowed_if_it_began_before_the_fault_ended() {
        let slow = NodeFaults {
            faults: vec![Fault::SlowCpu { factor: 30 }],
            ..NodeFaults::default()
        };
        let seconds = Duration::from_secs;
        let mut slowdown = Slowdown::default();
        slowdown.set(&NodeFaults::default(), seconds(2));
        assert!(!slowdown.has_slowed(seconds(3), seconds(3)));

        slowdown.set(&slow, seconds(4));
        assert!(slowdown.has_slowed(seconds(1), seconds(6)));

        slowdown.set(&NodeFaults::default(), seconds(10));
        assert_eq!(
            [1, 3].map(|took| slowdown.has_slowed(seconds(took), seconds(12))),
            [false, true]
        );
    }
}
