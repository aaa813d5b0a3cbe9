//! Prepares a stopped node's ledger for a restart without stake that is gone for good.
//!
//! ```text
//!   ledger: root R --- blocks --- S --- blocks above --> purged
//!                                  \
//!                                   D   the first slot of the next epoch, and the new root
//! ```
//!
//! Every node computes block D by itself. The cluster then restarts at D with an ordinary hard fork.

use super::{
    boot_error::{BootError, RestartError},
    restart::prepare_rollback,
};
use std::{collections::BTreeSet, sync::Arc};
use sundog_ledger::Ledger;
use sundog_runtime::{Bank, RootedAccounts};
use sundog_types::{Epoch, Pubkey, Slot, alpenglow::Scheme, store::Store};

/// The validators whose stake is removed.
#[derive(Clone, Copy, Debug)]
pub enum Gone<'a> {
    /// These vote accounts.
    VoteAccounts(&'a [Pubkey]),
    /// Every staked vote account, except those of these identities.
    AllBut(&'a [Pubkey]),
}

/// The new root of a ledger.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Destaked {
    /// The slot to restart at.
    pub slot: Slot,
    pub vote_accounts: BTreeSet<Pubkey>,
}

/// Rolls a ledger back to the block of `slot`, and roots the block that removes the stake on top of it.
///
/// # Errors
/// If the ledger lacks that block or has passed it, or the vote accounts are wrong. Nothing is changed then.
pub fn destake(scheme: Scheme, store: &Arc<dyn Store>, slot: Slot, gone: Gone<'_>) -> Result<Destaked, BootError> {
    let ledger = Ledger::new(Arc::clone(store));
    let restarts = ledger.restarts()?;
    let accounts = Arc::new(RootedAccounts::new(Arc::clone(store)));
    let root = Bank::restore(accounts).map_err(|error| BootError::Bank(error.to_string()))?;

    let earliest = root.slot().max(restarts.forks.last().unwrap_or_default());
    if slot < earliest {
        return Err(RestartError::Passed { slot, earliest }.into());
    }

    let mut rollback = prepare_rollback(scheme, &ledger, root, &restarts.forks, slot)?;
    let vote_accounts = match gone {
        Gone::VoteAccounts(accounts) => accounts.iter().copied().collect(),
        Gone::AllBut(identities) => staked_by_others(&rollback.bank, identities),
    };
    let bank = Bank::destaking_child(&rollback.bank, &vote_accounts).map_err(RestartError::Destake)?;
    rollback.append(bank);

    let root = rollback.commit((&**store, &ledger), slot, restarts.void_tower)?;
    Ok(Destaked {
        slot: root.slot(),
        vote_accounts,
    })
}

/// The vote accounts that have stake, now or in a later epoch, and belong to none of these identities.
fn staked_by_others(bank: &Arc<Bank>, identities: &[Pubkey]) -> BTreeSet<Pubkey> {
    let mut others = BTreeSet::new();
    let epochs = std::iter::successors(Some(bank.epoch()), |epoch| Some(Epoch::next(*epoch)));
    for stakes in epochs.map_while(|epoch| bank.epoch_stakes(epoch)) {
        let voters = stakes.by_vote_account.iter();
        others.extend(voters.filter_map(|(key, vote)| (!identities.contains(&vote.node)).then_some(*key)));
    }

    // A validator that has changed its identity has the old one in the fixed stakes.
    for account in bank.vote_accounts() {
        if identities.contains(&account.node) {
            others.remove(&account.pubkey);
        }
    }
    others
}
