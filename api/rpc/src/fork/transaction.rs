//! The accounts that a transaction needs from a fork's source.

use super::Needs;
use crate::error::Expired;
use crate::{Chain, Commitment};
use solana_account::{AccountSharedData, ReadableAccount as _};
use solana_address_lookup_table_interface::state::AddressLookupTable;
use solana_message::{VersionedMessage, v0::MessageAddressTableLookup};
use solana_sdk_ids::{address_lookup_table, system_program};
use solana_system_interface::instruction::SystemInstruction;
use solana_transaction_error::TransactionError;
use std::collections::BTreeSet;
use sundog_types::Pubkey;

/// Where the system program's transfers and creations name the account that gets the lamports.
const RECIPIENT: usize = 1;

/// Adds the accounts of a sanitized message. If a lookup fails, only the tables and the static keys are added.
pub(super) fn add_needs(
    chain: &dyn Chain,
    message: &VersionedMessage,
    needs: &mut Needs,
) -> Result<Result<(), TransactionError>, Expired> {
    let lookups = message.address_table_lookups().unwrap_or_default();
    needs.read.extend(lookups.iter().map(|lookup| lookup.account_key));

    let mut tables = Vec::new();
    for lookup in lookups {
        let read = |commitment| chain.bank(commitment).account(&lookup.account_key);
        tables.push(match read(Commitment::Processed)? {
            Some(table) => Some(table),
            None => read(Commitment::Confirmed)?,
        });
    }
    let loaded = look_up(lookups, tables);
    let mut keys = message.static_account_keys().to_vec();
    keys.extend(loaded.iter().flatten());

    let funded = funded_indexes(message);
    for (index, key) in keys.into_iter().enumerate() {
        if funded.contains(&index) {
            needs.funded.insert(key);
        } else {
            needs.read.insert(key);
        }
    }
    Ok(loaded.map(drop))
}

/// The addresses that lookups select, writable ones first. Entries that are still warming up count, because the
/// transaction can land once they are active.
fn look_up(
    lookups: &[MessageAddressTableLookup],
    tables: Vec<Option<AccountSharedData>>,
) -> Result<Vec<Pubkey>, TransactionError> {
    let mut writable = Vec::new();
    let mut readonly = Vec::new();
    for (lookup, account) in lookups.iter().zip(tables) {
        let account = account.ok_or(TransactionError::AddressLookupTableNotFound)?;
        if *account.owner() != address_lookup_table::ID {
            return Err(TransactionError::InvalidAddressLookupTableOwner);
        }
        let table = AddressLookupTable::deserialize(account.data());
        let table = table.or(Err(TransactionError::InvalidAddressLookupTableData))?;

        for (indexes, loaded) in [
            (&lookup.writable_indexes, &mut writable),
            (&lookup.readonly_indexes, &mut readonly),
        ] {
            for index in indexes {
                let address = table.addresses.get(usize::from(*index));
                loaded.push(*address.ok_or(TransactionError::InvalidAddressLookupTableIndex)?);
            }
        }
    }
    writable.append(&mut readonly);
    Ok(writable)
}

/// The indexes of the accounts that a message creates, or uses only as the recipients of transfers.
fn funded_indexes(message: &VersionedMessage) -> BTreeSet<usize> {
    let mut funded = BTreeSet::new();
    // The fee payer comes first.
    let mut read = BTreeSet::from([0]);
    let mut created = BTreeSet::new();

    for instruction in message.instructions() {
        let program = message
            .static_account_keys()
            .get(usize::from(instruction.program_id_index));
        let mut decoded = None;
        if program == Some(&system_program::ID) {
            decoded = bincode::deserialize::<SystemInstruction>(&instruction.data).ok();
        }

        for (position, index) in instruction.accounts.iter().map(|index| usize::from(*index)).enumerate() {
            match decoded {
                Some(SystemInstruction::Transfer { .. }) if position == RECIPIENT => funded.insert(index),
                Some(SystemInstruction::CreateAccount { .. } | SystemInstruction::CreateAccountWithSeed { .. })
                    if position == RECIPIENT && !read.contains(&index) =>
                {
                    created.insert(index)
                }
                _ => read.insert(index),
            };
        }
    }

    // Instructions that follow a creation see only what the transaction has put there.
    &(&funded - &read) | &created
}

#[cfg(test)]
mod tests {
    use super::*;
    use solana_message::{Instruction, Message};
    use solana_system_interface::instruction::{assign, create_account, transfer};

    const PAYER: Pubkey = Pubkey::new_from_array([1; 32]);
    const OTHER: Pubkey = Pubkey::new_from_array([2; 32]);

    fn funded(instructions: &[Instruction]) -> Vec<Pubkey> {
        let message = VersionedMessage::Legacy(Message::new(instructions, Some(&PAYER)));
        funded_indexes(&message)
            .into_iter()
            .map(|index| message.static_account_keys()[index])
            .collect()
    }

    #[test]
    fn only_an_account_whose_earlier_state_does_not_matter_counts_as_funded() {
        let (pay, create) = (
            transfer(&PAYER, &OTHER, 1),
            create_account(&PAYER, &OTHER, 1, 0, &PAYER),
        );
        let read = assign(&OTHER, &PAYER);
        assert_eq!(funded(&[pay.clone(), pay.clone()]), [OTHER]);
        assert_eq!(funded(&[create.clone(), read.clone()]), [OTHER]);

        assert_eq!(funded(&[pay, read.clone()]), []);
        assert_eq!(funded(&[read, create]), []);
        assert_eq!(funded(&[transfer(&OTHER, &PAYER, 1)]), []);
    }
}
