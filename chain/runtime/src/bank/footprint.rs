//! What a transaction reads and writes, including what the SVM reads without its being listed
//! (protocol/banks.md#execution-order).
//!
//! Whatever runs transactions out of order, or judges how they affect each other, asks [`Footprint`]. These are all the
//! unlisted reads of both SVMs, of their loaders and builtins, and of the bank's own checks:
//!
//! | read | by | what it changes |
//! |---|---|---|
//! | the data account of each listed upgradeable program | `load_transaction_accounts`, `load_program_accounts` | loaded bytes, and the code |
//! | the mint of each listed token account | `BalanceCollector` | token balances and their decimals |
//! | the owner of each called program, before SIMD-0186 | `load_transaction_accounts_old`, in 3.1 only | loaded bytes, and the error |
//! | each lookup table | `Bank::sanitize` | the accounts that it lists |
//!
//! The rest cannot order two transactions of a block:
//!
//! - Sysvars and builtins are reserved, so no transaction writes them. The sysvar cache, the blockhashes, the feature
//!   gates and the epoch's stakes are fixed before the first transaction.
//! - A program's entry in the program cache, be it code or a tombstone, changes only when the program's account is
//!   locked for writing. It is looked up only by transactions that list that account.
//! - A nonce account is listed, as writable.
//!
//! A new release of the SVM needs the same audit: follow every call of `get_account_shared_data` and `load_account`.

use crate::svm::{Features, TransactionView};
use solana_account::{AccountSharedData, ReadableAccount as _};
use solana_message::VersionedMessage;
use sundog_types::{Pubkey, search::TOKEN_PROGRAMS};

/// The accounts on which a transaction's result depends.
#[derive(Clone, Copy)]
pub(super) enum Footprint<'a> {
    /// What looks like a plain transfer writes these, and lists nothing else but reserved programs.
    Transfer(&'a [Pubkey]),
    General(&'a TransactionView<'a>),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Access {
    Read,
    Write,
}

/// The other accounts that an account names, and that the SVM may read on its behalf.
#[derive(Clone, Copy)]
pub(super) struct References {
    owner: Pubkey,
    target: Option<Target>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Target {
    ProgramData(Pubkey),
    Mint(Pubkey),
}

impl References {
    pub(super) fn of(account: &AccountSharedData) -> Self {
        let program_data = sundog_cheats::program::data_address(account).map(Target::ProgramData);
        Self {
            owner: *account.owner(),
            target: program_data.or_else(|| sundog_cheats::token::mint_of(account).map(Target::Mint)),
        }
    }

    /// The data account or mint that an account names after a write, if it did not name it before.
    pub(super) fn new_target(before: Option<&AccountSharedData>, after: &AccountSharedData) -> Option<Pubkey> {
        let target = Self::of(after).target?;
        if before.is_some_and(|before| Self::of(before).target == Some(target)) {
            return None;
        }
        let (Target::ProgramData(address) | Target::Mint(address)) = target;
        Some(address)
    }
}

impl<'a> Footprint<'a> {
    /// The accounts that it locks for writing. It changes no others.
    pub(super) fn writes(self) -> impl Iterator<Item = &'a Pubkey> + Clone {
        let (keys, tx) = self.parts();
        keys.iter().chain(tx.into_iter().flat_map(TransactionView::written))
    }

    /// The accounts that it lists, without the reserved programs of a transfer.
    pub(super) fn listed(self) -> impl Iterator<Item = &'a Pubkey> {
        let (keys, tx) = self.parts();
        keys.iter().chain(tx.into_iter().flat_map(TransactionView::keys))
    }

    const fn parts(self) -> (&'a [Pubkey], Option<&'a TransactionView<'a>>) {
        match self {
            Self::Transfer(keys) => (keys, None),
            Self::General(tx) => (&[], Some(tx)),
        }
    }

    /// Visits every account that it reads or writes, some more than once. `references` looks up a listed account.
    ///
    /// That lookup may miss the writes of earlier transactions. One that gives an account a data account or a mint also
    /// lists both, which is enough on one thread. Several threads must watch for a [`References::new_target`]. An owner can
    /// be assigned without being listed, which is why [`for_each_prerequisite`] has the called programs.
    pub(super) fn for_each(
        self,
        features: &Features,
        mut references: impl FnMut(&Pubkey) -> Option<References>,
        mut visit: impl FnMut(&Pubkey, Access),
    ) {
        let has_token_balances = match self {
            Self::Transfer(_) => false,
            Self::General(tx) => tx.keys().any(|key| TOKEN_PROGRAMS.contains(key)),
        };
        let mut listed = |index: usize, key: &Pubkey, is_written: bool| {
            visit(key, if is_written { Access::Write } else { Access::Read });

            // A fee payer belongs to the system program, or the transaction is refused.
            if index == 0 {
                return;
            }
            match references(key).and_then(|references| references.target) {
                Some(Target::ProgramData(data)) => visit(&data, Access::Read),
                Some(Target::Mint(mint)) if has_token_balances => visit(&mint, Access::Read),
                _ => {}
            }
        };

        let tx = match self {
            Self::Transfer(keys) => {
                return keys
                    .iter()
                    .enumerate()
                    .for_each(|(index, key)| listed(index, key, true));
            }
            Self::General(tx) => tx,
        };
        for (index, key) in tx.keys().enumerate() {
            listed(index, key, tx.writes(index));
        }
        if loads_owners(features) {
            for program in tx.programs().filter_map(references) {
                visit(&program.owner, Access::Read);
            }
        }
        for table in tables(tx.message()) {
            visit(table, Access::Read);
        }
    }
}

/// Visits the accounts that decide whether a well-formed transaction passes the bank's checks, and what its footprint is.
/// Neither is known while an earlier transaction may still write one of them.
pub(super) fn for_each_prerequisite(
    message: &VersionedMessage,
    nonce: Option<&Pubkey>,
    features: &Features,
    mut visit: impl FnMut(&Pubkey),
) {
    tables(message).chain(nonce).for_each(&mut visit);
    if loads_owners(features) {
        for instruction in message.instructions() {
            visit(instruction.program_id(message.static_account_keys()));
        }
    }
}

const fn loads_owners(features: &Features) -> bool {
    !features.counts_account_overhead
}

fn tables(message: &VersionedMessage) -> impl Iterator<Item = &Pubkey> {
    let lookups = message.address_table_lookups().unwrap_or_default();
    lookups.iter().map(|lookup| &lookup.account_key)
}
