//! Plain system transfers: what the faucet, the benchmarks and the tests send.

use crate::{Hash, Pubkey};
use solana_instruction::Instruction;
use solana_keypair::Keypair;
use solana_message::{Message, VersionedMessage};
use solana_signer::Signer as _;
use solana_system_interface::instruction;
use solana_transaction::versioned::VersionedTransaction;

/// A signed transfer of `lamports` from `payer` to `to`.
#[must_use]
pub fn transfer(payer: &Keypair, to: &Pubkey, lamports: u64, blockhash: Hash) -> VersionedTransaction {
    signed(
        payer,
        &[instruction::transfer(&payer.pubkey(), to, lamports)],
        blockhash,
    )
}

/// A transaction that needs no other signature than the payer's.
#[must_use]
pub fn signed(payer: &Keypair, instructions: &[Instruction], blockhash: Hash) -> VersionedTransaction {
    let message = Message::new_with_blockhash(instructions, Some(&payer.pubkey()), &blockhash);
    let signature = payer.sign_message(&message.serialize());
    VersionedTransaction {
        signatures: vec![signature],
        message: VersionedMessage::Legacy(message),
    }
}

/// The compute budget program.
pub const COMPUTE_BUDGET: Pubkey = Pubkey::from_str_const("ComputeBudget111111111111111111111111111111");
/// More compute units than a transfer can use: the number is added to it.
const UNITS: u32 = 10_000;

/// The instructions that ask for compute units, and that bid a price for each, in micro-lamports.
#[must_use]
pub fn budget(units: u32, price: u64) -> [Instruction; 2] {
    [
        [&[2][..], &units.to_le_bytes()].concat(),
        [&[3][..], &price.to_le_bytes()].concat(),
    ]
    .map(|data| Instruction {
        program_id: COMPUTE_BUDGET,
        accounts: Vec::new(),
        data,
    })
}

/// As [`transfer`], but another transaction for every number below a million: without it, two equal payments on one
/// blockhash would be one transaction, and only one would be made.
#[must_use]
pub fn numbered_transfer(
    payer: &Keypair,
    to: &Pubkey,
    lamports: u64,
    (blockhash, number): (Hash, u32),
) -> VersionedTransaction {
    let [limit, _] = budget(UNITS + number % 1_000_000, 0);
    signed(
        payer,
        &[limit, instruction::transfer(&payer.pubkey(), to, lamports)],
        blockhash,
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn equal_payments_with_other_numbers_are_other_transactions() {
        let payer = Keypair::new_from_array([1; 32]);
        let pay = |number| numbered_transfer(&payer, &Pubkey::new_from_array([2; 32]), 5, (Hash::default(), number));
        assert_ne!(pay(1).signatures, pay(2).signatures);
    }
}
