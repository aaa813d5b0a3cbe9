//! Tells the checker what whole nodes do.

use super::Checker;
use crate::{World, votes::Violation};
use sundog_node::{Event, Node};
use sundog_types::{
    Slot,
    alpenglow::{BlockRef, Message},
};

/// A replayed block as votes name it.
fn block_of(node: &Node, slot: Slot) -> Option<BlockRef> {
    Some(BlockRef { slot, id: node.slots().get(slot)?.bank.block_id().unwrap_or_default() })
}

impl World {
    fn check_votor(&mut self, check: impl FnOnce(&mut Checker, Option<&Node>) -> Result<(), Violation>, host: usize) {
        if let Some(checker) = &mut self.votor {
            self.judge.hear(|_| check(checker, self.hosts[host].node.as_ref()));
        }
    }

    pub(crate) fn report_to_votor(&mut self, host: usize, event: &Event) {
        let check = |checker: &mut Checker, node: Option<&Node>| match event {
            Event::BlockComplete { slot, parent, .. } => {
                let known = node.and_then(|node| block_of(node, *slot).zip(block_of(node, *parent)));
                known.into_iter().for_each(|(block, parent)| checker.block(block, parent));
                Ok(())
            }
            Event::Ballot { vote, mine: true, .. } => checker.vote(host, *vote),
            Event::Certified { block, .. } => checker.finalized(host, *block),
            _ => Ok(()),
        };
        self.check_votor(check, host);
    }

    pub(crate) fn report_message(&mut self, host: usize, bytes: &[u8]) {
        let version = bytes.last_chunk().copied().map(u16::from_le_bytes).unwrap_or_default();
        let check = |checker: &mut Checker, _: Option<&Node>| match Message::decode(bytes, version) {
            Ok(Message::Vote(vote, _)) => checker.vote(host, vote),
            Ok(Message::Certificate(certificate)) => checker.certificate(host, certificate.claim),
            Err(_) => Ok(()),
        };
        self.check_votor(check, host);
    }

    /// A node that has just started counts its saved votes, even those that it died before sending. One that was told
    /// to vote without its history is not bound by the rules.
    pub(crate) fn report_history(&mut self, host: usize) {
        let is_unbound = self.hosts[host].tower_policy.vote_without;
        let check = |checker: &mut Checker, node: Option<&Node>| {
            if is_unbound {
                checker.distrust(host);
            }
            let mut saved = node.into_iter().flat_map(|node| node.alpenglow().history().votes());
            saved.try_for_each(|vote| checker.vote(host, vote))
        };
        self.check_votor(check, host);
    }
}
