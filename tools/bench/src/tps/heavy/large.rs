//! `--load large`: calls that change one word of an account of the largest size. They use few compute units, but a
//! node copies and hashes the whole account, and keeps a version of it for every block above its root.

use super::program;
use crate::tps::{
    accounts::{Rounds, account, deploy},
    budgeted,
};
use solana_instruction::{AccountMeta, Instruction};
use solana_keypair::Keypair;
use solana_system_interface::MAX_PERMITTED_DATA_LENGTH;
use solana_transaction::versioned::VersionedTransaction;
use sundog_types::{Hash, Pubkey};

const ACCOUNTS: usize = 2;
const UNITS: u32 = 10_000;

pub(in crate::tps) struct LargeWrites {
    program: Pubkey,
    pub(in crate::tps) accounts: [Pubkey; ACCOUNTS],
}

impl LargeWrites {
    /// Adds the instructions that create the accounts to `rounds`.
    pub(in crate::tps) fn new(faucet: Pubkey, rounds: &mut Rounds) -> Self {
        let program = deploy(
            faucet,
            [Keypair::new(), Keypair::new()],
            &program::counter_elf(),
            rounds,
        );
        let accounts = std::array::from_fn(|_| {
            let (address, create) = account(faucet, &Keypair::new(), MAX_PERMITTED_DATA_LENGTH as usize, program);
            rounds[0].push(vec![create]);
            address
        });
        Self { program, accounts }
    }

    /// The call with this number. The program ignores its data, which only makes it differ from the others.
    pub(in crate::tps) fn sign(&self, payer: &Keypair, number: u64, blockhash: Hash) -> VersionedTransaction {
        let accounts = vec![AccountMeta::new(self.accounts[number as usize % ACCOUNTS], false)];
        let count = Instruction {
            program_id: self.program,
            accounts,
            data: number.to_le_bytes().into(),
        };
        budgeted::version_0(payer, &[count], UNITS, blockhash)
    }
}
