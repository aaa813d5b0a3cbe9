//! Starts a ledger from a fetched state, for a node that joins, or whose peers have purged the blocks that it needs. The
//! shell and the simulator both use this.
//!
//! A node that rejoins keeps its tower file, and so its lockouts. Only its ledger is replaced.

use crate::{boot_error::BootError, view::View};
use std::sync::Arc;
use sundog_ledger::{Ledger, Restarts, put_header, put_led, put_restarts, set_root};
use sundog_runtime::snapshot::Imported;
use sundog_types::store::{Batch, Store};

/// Whether only a fetched state can bring this node back. Any peer can claim to have purged blocks, so a staked validator
/// must have voted or led beyond them too.
#[must_use]
pub fn is_needed(view: &View) -> bool {
    view.stranded.is_some_and(|lowest| view.highest_seen >= lowest)
}

/// Makes the bank that was imported into `store` the root of its ledger.
///
/// # Errors
/// If the storage fails.
pub fn begin_ledger(store: Arc<dyn Store>, Imported { bank, hard_forks }: Imported) -> Result<(), BootError> {
    Ledger::new(Arc::clone(&store)).claim(&bank.genesis_hash())?;
    let mut batch = Batch::default();
    put_restarts(&mut batch, &Restarts { forks: hard_forks, void_tower: None });
    put_header(&mut batch, bank.slot(), &bank.header());
    set_root(&mut batch, bank.slot(), &[]);
    Ok(store.commit(&batch, true)?)
}

/// Copies what no peer knows into the ledger that replaces `old`: which slots this node has led, and whether a hard fork
/// has voided its tower.
///
/// # Errors
/// If the storage fails.
pub fn carry_over(old: &Ledger, new: Arc<dyn Store>) -> Result<(), BootError> {
    let forks = Ledger::new(Arc::clone(&new)).restarts()?.forks;
    let mut batch = Batch::default();
    put_restarts(&mut batch, &Restarts { forks, void_tower: old.restarts()?.void_tower });
    if let Some(slot) = old.last_led()? {
        put_led(&mut batch, slot);
    }
    Ok(new.commit(&batch, true)?)
}
