//! The cost model: what a transaction pays, and what it costs of its block (protocol/banks.md#costs). Banks enforce
//! it, and Gulf Stream orders transactions by it.

use solana_message::compiled_instruction::CompiledInstruction;

/// The fee per signature, in lamports.
pub const LAMPORTS_PER_SIGNATURE: u64 = 5_000;
/// The share of the base fees that is burnt, in percent.
const BURN_PERCENT: u64 = 50;
/// The most compute units that one transaction may use.
pub const UNITS_MAX: u32 = 1_400_000;
/// The most bytes of accounts that one transaction may load.
pub const LOADED_BYTES_MAX: u32 = 64 << 20;

/// What a signature costs that a precompile checks, in compute units.
pub const SECP256K1_SIGNATURE: u64 = 6_690;
/// The same for P-256.
pub const SECP256R1_SIGNATURE: u64 = 4_800;
/// The same for Ed25519, with strict verification.
pub const ED25519_SIGNATURE: u64 = 2_400;

const SIGNATURE: u64 = 720;
const WRITE_LOCK: u64 = 300;
/// Bytes of instruction data for one unit.
const DATA_BYTES: u64 = 4;
/// Accounts are loaded in pages, at this price each.
const LOADED_PAGE_BYTES: u64 = 32 << 10;
const LOADED_PAGE: u64 = 8;

/// What a transaction costs of its block, in compute units by part.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Cost {
    /// Its signatures, and those that it has precompiles check.
    pub signatures: u64,
    /// The accounts that it asks to write.
    pub write_locks: u64,
    pub data: u64,
    /// What its programs use.
    pub programs: u64,
    /// The accounts that it loads.
    pub loaded_accounts: u64,
    /// Bytes that it allocates for new accounts. They have a limit of their own.
    pub allocated_bytes: u64,
    /// Whether it is a simple vote under the 3.1 rules, where all cost the same and share a limit of their own.
    pub is_vote: bool,
}

impl Cost {
    /// The cost of a simple vote, whatever it does.
    pub const VOTE: Self = Self {
        signatures: SIGNATURE,
        write_locks: 2 * WRITE_LOCK,
        data: 0,
        programs: 2_100,
        loaded_accounts: LOADED_PAGE,
        allocated_bytes: 0,
        is_vote: true,
    };

    /// The units that count.
    #[inline]
    #[must_use]
    pub const fn units(&self) -> u64 {
        self.signatures + self.write_locks + self.data + self.programs + self.loaded_accounts
    }

    /// The cost of a transaction without precompiles and allocations, whose programs use `units`.
    #[inline]
    #[must_use]
    pub fn of(
        signatures: usize,
        instructions: &[CompiledInstruction],
        write_locks: u64,
        units: u64,
        loaded_bytes: u32,
    ) -> Self {
        let data: usize = instructions.iter().map(|instruction| instruction.data.len()).sum();
        Self {
            signatures: SIGNATURE * signatures as u64,
            write_locks: WRITE_LOCK * write_locks,
            data: data as u64 / DATA_BYTES,
            programs: units,
            loaded_accounts: u64::from(loaded_bytes).div_ceil(LOADED_PAGE_BYTES) * LOADED_PAGE,
            ..Self::default()
        }
    }
}

/// The part of a base fee that is burnt. The leader gets the rest.
#[must_use]
pub const fn burnt_part(base_fee: u64) -> u64 {
    base_fee * BURN_PERCENT / 100
}
