//! A hash that `getGenesisHash` reports to apps instead of the chain's own, so that they recognize a forked cluster.
//!
//! A genesis account holds it, so every node agrees, also after a restart. Validators and the ledger view use the real hash.

use crate::{Chain, Commitment};
use solana_account::ReadableAccount as _;
use solana_sdk_ids::sysvar;
use sundog_types::{Hash, Pubkey};

/// The account whose data is the hash. It counts only with a sysvar's owner, which no transaction can give it.
pub const ADDRESS: Pubkey = Pubkey::from_str_const("SundogGenesisHash11111111111111111111111111");

pub(crate) fn of(chain: &dyn Chain) -> Option<Hash> {
    // Only the view for apps has a ledger view behind it.
    chain.ledger_view()?;
    let account = chain.bank(Commitment::Confirmed).account(&ADDRESS)?;
    let bytes = account.data().try_into().ok()?;
    sysvar::check_id(account.owner()).then(|| Hash::new_from_array(bytes))
}
