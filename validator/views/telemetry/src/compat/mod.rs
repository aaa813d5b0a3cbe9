//! The released [`State`] and [`What`] have only a string for holds and events, and cannot gain a field. Codes travel
//! at the end of those strings, and only this module knows how: `text (lost tower)` for a hold, and
//! `text [fork_switch]` for an event.

pub(crate) mod names;
pub(crate) mod untyped;

use crate::{
    Cause, Failure, Hold, State, What,
    event::{Code, Event},
};
use std::fmt;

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
    pub fn event(self, text: impl fmt::Display) -> What {
        What::Event(format!("{text} [{self}]"))
    }
}

/// Decodes the string in [`What::Event`].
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
    /// Whether a reason only says that a transaction's blockhash is too old. Any transaction that is retried for long
    /// enough ends that way, so an earlier reason says more.
    #[must_use]
    pub fn is_expiry(why: &str) -> bool {
        ["Blockhash not found", "its blockhash expired"].iter().any(|words| why.starts_with(words))
    }
}

impl State {
    /// Whether a hold keeps the node from voting, as opposed to leading. The released [`Hold`] has no field for that.
    #[must_use]
    pub fn is_abstaining(&self) -> bool {
        self.holds().any(|hold| hold.text.starts_with("does not vote"))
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
            let What::Event(line) = Code::ForkSwitch.event(&text) else { unreachable!("it is an event") };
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
        fn a_line_without_a_known_cause_is_kept_whole(text in "\\PC{1,30}( \\(see the log\\))?") {
            let state = State { why: Some(text.clone()), ..State::default() };
            prop_assert_eq!(state.holds().collect::<Vec<_>>(), [Hold { cause: Cause::NoProgress, text }]);
        }
    }
}
