//! Decides whether a leader's block has room for a transaction, before it is executed (protocol/banks.md#costs).

use super::{
    Bank,
    cost_tracker::{CostTracker, Shortfall},
    footprint::Footprint,
};
use crate::rules::SlotLimits;
use crate::svm::{Cost, FastTransfer, TransactionView, cost};
use crate::transaction;
use solana_account::ReadableAccount as _;
use solana_message::{
    AddressLoader,
    v0::{LoadedAddresses, MessageAddressTableLookup},
};
use solana_transaction::versioned::VersionedTransaction;
use solana_transaction_error::{AddressLoaderError, TransactionError};
use sundog_types::Pubkey;

/// The most that a transaction can cost, and the accounts that it counts against.
pub(super) struct Reservation<'a> {
    pub(super) cost: Cost,
    written: Written<'a>,
}

enum Written<'a> {
    Keys(&'a [Pubkey]),
    /// Listing its keys would cost an allocation for every transaction.
    InView(TransactionView<'a>),
}

impl Reservation<'_> {
    pub(super) fn written(&self) -> impl Iterator<Item = &Pubkey> + Clone {
        match &self.written {
            Written::Keys(keys) => Footprint::Transfer(keys).writes(),
            Written::InView(view) => Footprint::General(view).writes(),
        }
    }
}

/// A bank's lookup tables, with the entries that cannot be used yet.
#[derive(Clone, Copy)]
struct WholeTables<'a>(&'a Bank);

impl AddressLoader for WholeTables<'_> {
    fn load_addresses(self, lookups: &[MessageAddressTableLookup]) -> Result<LoadedAddresses, AddressLoaderError> {
        let pick = |lookup: &MessageAddressTableLookup| {
            let table = self.0.state.account(&lookup.account_key).unwrap_or_default();
            transaction::pick(table.data(), lookup, u64::MAX, &|_| true)
        };
        lookups.iter().map(pick).collect()
    }
}

impl Bank {
    /// For each transaction, whether the block surely has room for it, and for those before it that fit.
    #[must_use]
    pub fn fits(&self, transactions: &[&VersionedTransaction]) -> Vec<bool> {
        let limits = &self.leader_limits();
        let fill = |mut tracker: CostTracker| {
            let mut fits = Vec::with_capacity(transactions.len());
            for transaction in transactions {
                fits.push(match self.reservation(transaction) {
                    Some(reservation) => tracker.add(&reservation.cost, limits, reservation.written()).is_ok(),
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
        let limits = self.leader_limits();
        let shortfall = |transaction: &&VersionedTransaction| {
            let reservation = self.reservation(transaction)?;
            tracker.shortfall(reservation.cost.units(), &limits, reservation.written())
        };
        transactions.iter().map(shortfall).collect()
    }

    /// The most compute units that may write one account in a block.
    #[must_use]
    pub fn account_units_max(&self) -> u64 {
        self.leader_limits().account
    }

    fn leader_limits(&self) -> SlotLimits {
        let state = &self.state;
        state
            .slot_times
            .leader_limits(state.position.slot, &state.features.active)
    }

    /// Whether a transaction counts against the limit of this account.
    #[must_use]
    pub fn is_charged_to(&self, transaction: &VersionedTransaction, account: &Pubkey) -> bool {
        self.reservation(transaction)
            .is_some_and(|reservation| reservation.written().any(|key| key == account))
    }

    pub(super) fn reservation<'a>(&self, transaction: &'a VersionedTransaction) -> Option<Reservation<'a>> {
        let Some(fast) = FastTransfer::read(transaction, &self.state.features) else {
            return self.general_reservation(transaction);
        };
        Some(Reservation {
            cost: fast.cost_max(transaction),
            written: Written::Keys(fast.written_keys(transaction)),
        })
    }

    /// `None` if the transaction cannot be prepared. It is then refused when it is executed, and costs nothing.
    pub(super) fn general_reservation<'a>(&self, transaction: &'a VersionedTransaction) -> Option<Reservation<'a>> {
        let view = match self.sanitize(transaction) {
            // An earlier transaction of its batch may reveal the entry, by extending a table from an older chain.
            Err(TransactionError::InvalidAddressLookupTableIndex) => {
                TransactionView::new(transaction, WholeTables(self), &self.state.features.locks)
            }
            view => view,
        };
        let view = view.ok()?;
        Some(Reservation {
            cost: cost::before(&view, &self.state.features),
            written: Written::InView(view),
        })
    }
}
