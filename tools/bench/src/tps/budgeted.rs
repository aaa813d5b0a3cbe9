//! Transactions with a compute budget and a priority fee, in the two versions that wallets send.

use solana_instruction::Instruction;
use solana_keypair::Keypair;
use solana_message::{Message, VersionedMessage, v0, v1};
use solana_signer::Signer as _;
use solana_transaction::versioned::VersionedTransaction;
use sundog_types::{Hash, payments};

/// In micro-lamports for a compute unit.
const PRICE: u64 = 1_000;
/// Enough for the token programs. A v1 transaction that sets no limit may load nothing.
const LOADED_BYTES: u32 = 1 << 20;

pub(super) fn version_0(
    payer: &Keypair,
    instructions: &[Instruction],
    units: u32,
    blockhash: Hash,
) -> VersionedTransaction {
    let all = [&payments::budget(units, PRICE)[..], instructions].concat();
    let message = v0::Message::try_compile(&payer.pubkey(), &all, &[], blockhash).expect("it has few accounts");
    sign(payer, VersionedMessage::V0(message))
}

pub(super) fn version_1(
    payer: &Keypair,
    instructions: &[Instruction],
    units: u32,
    blockhash: Hash,
) -> VersionedTransaction {
    let Message {
        header,
        account_keys,
        instructions,
        ..
    } = Message::new(instructions, Some(&payer.pubkey()));
    let config = v1::TransactionConfig::empty()
        .with_priority_fee(u64::from(units) * PRICE / 1_000_000)
        .with_compute_unit_limit(units)
        .with_loaded_accounts_data_size_limit(LOADED_BYTES);
    sign(
        payer,
        VersionedMessage::V1(v1::Message {
            header,
            config,
            lifetime_specifier: blockhash,
            account_keys,
            instructions,
        }),
    )
}

fn sign(payer: &Keypair, message: VersionedMessage) -> VersionedTransaction {
    VersionedTransaction::try_new(message, &[payer]).expect("the payer is the only signer")
}
