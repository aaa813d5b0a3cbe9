//! The accounts and arguments of each instruction of a transaction.

use base64::{Engine as _, engine::general_purpose::STANDARD};
use std::collections::HashSet;
use sundog_reports::queries::explanation::{InstructionAccount, InstructionDetails};
use sundog_types::{Pubkey, executed::ExecutedTransaction};

/// One entry for each instruction of the transaction's explanation, in the same order.
pub(crate) fn instruction_details(executed: &ExecutedTransaction) -> Vec<InstructionDetails> {
    let message = &executed.transaction.message;
    let keys: Vec<Pubkey> = executed.addresses().copied().collect();

    // A transaction that preflight refused may not have loaded its lookup tables.
    let key = |index: u8| keys.get(usize::from(index)).copied();
    let account = |index: &u8| InstructionAccount {
        address: key(*index).map_or_else(|| "not loaded".to_owned(), |address| address.to_string()),
        signer: message.is_signer(usize::from(*index)),
        writable: message.is_maybe_writable_with_reserved_addresses(usize::from(*index), None::<&HashSet<Pubkey>>),
    };

    let mut details = Vec::new();
    for (_, call) in super::call_tree(executed) {
        let addresses: Vec<Pubkey> = call
            .accounts
            .iter()
            .map(|index| key(*index).unwrap_or_default())
            .collect();
        let program = key(call.program_id_index);
        let decoded = program.and_then(|program| sundog_rpc::decode::instruction(&program, &addresses, &call.data));
        let accounts = call.accounts.iter().map(account).collect();
        details.push(InstructionDetails {
            accounts,
            data: STANDARD.encode(&call.data),
            decoded,
        });
    }
    details
}
