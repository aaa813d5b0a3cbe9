//! What every stage needs while it handles an input: the time, the tip, the counters and the outbox.

use crate::{Effect, Metrics, MirrorKind, Mirrors, SendKind, cluster_nodes::Receiver};
use sundog_types::{
    Now, Slot,
    shred::{Shred, Signed},
};

#[derive(Default)]
pub(crate) struct Context {
    pub(crate) now: Now,
    /// The highest slot that the node has reached. It never trails the root.
    pub(crate) tip: Slot,
    pub(crate) metrics: Metrics,
    pub(crate) mirrors: Mirrors,
    /// The caller's buffer, which is moved here for the length of one input so that no effect is copied.
    pub(crate) effects: Vec<Effect>,
}

impl Context {
    /// Copies a shred to a feed, if that has receivers.
    pub(crate) fn mirror(&mut self, shred: &Shred<Signed>, kind: MirrorKind) {
        let has_receivers = match kind {
            MirrorKind::Own => self.mirrors.own,
            MirrorKind::Retransmitted => self.mirrors.retransmitted,
        };
        if has_receivers {
            let shred = shred.payload().clone();
            self.effects.push(Effect::Mirror { shred, kind });
        }
    }

    /// A peer without an address keeps its position in the tree, so that all nodes agree on it, but is sent nothing.
    pub(crate) fn send(&mut self, shred: &Shred<Signed>, kind: SendKind, peers: impl IntoIterator<Item = Receiver>) {
        for Receiver { to, addresses, layer } in peers {
            let Some(addresses) = addresses else {
                self.metrics.unsent_without_address += 1;
                continue;
            };
            self.metrics.sent[kind] += 1;
            self.effects.push(Effect::Send {
                to,
                addresses,
                shred: shred.payload().clone(),
                kind,
                layer,
            });
        }
    }
}
