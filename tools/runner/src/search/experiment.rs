//! One or two faults for one test, and what kind of run they need.
//!
//! The *product* is the code under test. A *lag* is how many slots the node that serves a `stale` read is behind.
//! *Shortcuts* save time in a run, such as a chain that confirms at once, or skipping the time that a test only waits.

use crate::report::coverage::Site;
use sundog_gateway::{
    fault::{Fault, Kind},
    journal::{Event, Record},
};

/// The longest lag that is used to reach back before a write, in slots. A node that is 128 behind is unhealthy.
pub(super) const LAG_MAX: u32 = 120;
/// The most further tests that are remembered for an experiment.
const ALTERNATIVES_MAX: usize = 7;
/// How many runs with shortcuts an experiment gets.
const QUICK_ATTEMPTS: u8 = 2;

/// How promising an experiment is. Those that most often show a costly bug come first.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Priority {
    /// A call does not see what it has just written.
    OwnWrite,
    /// The product cannot tell whether its send took effect.
    UnknownOutcome,
    /// The product's WebSocket stays open, but delivers nothing.
    LostNotification,
    /// A transaction is lost, and a stale read suggests that it landed.
    FalseEvidence,
    /// A transaction or a bundle is accepted, but does not land.
    LostTransaction,
    /// A request fails while the product waits for a transaction that it sent.
    Confirmation,
    /// A transaction passes preflight, and then fails on the chain.
    FailedTransaction,
    /// A call does not see what an earlier call has written.
    ReadAfterWrite,
    /// One of the above, at a site that was already tried through another function of the product.
    OtherCaller,
    /// The cluster misbehaves, as with a fork, congestion or a skipped slot.
    ChainCondition,
    /// A request fails or is served by a lagging node, at no critical moment.
    Transport,
    /// Similar to a fault with a higher priority.
    #[default]
    Variant,
    /// The fault takes over half a minute.
    Lengthy,
}

/// The faults to inject into one test, in order to check one call site of the product.
#[derive(Clone, Debug, Default)]
pub(crate) struct Experiment {
    pub priority: Priority,
    /// Where the last fault is to hit.
    pub site: Site,
    /// The lines where the test enters the product: first in the call that reaches `site`, and then in the call that
    /// awaits the transaction, if that is another one.
    pub entries: Vec<String>,
    pub test: String,
    /// An earlier test whose write a stale read is to miss.
    pub earlier_writer: Option<String>,
    pub faults: Vec<Fault>,
    /// Other tests that can take the place of `test`.
    pub alternatives: Vec<Alternative>,
    /// The code that the site's request goes through: a stock client's function, a transport, or else its own line.
    pub library: String,
    /// Whether the call is waiting for a transaction when it reaches `site`.
    pub follows_send: bool,
    /// How many of its runs gave no result.
    pub inconclusive_runs: u8,
}

/// Another test that reaches an experiment's site through the same function.
#[derive(Clone, Debug)]
pub(crate) struct Alternative {
    pub test: String,
    /// The same kinds of faults, aimed at this test's requests.
    faults: Vec<Fault>,
}

impl Experiment {
    pub(crate) fn add_alternative(&mut self, other: Self) {
        let is_known = other.test == self.test || self.alternatives.iter().any(|known| known.test == other.test);
        let needs_earlier_test = self.earlier_writer.is_some() || other.earlier_writer.is_some();
        if !is_known && !needs_earlier_test && self.alternatives.len() < ALTERNATIVES_MAX {
            self.alternatives.push(Alternative {
                test: other.test,
                faults: other.faults,
            });
        }
    }

    /// Rotates through the alternative tests until the experiment fits. Returns false if it fits in none.
    pub(crate) fn fit(&mut self, fits: impl Fn(&Self) -> bool) -> bool {
        for _ in 0..=self.alternatives.len() {
            if fits(self) {
                return true;
            }
            self.alternatives.push(Alternative {
                test: std::mem::take(&mut self.test),
                faults: std::mem::take(&mut self.faults),
            });
            let next = self.alternatives.remove(0);
            self.test = next.test;
            self.faults = next.faults;
        }
        false
    }

