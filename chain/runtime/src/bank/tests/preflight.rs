//! Preflights that share a batch do not affect each other.

use super::*;
use solana_sdk_ids::{compute_budget, system_program};
use solana_system_interface::instruction as system;

const SOL: u64 = 1_000_000_000;

/// Accounts 100 to 103 hold 10 SOL each.
fn funded_bank() -> Bank {
    let mut bank = next(&start(&localnet(8_192)));
    for number in 100..104 {
        let account = solana_account::AccountSharedData::empty(10 * SOL, &system_program::ID);
        bank.state.store_minted(address(number), account);
    }
    bank
}

#[test]
fn a_transaction_that_depends_on_an_earlier_one_gets_no_answer() {
    let bank = funded_bank();
    let pay = |(from, to, sol): (u8, u8, u64)| {
        unsigned(
            &[system::transfer(&address(from), &address(to), sol * SOL)],
            &address(from),
            bank.last_blockhash(),
        )
    };
    // After the first, the second would fail and the third would succeed. On their own, it is the other way around.
    let batch = [
        (100, 110, 6),
        (100, 111, 6),
        (110, 112, 1),
        (101, 113, 11),
        (102, 114, 1),
    ]
    .map(pay);
    assert_eq!(
        bank.would_succeed(&batch),
        [Some(true), None, None, Some(false), Some(true)]
    );
    assert_eq!(bank.would_succeed(&batch[1..3]), [Some(true), Some(false)]);
    assert_eq!(bank.would_succeed(&[]), []);
}

#[test]
fn a_batch_requests_no_more_compute_units_than_one_transaction_may() {
    let bank = funded_bank();
    let requesting = |(payer, units): (u8, u32)| {
        let limit = Instruction::new_with_bytes(compute_budget::ID, &[&[2], &units.to_le_bytes()[..]].concat(), vec![]);
        unsigned(
            &[limit, system::allocate(&address(payer), 1)],
            &address(payer),
            bank.last_blockhash(),
        )
    };
    let batch = [(100, 1_000_000), (101, 400_001), (102, 400_000), (103, 1_000)].map(requesting);
    assert_eq!(bank.would_succeed(&batch), [Some(true), None, Some(true), None]);
}
