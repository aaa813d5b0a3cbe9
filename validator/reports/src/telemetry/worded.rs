//! Reads the notes of a node that has its codes only in its sentences, as build `bbde850d` does during a rolling upgrade.

use crate::telemetry::{
    Cause, Duty, Hold,
    event::{Code, Event},
};
use serde::{Deserialize, Deserializer};

/// Reads `text [fork_switch]`.
pub(crate) fn event(line: &str) -> Event {
    if let Some((text, name)) = line.strip_suffix(']').and_then(|rest| rest.rsplit_once(" ["))
        && let Some(code) = Code::from_name(name)
    {
        return Event {
            code: Some(code),
            text: text.to_owned(),
        };
    }
    Event::plain(line)
}

/// Reads a list of holds, or a text with a line for each.
pub(crate) fn holds<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Vec<Hold>, D::Error> {
    #[derive(Deserialize)]
    #[serde(untagged)]
    enum Holds {
        List(Vec<Hold>),
        Lines(String),
    }

    Ok(match Holds::deserialize(deserializer)? {
        Holds::List(holds) => holds,
        Holds::Lines(lines) => lines.lines().map(hold).collect(),
    })
}

/// Reads `does not vote: text (lost tower)`.
fn hold(line: &str) -> Hold {
    let duties = [Duty::Vote, Duty::Lead, Duty::GetLeaderSlots];
    let duty = duties
        .into_iter()
        .find(|duty| line.starts_with(&format!("does not {duty}")));
    if let Some((text, name)) = line.strip_suffix(')').and_then(|rest| rest.rsplit_once(" ("))
        && let Some(Code::Hold(cause)) = Code::from_name(&name.replace(' ', "_"))
    {
        return Hold {
            cause,
            duty,
            text: text.to_owned(),
        };
    }
    Hold {
        cause: Cause::NoProgress,
        duty,
        text: line.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::{Value, json};

    fn read(what: Value) -> crate::telemetry::NoteKind {
        serde_json::from_value::<crate::telemetry::Note>(json!({"at": 1, "node": 2, "what": what}))
            .unwrap()
            .what
    }

    #[test]
    fn an_event_gives_up_a_known_code_and_is_otherwise_kept_whole() {
        assert_eq!(
            read(json!({"event": "a [dead_slot] [fork_switch]"})),
            Code::ForkSwitch.event("a [dead_slot]")
        );
        assert_eq!(
            read(json!({"event": "split into [1, 2]"})),
            crate::telemetry::NoteKind::Event(Event::plain("split into [1, 2]"))
        );
    }

    #[test]
    fn each_line_is_a_hold_with_its_cause_and_duty() {
        let why =
            "does not vote: no tower (lost tower)\nsees (some) stake offline (stake offline)\nwaits (see the log)";
        let state = json!({"clock": 4, "tip": 3, "confirmed": 2, "finalized": 1, "why": why});
        let crate::telemetry::NoteKind::State(state) = read(json!({"state": state})) else {
            panic!("it is a state")
        };
        let holds = [
            Hold::of_duty(Duty::Vote, Cause::LostTower, ": no tower"),
            Hold::new(Cause::StakeOffline, "sees (some) stake offline".to_owned()),
            Hold::new(Cause::NoProgress, "waits (see the log)".to_owned()),
        ];
        assert_eq!(state.holds, holds);
    }
}
