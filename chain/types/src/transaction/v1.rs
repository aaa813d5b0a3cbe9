//! Version 1 transactions (SIMD-0385): the message comes first and carries its own limits, and the signatures come last
//! (protocol/banks.md#version-1).

use super::DecodeError;
use crate::cost::{LOADED_BYTES_MAX, UNITS_MAX};
use crate::read::{ReadError, Reader};
use solana_message::{
    MessageHeader, VersionedMessage,
    compiled_instruction::CompiledInstruction,
    v1::{MAX_TRANSACTION_SIZE, Message, TransactionConfig, TransactionConfigMask, V1_PREFIX},
};
use solana_transaction::versioned::VersionedTransaction;

/// The most bytes of a version 1 transaction.
pub const V1_BYTES_MAX: usize = MAX_TRANSACTION_SIZE;
pub(super) const SIGNATURE_BYTES: usize = 64;
/// The account keys follow the version, the header, the config mask, the blockhash and two counts.
pub(super) const KEYS_OFFSET: usize = 1 + 3 + 4 + 32 + 2;
const DEFAULT_HEAP_BYTES: u32 = 32 << 10;

/// The limits and priority fee of a version 1 message, with defaults and caps applied.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Requested {
    /// In lamports, for the whole transaction.
    pub priority_fee: u64,
    pub units: u32,
    pub loaded_bytes: u32,
    pub heap_bytes: u32,
}

impl Requested {
    /// Reads a message's config. An absent value is 0, except for the heap.
    #[must_use]
    pub fn of(config: &TransactionConfig) -> Self {
        Self {
            priority_fee: config.priority_fee.unwrap_or(0),
            units: config.compute_unit_limit.unwrap_or(0).min(UNITS_MAX),
            loaded_bytes: config
                .loaded_accounts_data_size_limit
                .unwrap_or(0)
                .min(LOADED_BYTES_MAX),
            heap_bytes: config.heap_size.unwrap_or(DEFAULT_HEAP_BYTES),
        }
    }

    /// The priority fee per compute unit, in micro-lamports. Like Agave, it gives 0 if there is no such number.
    #[must_use]
    pub fn unit_price(self) -> u64 {
        let price = (u128::from(self.priority_fee) * 1_000_000).checked_div(self.units.into());
        price.and_then(|price| price.try_into().ok()).unwrap_or(0)
    }
}

/// Whether a version 1 transaction starts here. In older versions, the same byte would announce 129 signatures.
pub(super) fn is_at(bytes: &[u8]) -> bool {
    bytes.first() == Some(&V1_PREFIX)
}

pub(super) fn decode(reader: &mut Reader<'_>) -> Result<VersionedTransaction, DecodeError> {
    let [
        _version,
        num_required_signatures,
        num_readonly_signed_accounts,
        num_readonly_unsigned_accounts,
    ] = reader.array()?;
    let header = MessageHeader {
        num_required_signatures,
        num_readonly_signed_accounts,
        num_readonly_unsigned_accounts,
    };
    let mask = TransactionConfigMask(reader.u32()?);
    if mask.has_unknown_bits() || mask.has_invalid_priority_fee_bits() {
        return Err(DecodeError::ConfigMask(mask.0));
    }
    let lifetime_specifier = reader.hash()?;
    let [instruction_count, key_count] = reader.array()?;
    let account_keys = reader.items(key_count.into(), Reader::pubkey)?;
    let config = TransactionConfig {
        priority_fee: mask.has_priority_fee().then(|| reader.u64()).transpose()?,
        compute_unit_limit: mask.has_compute_unit_limit().then(|| reader.u32()).transpose()?,
        loaded_accounts_data_size_limit: mask.has_loaded_accounts_data_size().then(|| reader.u32()).transpose()?,
        heap_size: mask.has_heap_size().then(|| reader.u32()).transpose()?,
    };
    let headers = reader.items(instruction_count.into(), Reader::array)?;
    let instructions = headers
        .into_iter()
        .map(|header| instruction(reader, header))
        .collect::<Result<_, _>>()?;
    let signatures = reader.items(num_required_signatures.into(), Reader::signature)?;
    let message = VersionedMessage::V1(Message {
        header,
        config,
        lifetime_specifier,
        account_keys,
        instructions,
    });
    Ok(VersionedTransaction { signatures, message })
}

