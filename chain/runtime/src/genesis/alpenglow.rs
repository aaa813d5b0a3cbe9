//! The accounts that Alpenglow keeps, and a genesis that runs it from the start (protocol/alpenglow.md#accounts).

use super::{GenesisConfig, rent::genesis_rent};
use crate::rules::{Rules, SlotTime, activation};
use serde::{Deserialize, Serialize};
use solana_account::{Account, ReadableAccount};
use solana_sdk_ids::{feature, system_program, vote};
use std::{sync::LazyLock, time::Duration};
use sundog_types::{
    ConsensusKind, Pubkey,
    alpenglow::{GATE, GENESIS_CERTIFICATE_SEED, address_of},
};

/// The feature gate of Alpenglow.
pub const ALPENGLOW_GATE: Pubkey = GATE;
/// The refusal of a chain that began under Tower BFT and has Alpenglow's gate.
pub(crate) const MIGRATION: &str = "alpenglow as a migration from Tower BFT";

pub(crate) static CERTIFICATE: LazyLock<Pubkey> = LazyLock::new(|| address_of(GENESIS_CERTIFICATE_SEED));
pub(crate) static CLOCK: LazyLock<Pubkey> = LazyLock::new(|| address_of(b"alpenclock"));
pub(crate) static BUDGETS: LazyLock<Pubkey> = LazyLock::new(|| address_of(b"vote_reward_account"));
pub(crate) static DELEGATED: LazyLock<Pubkey> = LazyLock::new(|| address_of(b"reward_epoch_delegated_stakes"));

/// A new vote account can pay for its tickets for this long.
const FUNDED_FOR: Duration = Duration::from_secs(365 * 24 * 3_600);
/// However long the epochs are, it can pay for this many.
const FUNDED_EPOCHS_MIN: u64 = 100;
/// The most that all vote accounts together get for tickets, so that the supply stays far below 2^64 lamports.
const FUNDS_MAX: u64 = 4_000_000_000_000_000_000;

/// The inflation that votes can earn in an epoch.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Budget {
    pub(crate) lamports: u64,
    pub(crate) slots: u64,
    pub(crate) epoch: u64,
}

/// The data at [`BUDGETS`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Budgets {
    pub(crate) current: Budget,
    pub(crate) previous: Option<Budget>,
}

/// A system account with this data and the least balance under the default rent, whatever the chain's is.
pub(crate) fn exempt_by_default(data: Vec<u8>) -> Account {
    let lamports = genesis_rent().minimum_balance(data.len());
    Account {
        lamports,
        data,
        owner: system_program::ID,
        executable: false,
        rent_epoch: 0,
    }
}

/// Whether the account at [`CERTIFICATE`] says that Alpenglow began in slot 0.
pub(crate) fn began_at_genesis(certificate: Option<&impl ReadableAccount>) -> bool {
    certificate.is_some_and(|account| account.data().starts_with(&[0; 8]))
}

impl GenesisConfig {
    /// The chain's consensus protocol.
    #[must_use]
    pub fn consensus(&self) -> ConsensusKind {
        if self.is_alpenglow() {
            ConsensusKind::Alpenglow
        } else {
            ConsensusKind::Tower
        }
    }

    /// Whether the chain runs Alpenglow instead of Tower BFT.
    #[must_use]
    pub fn is_alpenglow(&self) -> bool {
        let has_gate = self
            .accounts
            .get(&ALPENGLOW_GATE)
            .is_some_and(|gate| feature::check_id(&gate.owner));
        has_gate && Rules::of(self) == Rules::V4_4
    }

    /// Whether the chain would begin under Tower BFT, and switch to Alpenglow later.
    pub(crate) fn needs_consensus_migration(&self) -> bool {
        let is_active = self.accounts.get(&ALPENGLOW_GATE).and_then(activation).is_some();
        let begins_with_alpenglow = is_active && began_at_genesis(self.accounts.get(&CERTIFICATE));
        self.is_alpenglow() && !begins_with_alpenglow
    }

    /// Adds what Alpenglow needs besides its gate. Agave's fixed 160 SOL would last a cluster with short epochs only
    /// minutes, so the money for tickets depends on the length of an epoch.
    pub(super) fn prepare_alpenglow(&mut self) {
        self.poh_config.hashes_per_tick = None;
        // Slot 0, a zero block id, a zero signature, and a bitmap of three bytes without signers.
        let certificate = [&[0; 8 + 32 + 192][..], &3_u64.to_le_bytes(), &[0; 3]].concat();
        self.accounts.insert(*CERTIFICATE, exempt_by_default(certificate));
        let slots = self.epoch_schedule.slots_per_epoch;
        let budgets = Budgets {
            current: Budget {
                slots,
                ..Budget::default()
            },
            previous: None,
        };
        self.accounts.insert(
            *BUDGETS,
            exempt_by_default(bincode::serialize(&budgets).expect("numbers encode")),
        );

        let epoch_ns = self.nanoseconds_per_slot().saturating_mul(slots.into()).max(1);
        let epochs = u64::try_from(FUNDED_FOR.as_nanos() / epoch_ns)
            .unwrap_or(u64::MAX)
            .max(FUNDED_EPOCHS_MIN);
        let ticket = SlotTime::of_genesis(self.slot_duration(), None, 1.0).ticket_lamports();
        let voters: Vec<&mut Account> = self
            .accounts
            .values_mut()
            .filter(|each| vote::check_id(&each.owner))
            .collect();
        let funds = epochs
            .saturating_mul(ticket)
            .min(FUNDS_MAX / voters.len().max(1) as u64);
        voters
            .into_iter()
            .for_each(|account| account.lamports = account.lamports.saturating_add(funds));
    }
}
