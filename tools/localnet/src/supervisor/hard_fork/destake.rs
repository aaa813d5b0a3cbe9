//! The part of a hard fork that removes the stake of the validators that are not running.

use crate::supervisor::ledgers::Ledgers;
use std::fmt::Write as _;
use sundog_console::Layout;
use sundog_faults::hard_fork::{HardFork, StoppedNode};
use sundog_storage::{
    files,
    ledger_files::{self, renew::renew},
};
use sundog_types::{Pubkey, Slot};

/// Adds the block that removes the stake to every ledger, and moves `fork` to that block. Returns the lines to tell.
pub(super) fn apply(
    layout: &Layout,
    ledgers: &dyn Ledgers,
    nodes: &[StoppedNode],
    identities: &[Pubkey],
    fork: &mut HardFork,
) -> anyhow::Result<String> {
    let ledger = |node| layout.of_node(node, "ledger");
    let running = nodes.iter().zip(identities).filter(|(node, _)| node.was_running);
    let kept = Vec::from_iter(running.map(|(_, identity)| *identity));
    let mut told = String::new();

    // The holder may be a node that is gone, whose ledger has a confirmed block that the others never got.
    let source = fork.holders[0];
    for (number, node) in nodes.iter().enumerate() {
        if fork.holders.contains(&number) {
            continue;
        }

        // Taking the lock makes an empty directory one that accepts a copy.
        files::make_directory(&ledger(number))?;
        drop(ledger_files::hold(&ledger(number))?);
        let aside = renew(&ledger(number), Some(&ledger(source)))?;
        fork.holders.push(number);

        write!(told, "\nnode-{number} has a copy of node-{source}'s ledger")?;
        if node.root.is_some() {
            write!(told, "; its own is in {}", aside.display())?;
        }
    }

    let last_kept = Slot::new(fork.slot);
    let mut removed = 0;
    for holder in &fork.holders {
        let (slot, count) = ledgers.destake(&ledger(*holder), last_kept, &kept)?;
        fork.slot = slot.get();
        removed = count;
    }

    let plural = if removed == 1 { "" } else { "s" };
    write!(told, "\nremoved the stake of {removed} vote account{plural}")?;
    Ok(told)
}
