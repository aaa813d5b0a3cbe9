//! Notices when a localnet's own nodes need more CPU time than its machine has, so that its slots stretch.
//!
//! A node knows only that it had to wait, and reports that once half of its time is lost. The supervisor also knows what
//! all nodes use together, so it can tell a cluster that is too large from a moment's load, and do so much sooner.

use std::{
    collections::{BTreeMap, VecDeque},
    fmt,
};
use sundog_reports::telemetry::{Cause, Hold, Note, NoteKind, State};

/// The slot time is measured over at least this long.
const WINDOW_MS: u64 = 8_000;
/// The window also has at least this many samples, so that one slow block is not taken for the pace.
const SAMPLES_MIN: usize = 8;
/// The first samples of a window that has more are dropped. The pace of its slots then stays unknown.
const SAMPLES_MAX: usize = 1_024;
/// Slots are slow if they take this many times as long as they should.
const SLOW_RATIO: f64 = 1.12;
/// The nodes are the cause if they use this much of all CPUs.
const BUSY_PERCENT: f64 = 60.0;
/// A slot's work comes in a burst, and costs more on a machine that is not saturated, so it needs this much room.
const HEADROOM: f64 = 1.5;
const SUGGESTION_STEP_MS: u64 = 50;
/// The longest slot that `--slot-ms` accepts.
const SUGGESTION_MAX_MS: u64 = 10_000;

/// A localnet that is too much for its machine.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) struct Saturation {
    measured_ms: u64,
    slot_ms: u64,
    nodes: usize,
    cpus: usize,
    cpu_percent: f64,
    /// Whether the blocks hold little but votes, so that longer slots would mean less work.
    is_idle: bool,
}

impl Saturation {
    pub(crate) const fn is_idle(&self) -> bool {
        self.is_idle
    }

    /// Adds this to a node's report, ahead of the node's own reason for slow slots.
    pub(crate) fn amend(&self, state: &mut State) {
        state
            .holds
            .insert(0, Hold::new(Cause::SlowSlots, format!("finds that {self}")));
    }
}

impl fmt::Display for Saturation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self {
            measured_ms,
            slot_ms,
            nodes,
            cpus,
            cpu_percent,
            is_idle,
        } = self;
        let cpus = if *cpus == 1 {
            "only CPU".to_owned()
        } else {
            format!("{cpus} CPUs")
        };
        let nodes = if *nodes == 1 {
            "the node uses".to_owned()
        } else {
            format!("the {nodes} nodes use")
        };
        write!(
            f,
            "slots take {measured_ms} ms instead of {slot_ms}, because {nodes} {cpu_percent:.0} % "
        )?;
        write!(f, "of this machine's {cpus}")?;
        if !*is_idle {
            return Ok(());
        }

        f.write_str("; to keep pace, start over with --reset and ")?;
        let suggested_ms = ((*measured_ms as f64 * HEADROOM) as u64).next_multiple_of(SUGGESTION_STEP_MS);
        if suggested_ms <= SUGGESTION_MAX_MS {
            write!(f, "--slot-ms {suggested_ms}, or with ")?;
        }
        f.write_str("fewer validators")
    }
}

struct Sample {
    at: u64,
    clock: u64,
    /// The users' transactions until then.
    transactions: u64,
}

/// Follows the slot clock of one node, and the CPU use of all.
pub(crate) struct SaturationWatch {
    slot_ms: u64,
    cpus: usize,
    /// The percentage of one CPU, for each node that runs.
    usage: BTreeMap<usize, f32>,
    /// Oldest first.
    samples: VecDeque<Sample>,
    transactions: u64,
}

impl SaturationWatch {
    pub(crate) const fn new(slot_ms: u64, cpus: usize) -> Self {
        Self {
            slot_ms,
            cpus,
            usage: BTreeMap::new(),
            samples: VecDeque::new(),
            transactions: 0,
        }
    }

    /// Takes a note of any node. `is_timed`: this is the one whose clock is followed.
    pub(crate) fn note(&mut self, node: usize, is_timed: bool, note: &Note) {
        match &note.what {
            NoteKind::Usage(usage) => drop(self.usage.insert(node, usage.cpu_percent)),
            NoteKind::Block { transactions, .. } if is_timed => self.transactions += transactions,
            NoteKind::State(state) if is_timed => self.note_state(note.at, state),
            _ => {}
        }
    }

    /// Forgets the nodes that no longer run, and the pace that the cluster had with them.
    pub(crate) fn retain(&mut self, runs: impl Fn(usize) -> bool) {
        self.usage.retain(|node, _| runs(*node));
        self.samples.clear();
    }

    fn note_state(&mut self, at: u64, state: &State) {
        // A node that starts or catches up is busy for another reason, and a restore sets the clock back.
        let last = self.samples.back();
        if state.trouble.is_some() || last.is_some_and(|last| state.clock < last.clock || at < last.at) {
            return self.samples.clear();
        }
        if last.is_some_and(|last| state.clock == last.clock) {
            return;
        }

        self.samples.push_back(Sample {
            at,
            clock: state.clock,
            transactions: self.transactions,
        });
        while self.samples.len() > SAMPLES_MAX
            || (self.samples.len() > SAMPLES_MIN && at - self.samples[1].at >= WINDOW_MS)
        {
            self.samples.pop_front();
        }
    }

