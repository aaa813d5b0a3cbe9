//! Address lookup tables from another chain (protocol/transactions.md#lookups).

use solana_account::Account;
use solana_address::Address;
use solana_sdk_ids::address_lookup_table;
use std::ops::Range;

const HEADER_BYTES: usize = 56;
/// The start of an initialised table that was never deactivated.
const ACTIVE: [u8; 12] = [1, 0, 0, 0, 255, 255, 255, 255, 255, 255, 255, 255];
const LAST_EXTENDED_SLOT: Range<usize> = 12..20;
/// The offset of the number of entries that the table had before that slot.
const START_INDEX: usize = 20;

/// The addresses in a lookup table, if the account is one.
pub fn entries(table: &Account) -> Option<Vec<Address>> {
    let addresses = table.data.get(HEADER_BYTES..).filter(|_| address_lookup_table::check_id(&table.owner))?;
    Some(addresses.as_chunks().0.iter().map(|bytes| Address::new_from_array(*bytes)).collect())
}

/// Backdates an active table that was extended after the chain's first slot, because its newest entries would be
/// unusable until then. Every other account keeps its bytes.
pub fn backdate(account: &mut Account, first_slot: u64) {
    let Some(entries) = entries(account).filter(|_| account.data.starts_with(&ACTIVE)) else { return };
    let extended = u64::from_le_bytes(account.data[LAST_EXTENDED_SLOT].try_into().expect("eight bytes"));
    if extended > first_slot {
        account.data[LAST_EXTENDED_SLOT].fill(0);
        // Preflight at `finalized` runs in slot 0 until the first root, and sees only the entries below this index.
        account.data[START_INDEX] = u8::try_from(entries.len()).unwrap_or(u8::MAX);
    }
}

#[cfg(test)]
pub mod tests {
    use super::*;

    pub fn table(addresses: &[Address], extended: u64, start_index: u8) -> Account {
        let mut data = [&ACTIVE[..], &extended.to_le_bytes(), &[start_index]].concat();
        data.resize(HEADER_BYTES, 0);
        data.extend(addresses.iter().flat_map(Address::to_bytes));
        Account { lamports: 1, data, owner: address_lookup_table::ID, ..Account::default() }
    }

    #[test]
    fn only_an_active_table_from_the_future_is_backdated() {
        let addresses = [Address::new_from_array([9; 32]); 2];
        let backdated = |mut account| {
            backdate(&mut account, 500);
            account
        };
        let future = table(&addresses, 501, 0);
        assert_eq!(entries(&future), Some(addresses.to_vec()));
        assert_eq!(backdated(future.clone()), table(&addresses, 0, 2));
        let mut deactivated = future.clone();
        deactivated.data[11] = 0;
        let truncated = Account { data: ACTIVE.to_vec(), ..future.clone() };
        let foreign = Account { owner: addresses[0], ..future };
        for kept in [table(&addresses, 499, 0), deactivated, truncated, foreign] {
            assert_eq!(backdated(kept.clone()), kept);
        }
    }
}
