//! The index thread: builds the index of the accounts, and merges the ledger's indexes of rooted blocks.
//!
//! No vote should wait for either. Lookups work without them, only more slowly, so a failure does not end the node.

use arc_swap::ArcSwapOption;
use flume::{Receiver, RecvTimeoutError};
use std::{
    sync::Arc,
    time::{Duration, Instant},
};
use sundog_ledger::{Ledger, RUN_BLOCKS};
use sundog_node::View;
use sundog_storage::store::FjallStore;
use sundog_types::store::Store as _;

/// How long the thread first waits, so that a build does not delay the node's start.
const START_DELAY: Duration = Duration::from_secs(1);

/// Looks for work after each wakeup, until their sender is dropped.
pub(super) fn run(store: &Arc<FjallStore>, view: &ArcSwapOption<View>, wakeups: &Receiver<()>) {
    if wakeups.recv_timeout(START_DELAY) == Err(RecvTimeoutError::Disconnected) {
        return;
    }

    let mut has_warned = false;
    loop {
        let done = merge(store).and_then(|()| build(view, wakeups));
        if let Err(error) = &done
            && !has_warned
        {
            tracing::warn!(%error, "cannot update the ledger's indexes; lookups and searches will slow down");
        }
        has_warned = done.is_err();

        if wakeups.recv().is_err() {
            return;
        }
    }
}

fn merge(store: &Arc<FjallStore>) -> anyhow::Result<()> {
    let ledger = Ledger::new(Arc::<FjallStore>::clone(store));
    loop {
        let batch = ledger.merge_indexes(RUN_BLOCKS)?;
        if batch.is_empty() {
            return Ok(());
        }
        store.commit(&batch, false)?;
    }
}

/// Builds the index of the accounts, if the ledger is new or from an earlier release.
fn build(view: &ArcSwapOption<View>, wakeups: &Receiver<()>) -> anyhow::Result<()> {
    // A bank that is held for the whole build would fill the undo log.
    let accounts = view
        .load()
        .as_ref()
        .map(|view| Arc::clone(view.finalized.rooted_accounts()));
    let Some(accounts) = accounts.filter(|accounts| !accounts.has_index()) else {
        return Ok(());
    };

    // Resting as long as it has worked leaves the database time to merge its tables, and to take the node's writes.
    let mut resumed = Instant::now();
    accounts.build_index(&mut || {
        std::thread::sleep(resumed.elapsed().min(Duration::from_millis(50)));
        resumed = Instant::now();
        !wakeups.is_disconnected()
    })?;
    if accounts.has_index() {
        tracing::debug!("the accounts are indexed");
    }
    Ok(())
}
