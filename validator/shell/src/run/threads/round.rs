//! One round of a node's thread, shared by live runs and the replay of recordings.

use sundog_faults::NodeFaults;
use sundog_node::{Effect, Input, Node, Saboteur};
use sundog_types::Now;

/// The time and the inputs of one round.
#[derive(Default)]
pub struct Round {
    pub now: Now,
    /// The faults to inject from now on, if they have changed.
    pub conduct: Option<NodeFaults>,
    pub inputs: Vec<Input>,
}

/// A node, and the saboteur that injects faults into it.
pub struct Driven {
    pub node: Node,
    pub saboteur: Saboteur,
}

impl Driven {
    /// Wraps a node, with no faults injected.
    #[must_use]
    pub fn new(node: Node) -> Self {
        Self {
            node,
            saboteur: Saboteur::default(),
        }
    }

    /// Hands a round's inputs to the node, and then runs the timers that are due.
    pub fn step(&mut self, round: &mut Round, effects: &mut Vec<Effect>) {
        let Self { node, saboteur } = self;
        if let Some(conduct) = round.conduct.take() {
            saboteur.set(node, conduct);
        }

        // An injected clock skew shifts the wall clock, but not the monotonic one.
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
