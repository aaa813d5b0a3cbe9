//! Keeps a bank that expires during an execution from spoiling the shared cache of compiled programs.

use super::Source;
use solana_account::AccountSharedData;
use sundog_cheats::program::data_address;
use sundog_types::Pubkey;

/// Shows a program together with its data, or not at all. The SVM would take a program whose data went missing for a
/// closed one, and cache that for all later banks.
///
/// The source must remember what it has returned, because the SVM asks for the data again.
pub(super) struct WholePrograms<'a>(pub(super) &'a dyn Source);

impl Source for WholePrograms<'_> {
    fn account(&self, key: &Pubkey) -> Option<(AccountSharedData, u64)> {
        let (account, slot) = self.0.account(key)?;
        let lacks_data = data_address(&account).is_some_and(|data| self.0.account(&data).is_none());
        if lacks_data && self.0.has_expired() {
            return None;
        }
        Some((account, slot))
    }

    fn epoch_stake(&self, vote_account: Option<&Pubkey>) -> u64 {
        self.0.epoch_stake(vote_account)
    }
}
