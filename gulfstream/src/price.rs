//! What a transaction pays the leader, and what it costs the block.

use borsh::BorshDeserialize as _;
use solana_compute_budget_interface::ComputeBudgetInstruction;
use solana_message::VersionedMessage;
use solana_sdk_ids::{
    bpf_loader, bpf_loader_deprecated, bpf_loader_upgradeable, compute_budget, ed25519_program, loader_v4,
    secp256k1_program, secp256r1_program, system_program,
};
use solana_transaction::versioned::VersionedTransaction;
use sundog_types::{
    Pubkey,
    cost::{
        Cost, ED25519_SIGNATURE, LAMPORTS_PER_SIGNATURE, LOADED_BYTES_MAX, SECP256K1_SIGNATURE, SECP256R1_SIGNATURE,
        UNITS_MAX, burnt_part,
    },
    transaction::Requested,
};

/// Units reserved for an instruction if the transaction sets no limit, depending on the kind of program.
const UNITS_DEFAULT: u64 = 200_000;
const UNITS_DEFAULT_BUILTIN: u64 = 3_000;
/// What the nine bytes of a `SetComputeUnitPrice` instruction cost, rounded up.
const SET_PRICE_DATA_UNITS: u64 = 3;
/// Micro-lamports in a lamport.
const MICRO: u128 = 1_000_000;

/// What a transaction pays and costs, as far as its bytes show.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Price {
    /// Lamports that the leader earns: half of the base fee and all of the priority fee.
    pub reward_lamports: u64,
    /// Compute units that it may use, including those for signatures, locks and data.
    pub cost_units: u64,
    /// The units that its limit on loaded account data adds: 16,384 unless it sets one. They take no time to execute.
    pub loaded_data_units: u64,
}

impl Price {
    /// The order in which a leader takes transactions, higher first: millionths of a lamport per unit
    /// (protocol/gulfstream.md#leaders-ahead).
    #[must_use]
    pub fn priority(self) -> u64 {
        let scaled = u128::from(self.reward_lamports) * MICRO;
        u64::try_from(scaled / (u128::from(self.reserved_units()) + 1)).unwrap_or(u64::MAX)
    }

    /// The units that a leader reserves for it in a block.
    #[must_use]
    pub const fn reserved_units(self) -> u64 {
        self.cost_units + self.loaded_data_units
    }
}

/// Computes the price of a transaction. A malformed compute budget counts as absent: the bank will refuse the
/// transaction for it.
#[must_use]
pub fn price(transaction: &VersionedTransaction) -> Price {
    let message = &transaction.message;
    let budget = compute_budget_of(message);
    let precompiled = PrecompileSignatures::of(message);
    let signatures = transaction.signatures.len();

    let base_fee = LAMPORTS_PER_SIGNATURE * (signatures as u64 + precompiled.count);
    let cost = Cost::of(
        signatures,
        message.instructions(),
        write_locks(message),
        budget.units,
        budget.loaded_bytes,
    );
    Price {
        reward_lamports: (base_fee - burnt_part(base_fee)).saturating_add(budget.priority_fee),
        cost_units: cost.units() - cost.loaded_accounts + precompiled.units,
        loaded_data_units: cost.loaded_accounts,
    }
}

/// The signatures that a message has precompiles check. Each pays the base fee.
#[derive(Default)]
struct PrecompileSignatures {
    count: u64,
    units: u64,
}

impl PrecompileSignatures {
    fn of(message: &VersionedMessage) -> Self {
        let keys = message.static_account_keys();
        let mut total = Self::default();
        for instruction in message.instructions() {
            let units_each = match keys.get(usize::from(instruction.program_id_index)) {
                Some(&ed25519_program::ID) => ED25519_SIGNATURE,
                Some(&secp256k1_program::ID) => SECP256K1_SIGNATURE,
                Some(&secp256r1_program::ID) => SECP256R1_SIGNATURE,
                _ => continue,
            };
            let count = u64::from(instruction.data.first().copied().unwrap_or(0));
            total.count += count;
            total.units += count * units_each;
        }
        total
    }
}

/// The compute unit price that a transaction pays, in micro-lamports.
pub(crate) fn unit_price(transaction: &VersionedTransaction) -> u64 {
    compute_budget_of(&transaction.message).unit_price.unwrap_or(0)
}

