//! Turns what the parser of Agave 4.2.2 shows for an instruction into what Agave 4.4 shows.
//!
//! The 4.4 parser needs a newer Rust than this workspace. Remove this module when `solana-transaction-status` is updated.

mod confidential;
mod stake;

use solana_message::{AccountKeys, compiled_instruction::CompiledInstruction};
use solana_transaction_status::{
    EncodedTransaction, EncodedTransactionWithStatusMeta, InnerInstructions, UiInnerInstructions, UiInstruction,
    UiMessage, UiParsedInstruction, VersionedTransactionWithStatusMeta, option_serializer::OptionSerializer,
};

/// Revises the top-level and inner instructions of a transaction in `jsonParsed`.
pub(super) fn revise_transaction(
    shown: &mut EncodedTransactionWithStatusMeta,
    source: &VersionedTransactionWithStatusMeta,
) {
    let EncodedTransaction::Json(transaction) = &mut shown.transaction else {
        return;
    };
    let UiMessage::Parsed(message) = &mut transaction.message else {
        return;
    };
    let keys = source.account_keys();
    for (shown, instruction) in message
        .instructions
        .iter_mut()
        .zip(source.transaction.message.instructions())
    {
        revise(shown, instruction, &keys);
    }
    if let Some(OptionSerializer::Some(groups)) = shown.meta.as_mut().map(|meta| &mut meta.inner_instructions) {
        for (shown, group) in groups.iter_mut().zip(source.meta.inner_instructions.iter().flatten()) {
            revise_inner(shown, group, &keys);
        }
    }
}

/// Revises the instructions that one top-level instruction invoked.
pub(crate) fn revise_inner(shown: &mut UiInnerInstructions, group: &InnerInstructions, keys: &AccountKeys<'_>) {
    for (shown, inner) in shown.instructions.iter_mut().zip(&group.instructions) {
        revise(shown, &inner.instruction, keys);
    }
}

pub(crate) fn revise(shown: &mut UiInstruction, instruction: &CompiledInstruction, keys: &AccountKeys<'_>) {
    let UiInstruction::Parsed(shown) = shown else { return };
    if keys.get(instruction.program_id_index.into()) == Some(&solana_sdk_ids::stake::ID) {
        stake::revise(shown, instruction, keys);
    } else if let UiParsedInstruction::Parsed(shown) = shown
        && shown.program == "spl-token"
    {
        confidential::revise(&mut shown.parsed, &instruction.accounts, keys);
    }
}
