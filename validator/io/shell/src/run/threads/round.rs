//! One round of a node's thread, the same when it runs and when it is replayed.

use sundog_faults::NodeFaults;
use sundog_node::{Effect, Input, Node, Saboteur};
use sundog_types::Now;

/// What goes into a node at one moment.
#[derive(Default)]
pub struct Round {
    pub now: Now,
    /// What it does wrong from now on, if that has changed.
    pub conduct: Option<NodeFaults>,
    pub inputs: Vec<Input>,
}

/// A node, and what makes it misbehave if it is to.
pub struct Driven {
    pub node: Node,
    pub saboteur: Saboteur,
}

impl Driven {
    /// A node that does nothing wrong.
    #[must_use]
    pub fn new(node: Node) -> Self {
        Self {
            node,
            saboteur: Saboteur::default(),
        }
    }

    /// Empties a round into the node, and lets it do what is due.
    pub fn step(&mut self, round: &mut Round, effects: &mut Vec<Effect>) {
        let Self { node, saboteur } = self;
        if let Some(conduct) = round.conduct.take() {
            saboteur.set(node, conduct);
        }
        let now = Now {
            unix_ms: round.now.unix_ms.saturating_add_signed(saboteur.conduct().skew_ms()),
            ..round.now
        };
        for input in round.inputs.drain(..) {
            saboteur.handle(node, now, input, effects);
        }
        saboteur.handle_timeout(node, now, effects);
    }
}