fn instruction(reader: &mut Reader<'_>, header: [u8; 4]) -> Result<CompiledInstruction, ReadError> {
    let [program_id_index, account_count, length @ ..] = header;
    let accounts = reader.bytes(account_count.into())?.to_vec();
    let data = reader.bytes(u16::from_le_bytes(length).into())?.to_vec();
    Ok(CompiledInstruction {
        program_id_index,
        accounts,
        data,
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        Hash, Pubkey, Signature,
        entry::{Entry, decode_batch, encode_batch},
        transaction::{
            decode_transaction, decode_whole_transaction, encode_transaction, encoded_length, first_signature,
            fits_size_limit,
        },
    };
    use proptest::{collection::vec, option, prelude::*};

    fn transaction() -> impl Strategy<Value = VersionedTransaction> {
        let limit = || option::of(any::<u32>());
        let config = (option::of(any::<u64>()), limit(), limit(), limit()).prop_map(|values| TransactionConfig {
            priority_fee: values.0,
            compute_unit_limit: values.1,
            loaded_accounts_data_size_limit: values.2,
            heap_size: values.3,
        });
        let instruction = (any::<u8>(), vec(any::<u8>(), 0..5), vec(any::<u8>(), 0..600)).prop_map(
            |(program_id_index, accounts, data)| CompiledInstruction {
                program_id_index,
                accounts,
                data,
            },
        );
        let keys = vec(any::<[u8; 32]>().prop_map(Pubkey::from), 0..70);
        (1..14_u8, config, keys, vec(instruction, 0..6)).prop_map(|(signers, config, account_keys, instructions)| {
            let header = MessageHeader {
                num_required_signatures: signers,
                ..MessageHeader::default()
            };
            let lifetime_specifier = Hash::new_from_array([9; 32]);
            let message = Message {
                header,
                config,
                lifetime_specifier,
                account_keys,
                instructions,
            };
            let signatures = (0..signers).map(|byte| Signature::from([byte; 64])).collect();
            VersionedTransaction {
                signatures,
                message: VersionedMessage::V1(message),
            }
        })
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(128))]

        #[test]
        fn what_the_sdk_encodes_is_decoded_with_its_signed_part(transaction in transaction()) {
            let bytes = encode_transaction(&transaction);
            let decoded = decode_whole_transaction(&bytes).expect("it decodes");
            prop_assert_eq!(decoded.message_bytes(&bytes), transaction.message.serialize());
            prop_assert_eq!(first_signature(&bytes), Some(transaction.signatures[0]));
            prop_assert_eq!(encoded_length(&transaction), bytes.len());
            if let Some(payer) = transaction.message.static_account_keys().first() {
                prop_assert_eq!(crate::transaction::fee_payer(&bytes), Some(*payer));
            }
            prop_assert_eq!(fits_size_limit(&transaction), bytes.len() <= 4_096);
            prop_assert_eq!(decoded.transaction, transaction);
        }

        #[test]
        fn it_survives_an_entry_batch_and_the_ledgers_serde_form(transactions in vec(transaction(), 1..3)) {
            let stored = bincode::serialize(&transactions).expect("it encodes");
            prop_assert_eq!(&bincode::deserialize::<Vec<VersionedTransaction>>(&stored).expect("it decodes"), &transactions);
            let entries = vec![Entry { transactions, ..Entry::default() }, Entry::default()];
            prop_assert_eq!(decode_batch(&encode_batch(&entries)), Ok(entries));
        }

        #[test]
        fn a_truncated_one_is_refused(transaction in transaction(), cut in any::<prop::sample::Index>()) {
            let bytes = encode_transaction(&transaction);
            prop_assert!(decode_transaction(&bytes[..cut.index(bytes.len())]).is_err());
        }

        #[test]
        fn an_altered_one_is_refused_or_encodes_to_its_own_bytes(transaction in transaction(), at in 1..48_usize, byte: u8) {
            let mut bytes = encode_transaction(&transaction);
            bytes[at] = byte;
            if let Ok(decoded) = decode_transaction(&bytes) {
                prop_assert_eq!(&encode_transaction(&decoded.transaction), &bytes[..decoded.length]);
            }
        }
    }

    #[test]
    fn a_mask_with_an_unknown_bit_or_half_a_fee_is_refused() {
        for mask in [0b1, 0b10, 0b10_0000, 1 << 31] {
            let bytes = [&[V1_PREFIX, 1, 0, 0], &u32::to_le_bytes(mask)[..], &[0; 200]].concat();
            assert_eq!(decode_transaction(&bytes), Err(DecodeError::ConfigMask(mask)));
        }
    }

    #[test]
    fn absent_limits_are_zero_and_large_ones_are_capped() {
        let absent = Requested::of(&TransactionConfig::empty().with_priority_fee(7));
        assert_eq!(
            absent,
            Requested {
                priority_fee: 7,
                units: 0,
                loaded_bytes: 0,
                heap_bytes: 32_768
            }
        );
        assert_eq!(absent.unit_price(), 0);
        let config = TransactionConfig::empty()
            .with_priority_fee(2_800)
            .with_compute_unit_limit(u32::MAX);
        let large = Requested::of(&config.with_loaded_accounts_data_size_limit(u32::MAX));
        assert_eq!(
            (large.units, large.loaded_bytes, large.unit_price()),
            (1_400_000, 67_108_864, 2_000)
        );
    }
}
