//! `sundog validator init`.

use anyhow::{Context as _, ensure};
use sundog_startup::{
    bootstrap::{fetch, joining},
    config::Settings,
};
use sundog_storage::{
    files, ledger_files,
    store::{FjallStore, OpenError},
};
use sundog_terminal::say;

/// Does what a first start does before it binds a port. It creates no empty database, because a later start would then
/// fetch no state.
pub(super) fn run(settings: &Settings) -> anyhow::Result<()> {
    let ledger = settings.ledger.as_deref().context("no ledger")?;
    let place = ledger.display();
    files::make_directory(ledger)?;
    let lock = ledger_files::hold(ledger).map_err(|problem| OpenError::new(ledger, problem))?;
    ensure!(
        lock.is_some(),
        "{place} is in use by a running node; stop that node first"
    );
    drop(lock);

    let hash = fetch::prepare(settings, ledger, &settings.archive_directories())?.hash();
    joining::check_genesis(settings, hash)?;
    let start = if FjallStore::is_at(ledger) {
        "its stored state"
    } else {
        "genesis"
    };
    say(format_args!(
        "{place} is ready: the genesis hash is {hash}, and the node starts from {start}"
    ));
    Ok(())
}
