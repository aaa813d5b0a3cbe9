//! Finds the fewest faults that still fail. A run takes seconds, so likely causes are tried before a search.

use crate::trial::Trial;
use sundog_gateway::{
    Stamp, Trigger,
    fault::{Fault, Kind},
    journal::Event,
};

/// How many single faults are tried before the search.
const SUSPECTS_MAX: usize = 6;
/// How long an app may take to end after its connections have closed.
const EXIT_MICROS: u64 = 1_000_000;
/// How many runs the smallest set gets, to see how reliably it fails.
const REPEATS: u32 = 3;

/// The result of a reduction.
pub(crate) struct Reduction {
    /// The smallest set that failed.
    pub faults: Vec<Fault>,
    /// A failed run with those faults.
    pub trial: Trial,
    /// How often a run with exactly those faults failed, and how often it was tried.
    pub failures: u32,
    pub attempts: u32,
    /// Whether leaving out any one fault was seen to pass.
    pub is_minimal: bool,
}

/// Runs the app with exactly these faults. `None` when the time is up.
pub(crate) type Rerun<'a> = dyn FnMut(&[Fault]) -> anyhow::Result<Option<Trial>> + 'a;

struct Reducer<'a, 'b> {
    best: Reduction,
    /// The sets of faults under which the app passed, so that none is run twice.
    passed: Vec<Vec<Fault>>,
    rerun: &'a mut Rerun<'b>,
    is_out_of_time: bool,
}

/// Finds the smallest subset of a failed run's faults that still fails, and then measures how reliably it does.
pub(crate) fn reduce(trial: Trial, rerun: &mut Rerun<'_>) -> anyhow::Result<Reduction> {
    let faults = trial.record.faults();
    let suspects = suspects(&trial);
    let best = Reduction {
        faults,
        trial,
        failures: 0,
        attempts: 0,
        is_minimal: false,
    };
    let mut reducer = Reducer {
        best,
        passed: Vec::new(),
        rerun,
        is_out_of_time: false,
    };

    for suspect in suspects {
        reducer.try_subset(vec![suspect])?;
    }
    reducer.search()?;
    reducer.best.is_minimal = reducer.best.faults.len() <= 1 || !reducer.is_out_of_time;

    while reducer.best.attempts < REPEATS {
        let Some(trial) = (reducer.rerun)(&reducer.best.faults)? else {
            break;
        };
        reducer.best.attempts += 1;
        reducer.best.failures += u32::from(trial.failure.is_some());
    }
    Ok(reducer.best)
}

/// How likely a fault is to be the cause, most likely first.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Suspicion {
    /// The app was still waiting for that request when it ended.
    Stuck,
    /// A warning points to that request.
    Warned,
    /// Its effect outlives the request, so the app may fail much later. The earliest comes first.
    Lasting(Stamp),
    Ordinary,
    /// It only made the app wait.
    Mild,
}

impl Suspicion {
    fn of(trial: &Trial, event: &Event, fault: &Fault) -> Self {
        match fault.kind {
            Kind::Hang if trial.record.ended.micros <= event.ended.micros + EXIT_MICROS => Self::Stuck,
            _ if trial.warnings.iter().any(|warning| warning.cause == event.began) => Self::Warned,
            Kind::Skip if fault.trigger.is_first_send() => Self::Mild,
            Kind::Slow | Kind::Hang => Self::Mild,
            Kind::Skip | Kind::Silence | Kind::StreamDrop | Kind::Strangers | Kind::FrontRun | Kind::UnrootedTable => {
                Self::Lasting(event.began)
            }
            _ => Self::Ordinary,
        }
    }
}

/// The likeliest single causes, best first, and one of each kind. Among equals the latest comes first, because a test
/// usually ends at its first failure.
fn suspects(trial: &Trial) -> Vec<Fault> {
    let faults = trial.record.faults();
    let mut suspects: Vec<Fault> = Vec::new();
    let newest_first = trial.record.events.iter().rev();
    let mut faulted: Vec<_> = newest_first
        .filter_map(|event| Some((event, event.fault.as_ref()?)))
        .collect();
    faulted.sort_by_key(|(event, fault)| {
        let latest_first = std::cmp::Reverse(fault.trigger.transaction);
        // A send comes before the polls that follow it, so that they do not crowd out what happened to the transaction.
        let is_send = fault.trigger.is_first_send() || event.bundle_index.is_some();
        (Suspicion::of(trial, event, fault), latest_first, !is_send)
    });

    for (_, fault) in faulted {
        if suspects.len() < SUSPECTS_MAX && suspects.iter().all(|suspect| suspect.kind != fault.kind) {
            suspects.push(without_retries(fault, &faults));
        }
    }
    suspects
}

/// Moves a fault from a retry back to the request that was refused. Without the earlier refusals there would be no
/// retry, so the fault could not happen alone.
fn without_retries(fault: &Fault, all: &[Fault]) -> Fault {
    let mut moved = fault.clone();
    for earlier in all.iter().rev() {
        let retry = Trigger {
            nth: earlier.trigger.nth.saturating_add(1),
            ..earlier.trigger.clone()
        };
        if earlier.kind.is_refusal() && earlier.member.is_none() && retry == moved.trigger {
            moved.trigger.nth -= 1;
        }
    }
    moved
}