    /// This experiment with the longest lag, if its run was so slow that the lagging node already had the write.
    pub(crate) fn with_longer_lag(&self, record: &Record) -> Option<Self> {
        let read = record.events.iter().rfind(|event| event.fault.is_some())?;
        if !self.has_failed_to_hide(read) {
            return None;
        }

        let mut longer = Self {
            alternatives: Vec::new(),
            ..self.clone()
        };
        let stale = longer.faults.last_mut()?;
        if stale.length >= LAG_MAX {
            return None;
        }
        stale.length = LAG_MAX;
        Some(longer)
    }

    /// Whether the app really experienced every fault. Only then does a run without a finding count as coverage.
    pub(crate) fn were_faults_observed(&self, record: &Record) -> bool {
        let met = record
            .events
            .iter()
            .filter(|event| record.was_fault_observed(event) && !self.has_failed_to_hide(event));
        met.count() >= self.faults.len()
    }

    /// Whether a lag was meant to hide the product's write from this read, and did not.
    const fn has_failed_to_hide(&self, read: &Event) -> bool {
        read.lag_hid_nothing
            && matches!(
                self.priority,
                Priority::OwnWrite | Priority::FalseEvidence | Priority::ReadAfterWrite
            )
    }

    /// Whether it is one of those that most often show a costly bug: a fault on a send, on the wait for its result, or
    /// on a read of what it wrote.
    pub(crate) fn is_essential(&self) -> bool {
        self.priority < Priority::OtherCaller
    }

    pub(crate) fn has_any(&self, kinds: &[Kind]) -> bool {
        self.faults.iter().any(|fault| kinds.contains(&fault.kind))
    }

    /// Whether it has used up its quick attempts. The last attempt has no shortcuts, in case they are why its request
    /// never came.
    pub(crate) const fn needs_real_time(&self) -> bool {
        self.inconclusive_runs >= QUICK_ATTEMPTS
    }

    /// Whether it needs several leaders, full blocks or real finality.
    pub(crate) fn needs_usual_cluster(&self) -> bool {
        self.has_any(&[Kind::Fork, Kind::Skip, Kind::Congestion, Kind::UnrootedTable])
    }

    /// Whether its run gets mainnet's slot time, so that its faults last as many seconds as they would there.
    pub(crate) fn needs_mainnet_pace(&self) -> bool {
        self.faults.iter().all(|fault| fault.kind.is_lateness())
    }

    /// Whether it cannot share a run with other experiments. That holds for its last attempt, for a lag that must reach
    /// an earlier test's write, which other tests would push too far back, and for a gRPC stream, which belongs to no
    /// test.
    pub(crate) fn needs_own_run(&self) -> bool {
        self.needs_real_time() || self.earlier_writer.is_some() || self.has_any(&[Kind::StreamDrop])
    }

    /// Whether its run is slow, because it needs real time or real slots, or waits out a `hang`. A `disconnect` counts
    /// too, since a client whose WebSocket has closed often spins, and then no time can be skipped.
    pub(crate) fn is_costly(&self) -> bool {
        self.needs_real_time() || self.needs_usual_cluster() || self.has_any(&[Kind::Hang, Kind::Disconnect])
    }

    /// The names of its faults, such as `drop+stale`. The suffix `/member` marks a fault on one call of a JSON-RPC
    /// batch.
    pub(crate) fn label(&self) -> String {
        let name = |fault: &Fault| {
            let suffix = if fault.member.is_some() { "/member" } else { "" };
            format!("{}{suffix}", fault.kind.name())
        };
        self.faults.iter().map(name).collect::<Vec<_>>().join("+")
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::samples::{read, record};
    use sundog_gateway::Commitment::Confirmed;

    #[test]
    fn a_lag_that_aims_at_a_write_counts_only_if_it_hid_something() {
        let mut record = record(&[read(1, Confirmed)], &[]);
        let fault: Fault = "stale-24@getBalance:1.1".parse().expect("a fault");
        let of = |priority| Experiment {
            priority,
            faults: vec![fault.clone()],
            ..Experiment::default()
        };
        let met =
            |record: &Record| [Priority::OwnWrite, Priority::Transport].map(|aim| of(aim).were_faults_observed(record));
        assert_eq!(met(&record), [false, false]);

        record.events[0].fault = Some(fault.clone());
        assert_eq!(met(&record), [true, true]);
        record.events[0].lag_hid_nothing = true;
        assert_eq!(met(&record), [false, true]);
    }
}
