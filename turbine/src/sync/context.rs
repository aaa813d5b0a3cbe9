//! What every part needs while it handles an input: the time, our chain's state, the counters and the outbox.

use super::{
    check::CheckedBlock,
    metrics::Metrics,
    ports::{ChainState, Effect, LinkId},
    wire::{Held, Message},
};
use sundog_types::{Now, Pubkey};

#[derive(Debug, Default)]
pub(super) struct Context {
    pub(super) now: Now,
    pub(super) chain: ChainState,
    pub(super) metrics: Metrics,
    /// The caller's buffer, which is moved here for the length of one input so that no effect is copied.
    pub(super) effects: Vec<Effect>,
}

impl Context {
    /// The slots that we can serve.
    pub(super) fn held(&self) -> Held {
        Held {
            root: self.chain.root,
            highest: self.chain.highest,
            lowest: self.chain.lowest,
        }
    }

    pub(super) fn send(&mut self, link: LinkId, message: &Message) {
        let frame = message.encode();
        self.metrics.frames_sent += 1;
        self.metrics.bytes_sent += frame.len() as u64;
        self.effects.push(Effect::Send { link, frame });
    }

    /// Hands a verified block to the node.
    pub(super) fn release(&mut self, from: Pubkey, block: CheckedBlock) {
        self.metrics.blocks_released += 1;
        self.effects.push(Effect::Block {
            from,
            slot: block.slot,
            shreds: block.shreds,
        });
    }
}
