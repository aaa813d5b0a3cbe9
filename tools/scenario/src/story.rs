//! A scenario in plain words: its background, its actions and its lesson.

use crate::{Action, Scenario, Step};
use sundog_faults::{FaultCommand, Order, notation::listed};

/// Begins the last paragraph of `about`, if that is a lesson.
const LESSON: &str = "Lesson for apps:";

impl Scenario {
    /// The two parts of `about`: the background, and the paragraph that begins with "Lesson for apps:". Either may be
    /// empty.
    #[must_use]
    pub fn background_and_lesson(&self) -> (&str, &str) {
        let (background, lesson) = self.about.split_at(self.about.find(LESSON).unwrap_or(self.about.len()));
        (background.trim(), lesson.trim())
    }
}

impl Step {
    /// Its command, followed by what the command does unless that is obvious.
    #[must_use]
    pub fn narration(&self) -> Option<String> {
        let action = self.action.as_ref()?;
        let command = match self.verb() {
            Some(verb) => Order {
                verb: verb.clone(),
                span: self.span,
            }
            .to_string(),
            None => action.to_string(),
        };
        let meaning = match action {
            Action::Order(Order {
                verb: FaultCommand::Fault(fault),
                ..
            }) => fault.sentence(),
            Action::Order(Order {
                verb: FaultCommand::Partition(groups),
                ..
            }) => match &groups[..] {
                [group] if group.len() == 1 => format!("node-{} is cut off from the others", group[0]),
                [group] => format!("nodes {} are cut off from the others", listed(group)),
                _ => "these groups cannot reach each other".to_owned(),
            },
            Action::Order(Order {
                verb: FaultCommand::Heal,
                ..
            }) => "the injected faults end".to_owned(),
            Action::Order(Order {
                verb: FaultCommand::Add(None),
                ..
            }) => "an unstaked node joins".to_owned(),
            Action::Order(Order {
                verb: FaultCommand::Add(Some(region)),
                ..
            }) => {
                format!("an unstaked node joins in {}", region.name())
            }
            Action::Sign(how) if how.nonce => format!("the app signs transfer \"{}\" with a durable nonce", how.name),
            Action::Sign(how) => {
                format!(
                    "the app signs transfer \"{}\" with a blockhash from node-{}",
                    how.name, how.node
                )
            }
            Action::Send { name, node, .. } => format!("the app sends transfer \"{name}\" to node-{node}"),
            _ => return Some(command),
        };
        Some(format!("{command}: {meaning}"))
    }
}