/// The lowest compute unit price with which a transaction would rank above this priority, in micro-lamports.
pub(crate) fn unit_price_to_beat(transaction: &VersionedTransaction, priority: u64) -> u64 {
    let budget = compute_budget_of(&transaction.message);
    let price = price(transaction);
    let base_reward = price.reward_lamports - budget.priority_fee;
    let mut cost_units = price.reserved_units();

    // The instruction that sets a price has a cost of its own, and raises the default limit.
    let mut units = budget.units;
    if budget.unit_price.is_none() {
        if !budget.has_limit {
            units = (units + UNITS_DEFAULT_BUILTIN).min(UNITS_MAX.into());
        }
        cost_units += units - budget.units + SET_PRICE_DATA_UNITS;
    }

    let reward = ((u128::from(priority) + 1) * (u128::from(cost_units) + 1)).div_ceil(MICRO);
    let priority_fee = reward.saturating_sub(base_reward.into());
    if priority_fee == 0 {
        return 0;
    }
    // The fee is rounded up to whole lamports.
    let unit_price = (priority_fee - 1) * MICRO / u128::from(units.max(1)) + 1;
    u64::try_from(unit_price).unwrap_or(u64::MAX)
}

/// The compute units that a message requests, and what it offers for them.
pub(crate) struct ComputeBudget {
    pub(crate) units: u64,
    /// Whether the message sets `units` itself.
    has_limit: bool,
    /// In micro-lamports. `None` if the message would need another instruction to set it.
    unit_price: Option<u64>,
    /// In lamports, for all of the units.
    priority_fee: u64,
    /// The most bytes of accounts that it may load.
    loaded_bytes: u32,
}

/// A version 1 message has its budget in its config. Older versions use compute budget instructions.
pub(crate) fn compute_budget_of(message: &VersionedMessage) -> ComputeBudget {
    match message {
        VersionedMessage::V1(message) => {
            let requested = Requested::of(&message.config);
            ComputeBudget {
                units: requested.units.into(),
                has_limit: true,
                unit_price: Some(requested.unit_price()),
                priority_fee: requested.priority_fee,
                loaded_bytes: requested.loaded_bytes,
            }
        }
        _ => budget_from_instructions(message),
    }
}

fn budget_from_instructions(message: &VersionedMessage) -> ComputeBudget {
    let keys = message.static_account_keys();
    let mut limit = None;
    let mut default_limit = 0;
    let mut unit_price = None;
    let mut loaded_bytes = LOADED_BYTES_MAX;
    for instruction in message.instructions() {
        let Some(program) = keys.get(usize::from(instruction.program_id_index)) else {
            continue;
        };
        default_limit += if is_builtin(program) {
            UNITS_DEFAULT_BUILTIN
        } else {
            UNITS_DEFAULT
        };
        if compute_budget::check_id(program) {
            // Like the bank, this ignores bytes after the instruction.
            match ComputeBudgetInstruction::deserialize(&mut instruction.data.as_slice()) {
                Ok(ComputeBudgetInstruction::SetComputeUnitLimit(units)) => limit = Some(units.into()),
                Ok(ComputeBudgetInstruction::SetComputeUnitPrice(price)) => unit_price = Some(price),
                Ok(ComputeBudgetInstruction::SetLoadedAccountsDataSizeLimit(bytes)) => loaded_bytes = bytes,
                _ => {}
            }
        }
    }

    let units = limit.unwrap_or(default_limit).min(UNITS_MAX.into());
    let priority_fee = (u128::from(unit_price.unwrap_or(0)) * u128::from(units)).div_ceil(MICRO);
    ComputeBudget {
        units,
        has_limit: limit.is_some(),
        unit_price,
        priority_fee: u64::try_from(priority_fee).unwrap_or(u64::MAX),
        loaded_bytes: loaded_bytes.min(LOADED_BYTES_MAX),
    }
}

/// Number of accounts that the header or a lookup marks as writable.
fn write_locks(message: &VersionedMessage) -> u64 {
    let header = message.header();
    let read_only =
        usize::from(header.num_readonly_signed_accounts) + usize::from(header.num_readonly_unsigned_accounts);
    let lookups = message.address_table_lookups().unwrap_or_default().iter();
    let loaded: usize = lookups.map(|lookup| lookup.writable_indexes.len()).sum();
    (message.static_account_keys().len().saturating_sub(read_only) + loaded) as u64
}