    /// The time of a slot in the window, leaving out the longest step between two samples.
    fn measured_ms(&self) -> Option<u64> {
        let (first, last) = (self.samples.front()?, self.samples.back()?);
        if self.samples.len() < SAMPLES_MIN || last.at - first.at < WINDOW_MS {
            return None;
        }

        let steps = self.samples.iter().zip(self.samples.iter().skip(1));
        let (longest_ms, its_slots) = steps.map(|(from, to)| (to.at - from.at, to.clock - from.clock)).max()?;
        Some((last.at - first.at - longest_ms) / (last.clock - first.clock - its_slots))
    }

    pub(crate) fn saturation(&self) -> Option<Saturation> {
        let measured_ms = self.measured_ms()?;
        let (first, last) = (self.samples.front()?, self.samples.back()?);

        let (nodes, cpus, slot_ms) = (self.usage.len(), self.cpus, self.slot_ms);
        let cpu_percent = (f64::from(self.usage.values().sum::<f32>()) / cpus as f64).min(100.0);
        let is_saturated = measured_ms as f64 >= slot_ms as f64 * SLOW_RATIO && cpu_percent >= BUSY_PERCENT;
        let is_idle = last.transactions - first.transactions < last.clock - first.clock;
        is_saturated.then_some(Saturation {
            measured_ms,
            slot_ms,
            nodes,
            cpus,
            cpu_percent,
            is_idle,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use sundog_reports::{queries::NodeId, telemetry::BlockKey};
    use sundog_types::usage::Usage;

    /// Ten nodes on two CPUs, which should have 400 ms slots.
    fn watched(slot_ms: u64, slots: u64, cpu_percent: f32, transactions: u64) -> SaturationWatch {
        let mut watch = SaturationWatch::new(400, 2);
        for (clock, node) in (0..=slots).flat_map(|clock| (0..10).map(move |node| (clock, node))) {
            let block = NoteKind::Block {
                key: BlockKey(clock, 0),
                parent: BlockKey::default(),
                transactions,
                last: None,
            };
            let usage = NoteKind::Usage(Usage {
                cpu_percent,
                memory_bytes: 0,
                disk_bytes: 0,
            });
            for what in [
                usage,
                block,
                NoteKind::State(State {
                    clock,
                    ..State::default()
                }),
            ] {
                watch.note(
                    node,
                    node == 0,
                    &Note {
                        at: clock * slot_ms,
                        node: NodeId::ALL,
                        what,
                    },
                );
            }
        }
        watch
    }

    #[test]
    fn a_cluster_that_makes_39_of_50_slots_on_a_full_machine_gets_a_slot_time_to_try() {
        let saturation = watched(513, 39, 19.0, 0).saturation().expect("it is saturated");
        let cause = "slots take 513 ms instead of 400, because the 10 nodes use 95 % of this machine's 2 CPUs";
        let remedy = "to keep pace, start over with --reset and --slot-ms 800, or with fewer validators";
        assert_eq!(saturation.to_string(), format!("{cause}; {remedy}"));
        assert_eq!(
            watched(513, 39, 19.0, 2)
                .saturation()
                .map(|busy| busy.to_string())
                .as_deref(),
            Some(cause)
        );
        let hopeless = watched(9_000, 10, 19.0, 0)
            .saturation()
            .expect("it is saturated")
            .to_string();
        assert!(
            hopeless.ends_with("start over with --reset and fewer validators"),
            "{hopeless}"
        );

        let mut state = State::default();
        saturation.amend(&mut state);
        assert_eq!(
            Vec::from_iter(state.holds.iter().map(|hold| hold.cause)),
            [Cause::SlowSlots]
        );
    }

    #[test]
    fn slots_must_be_slow_for_a_while_and_the_nodes_must_be_the_cause() {
        assert_eq!(watched(420, 50, 19.0, 0).saturation(), None, "it keeps pace");
        assert_eq!(
            watched(800, 50, 5.0, 0).saturation(),
            None,
            "other programs use the machine"
        );
        assert_eq!(watched(800, 9, 19.0, 0).saturation(), None, "it is too early to tell");

        let mut watch = watched(400, 50, 19.0, 0);
        watch.note_state(
            29_000,
            &State {
                clock: 51,
                ..State::default()
            },
        );
        assert_eq!(watch.saturation(), None, "one block was slow");

        let mut watch = watched(800, 50, 19.0, 0);
        watch.note_state(
            41_000,
            &State {
                clock: 3,
                ..State::default()
            },
        );
        assert_eq!(watch.saturation(), None, "a restore starts a new window");
    }

    #[test]
    fn the_window_is_bounded() {
        assert_eq!(watched(1, 2 * SAMPLES_MAX as u64, 19.0, 0).samples.len(), SAMPLES_MAX);
    }
}
