//! A hash that `getGenesisHash` reports to apps instead of the chain's own, so that they recognize a forked cluster.
//!
//! A genesis account holds it, so every node agrees, also after a restart. Validators and the ledger view use the real hash.

use crate::{Chain, Commitment, Expired};
use solana_account::ReadableAccount as _;
use solana_sdk_ids::sysvar;
use sundog_types::{Hash, Pubkey};

/// The account whose data is the hash. It counts only with a sysvar's owner, which no transaction can give it.
pub const ADDRESS: Pubkey = Pubkey::from_str_const("SundogGenesisHash11111111111111111111111111");

pub(crate) fn of(chain: &dyn Chain) -> Result<Option<Hash>, Expired> {
    // Only the view for apps has a ledger view behind it.
    if chain.ledger_view().is_none() {
        return Ok(None);
    }
    let account = chain.bank(Commitment::Confirmed).account(&ADDRESS)?;
    let alias = account.filter(|account| sysvar::check_id(account.owner()));
    Ok(alias.and_then(|account| account.data().try_into().ok().map(Hash::new_from_array)))
}