/// The vote program is left out, as in Agave, because it verifies BLS keys.
fn is_builtin(program: &Pubkey) -> bool {
    const BUILTINS: [Pubkey; 8] = [
        system_program::ID,
        compute_budget::ID,
        bpf_loader::ID,
        bpf_loader_deprecated::ID,
        bpf_loader_upgradeable::ID,
        loader_v4::ID,
        ed25519_program::ID,
        secp256k1_program::ID,
    ];
    BUILTINS.contains(program)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::samples::{self, Sample};

    #[track_caller]
    fn check(sample: Sample, reward_lamports: u64, cost_units: u64) {
        let transaction = samples::check(&samples::transfer(sample)).expect("good");
        assert_eq!(
            transaction.price(),
            Price {
                reward_lamports,
                cost_units,
                loaded_data_units: 16_384,
            }
        );
    }

    // A transfer has 2 write locks, 1 signature and 12 bytes of data; a limit and a price add 5 and 9 bytes.
    #[test]
    fn a_builtin_without_a_budget_gets_the_small_default_limit() {
        check(
            Sample {
                unit_limit: None,
                unit_price: 0,
                ..Sample::default()
            },
            2_500,
            3_000 + 720 + 600 + 3,
        );
    }

    #[test]
    fn the_priority_fee_is_the_price_times_the_limit_rounded_up() {
        let sample = Sample {
            unit_limit: Some(1_001),
            unit_price: 1_000,
            ..Sample::default()
        };
        check(sample, 2_500 + 2, 1_001 + 720 + 600 + 6);
    }

    #[test]
    fn the_limit_is_capped_and_no_price_overflows() {
        let sample = Sample {
            unit_limit: Some(u32::MAX),
            unit_price: u64::MAX,
            ..Sample::default()
        };
        let expected = (u128::from(u64::MAX) * 1_400_000)
            .div_ceil(1_000_000)
            .min(u128::from(u64::MAX));
        check(
            sample,
            u64::try_from(expected).expect("capped"),
            1_400_000 + 720 + 600 + 6,
        );
    }

    #[test]
    fn a_budget_instruction_may_have_trailing_bytes_but_is_ignored_if_truncated() {
        let sample = Sample {
            unit_limit: Some(1_000),
            unit_price: 1_000_000,
            ..Sample::default()
        };
        let reward_after = |change: fn(&mut Vec<u8>)| {
            let mut transaction = samples::check(&samples::transfer(sample))
                .expect("good")
                .transaction()
                .clone();
            let VersionedMessage::Legacy(message) = &mut transaction.message else {
                panic!("a legacy message")
            };
            for instruction in &mut message.instructions {
                change(&mut instruction.data);
            }
            price(&transaction).reward_lamports
        };
        assert_eq!(reward_after(|data| data.push(0)), 2_500 + 1_000);
        assert_eq!(reward_after(|data| data.truncate(4)), 2_500);
    }

    #[test]
    fn priority_rises_with_the_reward_and_falls_with_the_cost() {
        let cheap = Price {
            reward_lamports: 10,
            cost_units: 100,
            loaded_data_units: 0,
        };
        let expensive = Price {
            reward_lamports: 11,
            ..cheap
        };
        let small = Price {
            cost_units: 90,
            ..cheap
        };
        assert!(expensive.priority() > cheap.priority() && small.priority() > cheap.priority());
    }

    proptest::proptest! {
        #[test]
        fn the_price_to_beat_a_priority_is_the_lowest_that_does(limit in 1..=UNITS_MAX, priority in 0..1_000_000_000_000_u64) {
            let priced = |unit_price| {
                let sample = Sample { unit_limit: Some(limit), unit_price, ..Sample::default() };
                samples::check(&samples::transfer(sample)).expect("it is valid")
            };
            let winning = unit_price_to_beat(priced(0).transaction(), priority);

            proptest::prop_assert!(priced(winning).price().priority() > priority);
            proptest::prop_assert!(winning == 0 || priced(winning - 1).price().priority() <= priority);
        }
    }
}
