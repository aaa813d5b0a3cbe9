//! Drives a node through a [`Saboteur`], which injects faults by changing its inputs and effects.
//!
//! Only this file holds the node. The faults themselves get a read-only [`NodeView`] of it.

use super::{
    Saboteur,
    view::{Moment, NodeView},
};
use crate::{Effect, Input, Node, Notice, Restrictions};
use sundog_faults::{Diversion, Fault, NodeFaults, Withheld};
use sundog_gulfstream::Source;
use sundog_types::{Effects, Machine as _, Now, machine::earliest};

impl Saboteur {
    /// Replaces the node's faults. The caller must apply those of the clock, the CPU and the disk.
    pub fn set(&mut self, node: &mut Node, node_faults: NodeFaults) {
        let restrictions = Restrictions {
            skips_leader_slots: node_faults.has(&Fault::Skip) || node_faults.lag().is_some(),
            withholds_tower_votes: node_faults.has(&Fault::Withhold { what: Withheld::Votes }),
            omits_block_ids: node_faults.has(&Fault::Downgrade),
            is_slowed: node_faults.is_slowed(),
        };
        notify(node, Notice::Restrictions(restrictions));
        self.set_faults(node_faults, node.now, node.clock.slot_time());
    }

    /// Drops or delays one transaction. If `diversion` releases one, the next [`Self::handle_timeout`] sends it.
    pub fn divert(&mut self, node: &mut Node, diversion: Diversion) {
        self.diversions.obey(diversion);
        self.send_notices(node);
    }

    /// Gives the node an input, unless a fault drops or delays it.
    pub fn handle(&mut self, node: &mut Node, now: Now, input: Input, out: &mut Effects<Effect>) {
        let Some(input) = self.tamper_with_input(&view(node), input, out) else {
            return;
        };
        let admitted = self.admit(now, input);
        self.send_notices(node);
        let Some(input) = admitted else { return };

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
            self.flood(&view(node), moment(node, now), out);
        }
        if self.congester.due.is_some_and(|due| now.reached(due)) {
            let packets = self.congest(&view(node), moment(node, now), out);
            if !packets.is_empty() {
                let source = Source::Forwarded(node.identity());
                self.handle(node, now, Input::Transactions { source, packets }, out);
            }
        }
    }

    /// When [`Self::handle_timeout`] next has work.
    #[must_use]
    pub fn poll_timeout(&self, node: &Node) -> Option<Now> {
        earliest(node.poll_timeout(), self.due())
    }

    /// Like [`Self::poll_timeout`], for [`Node::poll_wakeup`].
    #[must_use]
    pub fn poll_wakeup(&self, node: &Node) -> Option<Now> {
        earliest(node.poll_wakeup(), self.due())
    }

    fn send_notices(&mut self, node: &mut Node) {
        for notice in self.diversions.notices.drain(..) {
            notify(node, notice);
        }
    }
}

fn notify(node: &mut Node, notice: Notice) {
    node.handle(node.now, Input::Notice(notice), &mut Vec::new());
}

fn moment(node: &Node, now: Now) -> Moment {
    Moment {
        now,
        tip: node.tip(),
        clock_slot: node.clock_slot(now),
    }
}

fn view(node: &Node) -> NodeView<'_> {
    NodeView {
        config: &node.config,
        forks: node.bank_forks(),
        schedules: &node.schedules,
        peers: &node.cluster.peers,
    }
}
