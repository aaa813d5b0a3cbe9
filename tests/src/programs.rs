//! An SBPF v3 program, the instructions that deploy and upgrade it, and version 1 transactions that carry them.

use solana_instruction::{AccountMeta, Instruction};
use solana_keypair::Keypair;
use solana_message::{Message, VersionedMessage, v1};
use solana_sdk_ids::{
    bpf_loader_upgradeable::ID as LOADER,
    system_program,
    sysvar::{clock, rent},
};
use solana_signer::Signer as _;
use solana_system_interface::instruction::create_account;
use solana_transaction::versioned::VersionedTransaction;
use sundog_types::{Hash, Pubkey, sbpf};

/// More than the rent of any account here.
const LAMPORTS: u64 = 1_000_000_000;
/// The lengths of the loader's state in a buffer account and in a program account.
const BUFFER_BYTES: u64 = 37;
const PROGRAM_BYTES: u64 = 36;

/// The smallest SBPF v3 program. It returns `code`.
#[must_use]
pub fn sbpf_v3(code: u8) -> Vec<u8> {
    sbpf::elf(&[sbpf::set(0, code.into()), sbpf::EXIT])
}

/// The accounts of a deployment. The payer is also the upgrade authority.
pub struct Deployment {
    pub payer: Pubkey,
    pub program: Pubkey,
    pub buffer: Pubkey,
}

impl Deployment {
    /// Deploys a small program. The payer, the program and the buffer must sign.
    #[must_use]
    pub fn deploy(&self, elf: &[u8]) -> Vec<Instruction> {
        let written = [self.payer, self.data(), self.program, self.buffer];
        let deploy = self.call(
            &(2_u32, elf.len() as u64),
            &written,
            &[rent::ID, clock::ID, system_program::ID],
        );
        let create = create_account(&self.payer, &self.program, LAMPORTS, PROGRAM_BYTES, &LOADER);
        [self.fill_buffer(elf), vec![create, deploy]].concat()
    }

    /// Replaces the program with one of the same size. The payer and the buffer must sign.
    #[must_use]
    pub fn upgrade(&self, elf: &[u8]) -> Vec<Instruction> {
        let written = [self.data(), self.program, self.buffer, self.payer];
        [
            self.fill_buffer(elf),
            vec![self.call(&3_u32, &written, &[rent::ID, clock::ID])],
        ]
        .concat()
    }

    fn fill_buffer(&self, elf: &[u8]) -> Vec<Instruction> {
        vec![
            create_account(
                &self.payer,
                &self.buffer,
                LAMPORTS,
                BUFFER_BYTES + elf.len() as u64,
                &LOADER,
            ),
            self.call(&0_u32, &[self.buffer], &[]),
            self.call(&(1_u32, 0_u32, elf), &[self.buffer], &[]),
        ]
    }

    fn data(&self) -> Pubkey {
        Pubkey::find_program_address(&[self.program.as_ref()], &LOADER).0
    }

    /// An instruction of the loader. Each takes the authority last.
    fn call(&self, data: &impl serde::Serialize, written: &[Pubkey], read: &[Pubkey]) -> Instruction {
        let written = written.iter().map(|key| AccountMeta::new(*key, *key == self.payer));
        let read = read
            .iter()
            .chain([&self.payer])
            .map(|key| AccountMeta::new_readonly(*key, *key == self.payer));
        Instruction::new_with_bincode(LOADER, data, written.chain(read).collect())
    }
}

/// A version 1 transaction with generous limits and a priority fee of 100 lamports. The first signer pays.
///
/// # Panics
/// If the signers are not those that the instructions need.
#[must_use]
pub fn version_1(instructions: &[Instruction], signers: &[&Keypair], blockhash: Hash) -> VersionedTransaction {
    let Message {
        header,
        account_keys,
        instructions,
        ..
    } = Message::new(instructions, Some(&signers[0].pubkey()));
    let config = v1::TransactionConfig::empty()
        .with_priority_fee(100)
        .with_compute_unit_limit(1_400_000);
    let config = config.with_loaded_accounts_data_size_limit(4_000_000);
    let message = v1::Message {
        header,
        config,
        lifetime_specifier: blockhash,
        account_keys,
        instructions,
    };
    VersionedTransaction::try_new(VersionedMessage::V1(message), signers).expect("all signers are there")
}
