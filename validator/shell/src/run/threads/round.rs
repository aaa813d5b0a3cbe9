//! One round of a node's thread, shared by live runs and the replay of recordings.

use sundog_faults::{Diversion, NodeFaults};
use sundog_node::{Effect, Input, Node, Notice, Saboteur};
use sundog_types::{Machine as _, Now};

/// The time and the inputs of one round.
#[derive(Default)]
pub struct Round {
    pub now: Now,
    /// What the node must know before these inputs.
    pub notices: Vec<Notice>,
    /// The transactions to lose or delay from now on.
    pub diversions: Vec<Diversion>,
    /// The faults to inject from now on, if they have changed.
    pub node_faults: Option<NodeFaults>,
    pub inputs: Vec<Input>,
}

/// A node, and the [`Saboteur`] that drives it while faults are injected, making it misbehave as they say.
pub struct WrappedNode {
    pub node: Node,
    /// `None` until a round has faults, which it never has without `--faults`.
    saboteur: Option<Saboteur>,
}

impl WrappedNode {
    #[must_use]
    pub const fn new(node: Node) -> Self {
        Self { node, saboteur: None }
    }

    /// The injected faults.
    pub(crate) fn faults(&self) -> Option<&NodeFaults> {
        self.saboteur.as_ref().map(Saboteur::node_faults)
    }

    /// When the thread must wake up, if no input arrives first.
    pub(crate) fn poll_wakeup(&self) -> Option<Now> {
        match &self.saboteur {
            Some(saboteur) => saboteur.poll_wakeup(&self.node),
            None => self.node.poll_wakeup(),
        }
    }

    /// Hands a round's inputs to the node, and then runs the timers that are due.
    pub fn step(&mut self, round: &mut Round, effects: &mut Vec<Effect>) {
        let node = &mut self.node;
        for notice in round.notices.drain(..) {
            node.handle(round.now, Input::Notice(notice), effects);
        }

        if self.saboteur.is_some() || round.node_faults.is_some() || !round.diversions.is_empty() {
            step_with_faults(node, self.saboteur.get_or_insert_default(), round, effects);
            return;
        }

        for input in round.inputs.drain(..) {
            node.handle(round.now, input, effects);
        }
        if node.poll_timeout().is_some_and(|due| round.now.reached(due)) {
            node.handle_timeout(round.now, effects);
        }
    }
}

fn step_with_faults(node: &mut Node, saboteur: &mut Saboteur, round: &mut Round, effects: &mut Vec<Effect>) {
    for diversion in round.diversions.drain(..) {
        saboteur.divert(node, diversion);
    }
    if let Some(node_faults) = round.node_faults.take() {
        saboteur.set(node, node_faults);
    }

    // An injected clock skew shifts the wall clock, but not the monotonic one.
    let now = Now {
        unix_ms: round
            .now
            .unix_ms
            .saturating_add_signed(saboteur.node_faults().skew_ms()),
        ..round.now
    };
    for input in round.inputs.drain(..) {
        saboteur.handle(node, now, input, effects);
    }
    saboteur.handle_timeout(node, now, effects);
}
