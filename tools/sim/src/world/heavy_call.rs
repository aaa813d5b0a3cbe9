//! Transactions that use as many compute units as a test asks for. They only count down, which takes the simulator far
//! less time than its hosts are charged.

use super::host::cpu::program_time;
use solana_account::Account;
use solana_instruction::Instruction;
use solana_keypair::Keypair;
use solana_sdk_ids::bpf_loader;
use solana_transaction::versioned::VersionedTransaction;
use std::time::Duration;
use sundog_runtime::genesis::minimum_lamports;
use sundog_types::{Hash, Pubkey, payments, sbpf};

const SMALL: Pubkey = Pubkey::new_from_array([0x51; 32]);
/// The same code, padded to the size of a typical Anchor program.
const LARGE: Pubkey = Pubkey::new_from_array([0x52; 32]);
const LARGE_BYTES: usize = 400_000;
/// Where the input of a call without accounts has the instruction's data.
const DATA_OFFSET: i16 = 16;
/// The units that the compute budget instructions and the code around the loop may use.
const OVERHEAD_UNITS: u32 = 400;

/// A call of a program that [`Setup::heavy_programs`](crate::Setup::heavy_programs) adds to the genesis.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
#[serde(deny_unknown_fields)]
pub struct HeavyCall {
    /// The compute units that it uses, to within a few hundred.
    pub units: u32,
    /// Its compute unit limit.
    pub requested: u32,
    /// Whether it calls the large program, which a host takes long to load.
    pub is_large: bool,
}

impl HeavyCall {
    /// A call of the small program, which requests what it uses.
    #[must_use]
    pub const fn new(units: u32) -> Self {
        Self {
            units,
            requested: units,
            is_large: false,
        }
    }

    /// How long a host at full speed takes to load the program and run `count` such calls.
    pub(crate) fn first_time(self, count: u32) -> Duration {
        program_time((self.units * count).into(), if self.is_large { LARGE_BYTES } else { 0 })
    }

    /// How long a host at full speed takes to run it, once the program is loaded.
    pub(crate) fn run_time(self) -> Duration {
        program_time(self.units.into(), 0)
    }

    /// The transaction, without a priority fee. `number` tells equal calls apart.
    #[must_use]
    pub fn sign(self, payer: &Keypair, number: u64, blockhash: Hash) -> VersionedTransaction {
        let rounds = u64::from(self.units.saturating_sub(OVERHEAD_UNITS) / 2).max(1);
        let program_id = if self.is_large { LARGE } else { SMALL };
        let data = [rounds, number].map(u64::to_le_bytes).concat();
        let [limit, _] = payments::budget(self.requested, 0);
        payments::signed(
            payer,
            &[
                limit,
                Instruction {
                    program_id,
                    accounts: Vec::new(),
                    data,
                },
            ],
            blockhash,
        )
    }
}

pub(super) fn programs() -> [(Pubkey, Account); 2] {
    let code = [
        &[sbpf::load(0, 1, DATA_OFFSET)],
        &sbpf::repeat(0, &[])[..],
        &[sbpf::EXIT],
    ]
    .concat();
    let small = sbpf::elf(&code);
    let mut large = small.clone();
    large.resize(LARGE_BYTES, 0);

    [(SMALL, small), (LARGE, large)].map(|(address, data)| {
        let lamports = minimum_lamports(data.len());
        (
            address,
            Account {
                lamports,
                data,
                owner: bpf_loader::ID,
                executable: true,
                rent_epoch: u64::MAX,
            },
        )
    })
}
