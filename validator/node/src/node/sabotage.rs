//! Drives a node through a [`Saboteur`], which injects faults by changing its inputs and effects.
//!
//! Only this file knows both. The faults themselves get a read-only [`NodeView`], or the one part that they change.

use super::Node;
use crate::ports::{Effect, Input};
use crate::saboteur::{Saboteur, view::Moment, view::NodeView};
use sundog_faults::{Diversion, Fault, NodeFaults};
use sundog_types::{Effects, Machine as _, Now, machine::earliest};

impl Saboteur {
    /// Replaces the node's faults. The caller must apply those of the clock, the CPU and the disk.
    pub fn set(&mut self, node: &mut Node, node_faults: NodeFaults) {
        node.producer.is_disabled = node_faults.has(&Fault::Skip) || node_faults.lag().is_some();
        node.omissions.set(&node_faults);
        node.slowdown.set(&node_faults, node.running_time);
        self.set_faults(node_faults, node.now, node.consensus.slot_time());
    }

    /// Drops or delays one transaction. If `diversion` releases one, the next [`Self::handle_timeout`] sends it.
    pub fn divert(&mut self, node: &mut Node, diversion: Diversion) {
        self.diversions.obey(diversion, &mut node.gulfstream);
    }

    /// Gives the node an input, unless a fault drops or delays it.
    pub fn handle(&mut self, node: &mut Node, now: Now, input: Input, out: &mut Effects<Effect>) {
        let Some(input) = self.tamper_with_input(&view(node), input, out) else {
            return;
        };
        let Some(input) = self.admit(now, input, &mut node.gulfstream) else {
            return;
        };

        let first_new = out.len();
        node.handle(now, input, out);
        self.tamper_with_effects(&view(node), first_new, out);
    }

    /// Does whatever is due, in the node or in a fault.
    pub fn handle_timeout(&mut self, node: &mut Node, now: Now, out: &mut Effects<Effect>) {
        let first_new = out.len();
        while let Some(input) = self.release(now) {
            node.handle(now, input, out);
        }
        if node.poll_timeout().is_some_and(|due| now.reached(due)) {
            node.handle_timeout(now, out);
        }
        self.tamper_with_effects(&view(node), first_new, out);

        // The saboteur's own packets come last, so that no other fault changes them.
        self.diversions.deliver(out);
        if self.is_burst_due(now) {
            let moment = Moment {
                now,
                tip: node.tip(),
                clock_slot: node.clock_slot(now),
            };
            self.flood(&view(node), moment, out);
        }
    }

    /// When [`Self::handle_timeout`] next has work.
    #[must_use]
    pub fn poll_timeout(&self, node: &Node) -> Option<Now> {
        earliest(node.poll_timeout(), self.due())
    }

    /// Like [`Self::poll_timeout`], but without the repair ticks that would do nothing. This saves a thread wake-ups.
    #[must_use]
    pub fn poll_wakeup(&self, node: &Node) -> Option<Now> {
        let node_wakeup = earliest(node.turbine.poll_wakeup(), node.poll_other_timeouts());
        earliest(node_wakeup, self.due())
    }
}

fn view(node: &Node) -> NodeView<'_> {
    NodeView {
        config: &node.config,
        forks: node.slots(),
        schedules: &node.schedules,
        peers: &node.cluster.peers,
    }
}
