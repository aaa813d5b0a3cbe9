//! Events that say when a localnet's machine is overloaded, which the diagnosis reads back.

use crate::telemetry::{
    Cause, NoteKind,
    event::{Code, Event},
};

/// An overload begins at this many runnable threads for each CPU, and ends below the second figure. The gap keeps a load
/// near the limit from flooding the event list.
const BEGINS_AT: f64 = 3.0;
const ENDS_BELOW: f64 = 2.0;
/// An overload is reported again after this long, because journals forget old events.
const REPEAT_MS: u64 = 120_000;

/// A diagnosis leaves this out, because it names the cause itself.
const OVERLOADED: &str = "the machine is overloaded: ";

/// Turns readings of the load average into events.
#[derive(Debug, Default)]
pub struct OverloadWatch {
    reported_at: Option<u64>,
}

impl OverloadWatch {
    /// Takes the load average at a time in milliseconds, and returns the event to note, if any.
    pub fn update(&mut self, at: u64, load: f64, cpus: usize) -> Option<NoteKind> {
        let per_cpu = load / cpus.max(1) as f64;
        let is_due = match self.reported_at {
            None => per_cpu >= BEGINS_AT,
            Some(_) if per_cpu < ENDS_BELOW => {
                self.reported_at = None;
                return Some(Code::OverloadEnded.event("the machine is no longer overloaded"));
            }
            Some(before) => at.saturating_sub(before) >= REPEAT_MS,
        };
        if !is_due {
            return None;
        }
        self.reported_at = Some(at);
        let noun = if cpus == 1 { "CPU" } else { "CPUs" };
        let text =
            format!("{OVERLOADED}the load average is {load:.0} on {cpus} {noun}, so nodes can miss slots and votes");
        Some(Code::Hold(Cause::OverloadedMachine).event(text))
    }
}

/// Updates the description of the current overload, if this event is about one.
pub(crate) fn follow(overload: &mut Option<String>, Event { code, text }: &Event) {
    match code {
        Some(Code::Hold(Cause::OverloadedMachine)) => *overload = Some(text.trim_start_matches(OVERLOADED).to_owned()),
        Some(Code::OverloadEnded) => *overload = None,
        _ => {}
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_overload_is_followed_by_its_code_whatever_its_wording() {
        let mut overload = None;
        follow(
            &mut overload,
            &Event {
                code: Some(Code::Hold(Cause::OverloadedMachine)),
                text: "it is busy".into(),
            },
        );
        assert_eq!(overload.as_deref(), Some("it is busy"));
        follow(
            &mut overload,
            &Event {
                code: Some(Code::OverloadEnded),
                text: "it is calm".into(),
            },
        );
        assert_eq!(overload, None);
    }

    #[test]
    fn an_overload_is_reported_when_it_begins_now_and_then_and_when_it_ends() {
        let mut watch = OverloadWatch::default();
        let mut overload = None;
        let readings = [
            (0, 5.0),
            (1, 6.0),
            (2, 5.0),
            (3, 70.0),
            (121, 70.0),
            (122, 3.0),
            (123, 5.0),
        ];
        let seen = readings.map(|(seconds, load)| {
            let event = watch.update(seconds * 1_000, load, 2);
            if let Some(NoteKind::Event(event)) = &event {
                follow(&mut overload, event);
            }
            (event.is_some(), overload.is_some())
        });
        assert_eq!(
            seen.map(|(has_event, _)| has_event),
            [false, true, false, false, true, true, false]
        );
        assert_eq!(
            seen.map(|(_, is_overloaded)| is_overloaded),
            [false, true, true, true, true, false, false]
        );
    }
}
