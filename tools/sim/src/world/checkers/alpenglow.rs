//! Translates a full validator's events and messages for the Alpenglow checker, which knows it as validator `index`.

use crate::{votes::Violation, votor::Checker, world::host::Host};
use sundog_node::{Event, Node, TowerPolicy};
use sundog_types::{Slot, alpenglow::BlockRef, alpenglow::Message};

type Verdict = Result<(), Violation>;

pub(super) fn check_event(checker: &mut Checker, index: usize, host: &Host, event: &Event) -> Verdict {
    match event {
        Event::BlockComplete { slot, parent, .. } => {
            if let Some((block, parent)) = block_at(host, *slot).zip(block_at(host, *parent)) {
                checker.block(block, parent);
            }
            Ok(())
        }
        Event::Ballot { vote, mine: true, .. } => checker.vote(index, *vote),
        Event::Certified { block, .. } => checker.finalized(index, *block),
        _ => Ok(()),
    }
}

pub(super) fn check_message(checker: &mut Checker, index: usize, bytes: &[u8]) -> Verdict {
    // A message ends with its shred version. We accept any, because a hard fork changes it.
    let shred_version = bytes.last_chunk().copied().map(u16::from_le_bytes).unwrap_or_default();

    match Message::decode(bytes, shred_version) {
        Ok(Message::Vote(vote, _)) => checker.vote(index, vote),
        Ok(Message::Certificate(certificate)) => checker.certificate(index, certificate.claim),
        // A fault may have truncated it.
        Err(_) => Ok(()),
    }
}

/// Checks the vote history of a node that has just started. Its votes count even if it crashed before sending them.
pub(super) fn check_saved_votes(checker: &mut Checker, index: usize, node: &Node, policy: TowerPolicy) -> Verdict {
    // A node that is told to vote without its history may contradict its earlier votes.
    if policy.vote_without {
        checker.distrust(index);
    }
    node.votor()
        .expect("the chain uses Alpenglow")
        .history()
        .votes()
        .try_for_each(|vote| checker.vote(index, vote))
}

/// The block that a host has replayed in this slot, as votes identify it.
fn block_at(host: &Host, slot: Slot) -> Option<BlockRef> {
    let frozen = host.node.as_ref()?.bank_forks().get(slot)?;
    Some(BlockRef {
        slot,
        id: frozen.bank.block_id().unwrap_or_default(),
    })
}
