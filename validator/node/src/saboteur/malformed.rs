//! Malformed programs, each small enough to be deployed by one transaction.

use solana_instruction::{AccountMeta, Instruction};
use solana_sdk_ids::{bpf_loader_upgradeable::ID as LOADER, system_program, sysvar};
use solana_system_interface::instruction::{create_account_with_seed, transfer};
use sundog_runtime::Rules;
use sundog_types::{Pubkey, sbpf};

/// The bytes of the loader's own state in a buffer, and in a program's account.
const BUFFER_STATE: u64 = 37;
const PROGRAM_STATE: u64 = 36;
/// More than the rent of either.
const LAMPORTS: u64 = 10_000_000;

/// The smallest ELF file that these rules deploy. Its program returns 0.
fn elf(rules: Rules) -> Vec<u8> {
    let code = [sbpf::set(0, 0), sbpf::EXIT];
    match rules {
        Rules::V3_1 => sbpf::elf_v0(&code),
        Rules::V4_4 => sbpf::elf(&code),
    }
}

/// Deploys that file with one byte changed, by its number. Number 0 changes none. The last instruction fails in any
/// case, so that nothing stays.
pub(super) fn deployment(payer: &Pubkey, rules: Rules, number: u64) -> Vec<Instruction> {
    let mut file = elf(rules);
    let length = file.len() as u64;
    // Neighbouring numbers change distant bytes, and in each pass by another value.
    file[(number.wrapping_mul(7) % length) as usize] ^= number.div_ceil(length) as u8;

    let [buffer, program] = ["b", "p"].map(|seed| Pubkey::create_with_seed(payer, seed, &LOADER).expect("it is short"));
    let (data, _) = Pubkey::find_program_address(&[program.as_ref()], &LOADER);
    let loader_instruction = |data: &[&[u8]], writable: &[Pubkey], read: &[Pubkey]| {
        let writable = writable.iter().map(|key| AccountMeta::new(*key, key == payer));
        let read = read.iter().map(|key| AccountMeta::new_readonly(*key, key == payer));
        Instruction {
            program_id: LOADER,
            accounts: writable.chain(read).collect(),
            data: data.concat(),
        }
    };

    // The loader's `InitializeBuffer`, `Write` and `DeployWithMaxDataLen`.
    let [initialize, write, deploy] = [0_u32, 1, 2].map(u32::to_le_bytes);
    vec![
        create_account_with_seed(payer, &buffer, payer, "b", LAMPORTS, BUFFER_STATE + length, &LOADER),
        create_account_with_seed(payer, &program, payer, "p", LAMPORTS, PROGRAM_STATE, &LOADER),
        loader_instruction(&[&initialize], &[buffer], &[*payer]),
        loader_instruction(&[&write, &[0; 4], &length.to_le_bytes(), &file], &[buffer], &[*payer]),
        loader_instruction(
            &[&deploy, &length.to_le_bytes()],
            &[*payer, data, program, buffer],
            &[sysvar::rent::ID, sysvar::clock::ID, system_program::ID, *payer],
        ),
        transfer(payer, payer, u64::MAX),
    ]
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::test_harness::TestHarness;
    use solana_transaction_error::TransactionError::InstructionError;
    use sundog_types::payments;

    #[test]
    fn the_loader_deploys_the_valid_program_and_survives_malformed_ones() {
        let node = TestHarness::new(&[1]).node;
        let bank = node.bank_forks().root_bank();
        let fails_at = |number| {
            let transaction = payments::signed(
                &node.config.key,
                &deployment(&node.identity(), bank.rules(), number),
                bank.last_blockhash(),
            );
            assert!(bincode::serialized_size(&transaction).is_ok_and(|size| size < 1_150));
            let mut child = sundog_runtime::Bank::child(bank, bank.slot().next(), node.identity());
            match child.commit(child.execute(vec![transaction])).remove(0).meta.status {
                Err(InstructionError(index, _)) => index,
                other => panic!("number {number}: {other:?}"),
            }
        };
        // Instruction 4 is the deployment, and 5 the transfer that always fails.
        assert_eq!(fails_at(0), 5);
        let refused = (1..3_000).filter(|number| fails_at(number * 23) == 4).count();
        assert!((1_000..2_900).contains(&refused), "{refused}");
    }
}
