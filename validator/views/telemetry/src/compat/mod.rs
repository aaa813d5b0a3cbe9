//! The released [`State`] and [`NoteKind`] have only a string for holds and events, and cannot gain a field. Codes travel
//! at the end of those strings, and only this module knows how: `text (lost tower)` for a hold, and
//! `text [fork_switch]` for an event. A hold's duty travels at the start: `does not vote`.

pub(crate) mod names;
pub(crate) mod untyped;

use crate::{
    Cause, Duty, Failure, FailureRecord, Failures, Hold, NoteKind, State,
    event::{Code, Event},
};
use std::fmt;

/// Comes before the name of a hold's [`Duty`].
const NEGATION: &str = "does not ";

pub(crate) const OVERLOADED: &str = "the machine is overloaded: ";
pub(crate) const RELIEVED: &str = "the machine is no longer overloaded";

/// A released localnet reports its machine's load in these words, without a code.
pub(crate) fn overload_code(text: &str) -> Option<Code> {
    if text == RELIEVED {
        return Some(Code::OverloadEnded);
    }
    text.starts_with(OVERLOADED).then_some(Code::Hold(Cause::OverloadedMachine))
}

impl Code {
    /// An event of this kind.
    #[must_use]
    pub fn event(self, text: impl fmt::Display) -> NoteKind {
        NoteKind::Event(format!("{text} [{self}]"))
    }
}

/// Decodes the string in [`NoteKind::Event`].
impl From<&str> for Event {
    fn from(line: &str) -> Self {
        if let Some((text, name)) = line.strip_suffix(']').and_then(|rest| rest.rsplit_once(" ["))
            && let Some(code) = Code::from_name(name)
        {
            return Self { code: Some(code), text: text.to_owned() };
        }
        Self { code: None, text: line.to_owned() }
    }
}

impl Hold {
    /// The value of [`State::why`] for these holds.
    #[must_use]
    pub fn lines(holds: &[Self]) -> Option<String> {
        holds.iter().map(Self::to_string).reduce(|lines, line| format!("{lines}\n{line}"))
    }

    /// A hold that keeps the node from a duty. `rest` follows the duty's name, as in " for 12: it is locked out".
    #[must_use]
    pub fn of_duty(duty: Duty, cause: Cause, rest: &str) -> Self {
        Self { cause, text: format!("{NEGATION}{duty}{rest}") }
    }

    /// What it keeps the node from doing. `None` for a problem of the cluster.
    #[must_use]
    pub fn duty(&self) -> Option<Duty> {
        let rest = self.text.strip_prefix(NEGATION)?;
        Duty::ALL.into_iter().find(|duty| rest.starts_with(duty.name()))
    }

    fn decode(line: &str) -> Self {
        if let Some((text, name)) = line.strip_suffix(')').and_then(|rest| rest.rsplit_once(" ("))
            && let Some(Code::Hold(cause)) = Code::from_name(&name.replace(' ', "_"))
        {
            return Self { cause, text: text.to_owned() };
        }
        Self { cause: Cause::NoProgress, text: line.to_owned() }
    }
}

impl fmt::Display for Hold {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} ({})", self.text, self.cause)
    }
}

impl Failure {
    /// Whether a reason only says that a transaction's blockhash is too old. It goes by the wording, so prefer
    /// [`Failures::is_expiry`].
    #[must_use]
    pub fn is_expiry(why: &str) -> bool {
        sundog_queries::failures::is_worded_as_expiry(why)
    }
}

impl Failures {
    /// Like [`Self::record`], but tells an expiry by its wording.
    pub fn push(&mut self, failure: Failure) {
        let is_expiry = Failure::is_expiry(&failure.why);
        self.record(FailureRecord::new(failure, is_expiry));
    }
}

impl State {
    /// Whether a hold keeps the node from voting, as opposed to leading.
    #[must_use]
    pub fn is_abstaining(&self) -> bool {
        self.holds().any(|hold| hold.duty() == Some(Duty::Vote))
    }

    /// Why the node does not vote or lead. Older nodes name no cause.
    pub fn holds(&self) -> impl Iterator<Item = Hold> {
        self.why.iter().flat_map(|why| why.lines()).map(Hold::decode)
    }

    /// The codes of the node's holds and of its health.
    #[doc(hidden)]
    pub fn codes(&self) -> impl Iterator<Item = Code> {
        self.holds().map(|hold| Code::Hold(hold.cause)).chain(self.trouble.as_deref().and_then(Code::from_name))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn codes_keep_their_names() {
        for (code, name) in [(Code::ForkSwitch, "fork_switch"), (Code::Hold(Cause::LostTower), "lost_tower")] {
            assert_eq!((code.to_string().as_str(), Code::from_name(name)), (name, Some(code)));
        }
        assert_eq!(["hold", "fork switch", ""].map(Code::from_name), [None; 3]);
    }

    proptest! {
        #[test]
        fn an_event_keeps_its_code_whatever_its_text(text in "\\PC{0,20}( \\[dead_slot\\])?") {
            let NoteKind::Event(line) = Code::ForkSwitch.event(&text) else { unreachable!("it is an event") };
            prop_assert_eq!(Event::from(line.as_str()), Event { code: Some(Code::ForkSwitch), text });
        }

        #[test]
        fn an_event_without_a_known_code_is_kept_whole(text in "[a-z ]{0,20}( \\[1, 2\\])?") {
            prop_assert_eq!(Event::from(text.as_str()), Event { code: None, text });
        }

        #[test]
        fn holds_survive_a_round_trip(text in "[a-z ()]{0,20}") {
            let holds = [Cause::Lockout, Cause::BankHashMismatch].map(|cause| Hold { cause, text: text.clone() });
            let state = State { why: Hold::lines(&holds), ..State::default() };
            prop_assert_eq!(state.holds().collect::<Vec<_>>(), holds);
        }

        #[test]
        fn a_hold_keeps_its_duty_whatever_its_text(text in "(does not vote)?[a-z ()]{0,20}") {
            for duty in Duty::ALL {
                let hold = Hold::of_duty(duty, Cause::Starting, &format!(": {text}"));
                let state = State { why: Hold::lines(&[hold]), ..State::default() };
                prop_assert_eq!(Vec::from_iter(state.holds().map(|hold| hold.duty())), [Some(duty)]);
                prop_assert_eq!(state.is_abstaining(), duty == Duty::Vote);
            }
        }

        #[test]
        fn a_line_without_a_known_cause_is_kept_whole(text in "\\PC{1,30}( \\(see the log\\))?") {
            let state = State { why: Some(text.clone()), ..State::default() };
            prop_assert_eq!(state.holds().collect::<Vec<_>>(), [Hold { cause: Cause::NoProgress, text }]);
        }
    }
}