impl Reducer<'_, '_> {
    /// Runs a proper subset of the best set. If the app fails, makes that the best set and returns true.
    fn try_subset(&mut self, faults: Vec<Fault>) -> anyhow::Result<bool> {
        let is_smaller = !faults.is_empty() && faults.len() < self.best.faults.len();
        if !is_smaller || self.is_out_of_time || self.passed.contains(&faults) {
            return Ok(false);
        }

        let Some(trial) = (self.rerun)(&faults)? else {
            self.is_out_of_time = true;
            return Ok(false);
        };
        if trial.failure.is_none() {
            self.passed.push(faults);
            return Ok(false);
        }

        // A fault whose request never came is not part of the cause.
        let happened = trial.record.faults();
        // This run counts as an attempt at the new set only if it was asked for exactly that set.
        let attempts = u32::from(happened.len() == faults.len());
        self.best = Reduction {
            faults: happened,
            trial,
            failures: attempts,
            attempts,
            is_minimal: false,
        };
        Ok(true)
    }

    /// Delta debugging: removes ever smaller chunks, the earliest first.
    fn search(&mut self) -> anyhow::Result<()> {
        let mut chunk = self.best.faults.len().div_ceil(2);
        while chunk > 0 && !self.is_out_of_time {
            let mut start = 0;
            while start < self.best.faults.len() {
                let mut rest = self.best.faults.clone();
                rest.drain(start..rest.len().min(start + chunk));
                if !self.try_subset(rest)? {
                    start += chunk;
                }
            }
            if chunk == 1 {
                break;
            }
            chunk = chunk.min(self.best.faults.len()).div_ceil(2);
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use sundog_gateway::journal::Record;

    fn drops(numbers: impl IntoIterator<Item = u32>) -> Vec<Fault> {
        numbers
            .into_iter()
            .map(|number| format!("drop@sendTransaction:{number}").parse().expect("a fault"))
            .collect()
    }

    fn trial(faults: &[Fault], fails: bool) -> Trial {
        let mut record = Record::default();
        for fault in faults {
            let event = Event {
                fault: Some(fault.clone()),
                ..Event::default()
            };
            record.events.push(event);
        }
        Trial {
            failure: if fails { Some(String::new()) } else { None },
            record,
            ..Trial::default()
        }
    }

    /// Reduces 32 faults of an app that fails when it meets all of `cause`. Also returns the number of runs.
    fn reduced(cause: &[Fault], runs_max: usize) -> (Reduction, usize) {
        let mut runs = 0;
        let mut rerun = |faults: &[Fault]| {
            runs += 1;
            if runs > runs_max {
                return Ok(None);
            }
            let fails = cause.iter().all(|fault| faults.contains(fault));
            Ok(Some(trial(faults, fails)))
        };
        (reduce(trial(&drops(1..=32), true), &mut rerun).expect("no error"), runs)
    }

    #[test]
    fn any_one_or_two_causes_are_isolated() {
        for (first, second) in (1..=32).flat_map(|first| (first..=32).map(move |second| (first, second))) {
            let cause = drops(std::collections::BTreeSet::from([first, second]));
            let (reduction, runs) = reduced(&cause, 99);
            assert_eq!(
                (&reduction.faults, reduction.failures, reduction.attempts),
                (&cause, 3, 3)
            );
            assert!(
                reduction.is_minimal && runs <= 14 * cause.len(),
                "{runs} runs for {cause:?}"
            );
        }
    }

    #[test]
    fn the_last_fault_is_tried_first() {
        assert_eq!(reduced(&drops([32]), 99).1, 3);
    }

    #[test]
    fn a_fault_on_a_retry_is_tried_on_the_first_attempt() {
        let faults = [
            "rate-limit@getSlot:1.2",
            "bad-gateway@getSlot:1.3",
            "stale-9@getSlot:1.4",
        ];
        let faults: Vec<Fault> = faults.iter().map(|fault| fault.parse().expect("a fault")).collect();
        assert_eq!(suspects(&trial(&faults, true))[0].to_string(), "stale-9@getSlot:1.2");
    }

    #[test]
    fn a_lasting_fault_is_tried_before_later_ones_and_a_hang_only_if_the_app_ended_in_it() {
        let faults = [
            "hang@getSlot:0.1",
            "silence@slotSubscribe:0.1",
            "drop@sendTransaction:1",
        ];
        let mut trial = trial(&faults.map(|fault| fault.parse().expect("a fault")), true);
        let kinds = |trial: &Trial| suspects(trial).iter().map(|fault| fault.kind).collect::<Vec<_>>();
        assert_eq!(kinds(&trial), [Kind::Hang, Kind::Silence, Kind::Drop]);
        trial.record.ended.micros = 2 * EXIT_MICROS;
        assert_eq!(kinds(&trial), [Kind::Silence, Kind::Drop, Kind::Hang]);
    }

    #[test]
    fn a_reduction_that_runs_out_of_time_is_unconfirmed() {
        let (reduction, _) = reduced(&drops([5, 20]), 2);
        assert!(!reduction.is_minimal && reduction.attempts == 0 && reduction.faults.len() == 32);
    }

    #[test]
    fn a_failure_that_never_repeats_keeps_its_faults_and_counts_no_reproduction() {
        let reduction =
            reduce(trial(&drops(1..=3), true), &mut |faults| Ok(Some(trial(faults, false)))).expect("no error");
        assert_eq!(
            (reduction.faults.len(), reduction.failures, reduction.attempts),
            (3, 0, 3)
        );
    }
}
