//! Decides whether a leader's block has room for a transaction, before it is executed (protocol/banks.md#costs).

use super::{
    Bank,
    cost_tracker::{CostTracker, Shortfall},
};
use crate::svm::{self, Cost, FastTransfer, cost};
use solana_transaction::versioned::VersionedTransaction;
use std::borrow::Cow;
use sundog_types::Pubkey;

/// The most that a transaction can cost, and the accounts that it counts against.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Reservation<'a> {
    cost: Cost,
    written: Cow<'a, [Pubkey]>,
}

impl Bank {
    /// For each transaction, whether the block surely has room for it, and for those before it that fit.
    #[must_use]
    pub fn fits(&self, transactions: &[VersionedTransaction]) -> Vec<bool> {
        let limits = &self.state.limits;
        let fill = |mut tracker: CostTracker| {
            let mut fits = Vec::with_capacity(transactions.len());
            for transaction in transactions {
                fits.push(match self.reservation(transaction) {
                    Some(Reservation { cost, written }) => tracker.add(&cost, limits, written.iter()).is_ok(),
                    None => true,
                });
            }
            (fits, tracker.units)
        };

        // While all transactions together stay below the limit of one account, no account can exceed it.
        match fill(self.cost_tracker.totals()) {
            (fits, units) if units <= limits.account => fits,
            _ => fill(self.cost_tracker.clone()).0,
        }
    }

    /// For each transaction on its own, the compute units that the block lacks for it.
    #[must_use]
    pub fn shortfalls(&self, transactions: &[&VersionedTransaction]) -> Vec<Option<Shortfall>> {
        let mut tracker = self.cost_tracker.clone();
        let shortfall = |transaction: &&VersionedTransaction| {
            let Reservation { cost, written } = self.reservation(transaction)?;
            tracker.shortfall(cost.units(), &self.state.limits, written.iter())
        };
        transactions.iter().map(shortfall).collect()
    }

    /// The most compute units that may write one account in a block.
    #[must_use]
    pub const fn account_units_max(&self) -> u64 {
        self.state.limits.account
    }

    pub(super) fn reservation<'a>(&self, transaction: &'a VersionedTransaction) -> Option<Reservation<'a>> {
        let keys = transaction.message.static_account_keys();
        if svm::is_costed_as_vote(transaction)
            && let Some(cost) = cost::of_votes(&self.state.features)
        {
            // The accounts that it writes are among these. Nobody writes the others.
            let written = Cow::Borrowed(keys);
            return Some(Reservation { cost, written });
        }

        let Some(fast) = FastTransfer::read(transaction, &self.state.features) else {
            return self.general_reservation(transaction);
        };
        Some(Reservation {
            cost: fast.cost_max(transaction),
            written: Cow::Borrowed(&keys[..fast.written]),
        })
    }

    /// `None` if the transaction cannot be prepared. It is then refused when it is executed, and costs nothing.
    pub(super) fn general_reservation(&self, transaction: &VersionedTransaction) -> Option<Reservation<'static>> {
        let view = self.sanitize(transaction).ok()?;
        Some(Reservation {
            cost: cost::before(&view, &self.state.features),
            written: view.written().copied().collect(),
        })
    }
}
