//! Address lookup tables from another chain (protocol/banks.md#lookups).

use solana_account::Account;
use solana_address::Address;
use solana_address_lookup_table_interface::state::{AddressLookupTable, LookupTableMeta};
use solana_sdk_ids::address_lookup_table;

fn parse(account: &Account) -> Option<AddressLookupTable<'_>> {
    AddressLookupTable::deserialize(&account.data)
        .ok()
        .filter(|_| address_lookup_table::check_id(&account.owner))
}

/// The addresses in a lookup table, if the account is one.
pub(crate) fn entries(table: &Account) -> Option<Vec<Address>> {
    parse(table).map(|table| table.addresses.into_owned())
}

/// Backdates an active table that was extended after the chain's first slot, because its newest entries would be
/// unusable until then. Every other account keeps its bytes.
pub(crate) fn backdate(account: &mut Account, first_slot: u64) {
    let Some(AddressLookupTable { meta, addresses }) = parse(account) else {
        return;
    };
    if meta.deactivation_slot == u64::MAX && meta.last_extended_slot > first_slot {
        // Preflight at `finalized` runs in slot 0 until the first root, and sees only the entries below this index.
        let last_extended_slot_start_index = u8::try_from(addresses.len()).unwrap_or(u8::MAX);
        let meta = LookupTableMeta {
            last_extended_slot: 0,
            last_extended_slot_start_index,
            ..meta
        };
        AddressLookupTable::overwrite_meta_data(&mut account.data, meta).expect("it was parsed, so it has a header");
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;

    const HEADER_BYTES: usize = 56;
    /// The start of an initialized table that was never deactivated.
    const ACTIVE: [u8; 12] = [1, 0, 0, 0, 255, 255, 255, 255, 255, 255, 255, 255];

    pub(crate) fn table(addresses: &[Address], extended: u64, start_index: u8) -> Account {
        let mut data = [&ACTIVE[..], &extended.to_le_bytes(), &[start_index]].concat();
        data.resize(HEADER_BYTES, 0);
        data.extend(addresses.iter().flat_map(Address::to_bytes));
        Account {
            lamports: 1,
            data,
            owner: address_lookup_table::ID,
            ..Account::default()
        }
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
        let truncated = Account {
            data: ACTIVE.to_vec(),
            ..future.clone()
        };
        let foreign = Account {
            owner: addresses[0],
            ..future
        };
        for kept in [table(&addresses, 499, 0), deactivated, truncated, foreign] {
            assert_eq!(backdated(kept.clone()), kept);
        }
    }
}
