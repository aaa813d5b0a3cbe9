//! Builds a genesis from validators, accounts and rules.

pub mod accounts;
pub(crate) mod builds;
pub mod outside_stake;
pub mod pace;
pub mod plan;
pub mod stake_authority;

use self::accounts::Brought;
use crate::flags::{
    chain_settings,
    feature_choice::{FeatureChoice, rent_of},
};
use anyhow::{Context as _, bail};
use clap::ValueEnum;
use serde::{Deserialize, Serialize};
use solana_account::Account;
use solana_address::Address;
use solana_epoch_schedule::EpochSchedule;
use solana_keypair::Keypair;
use solana_signer::Signer as _;
use std::ops::RangeInclusive;
use std::time::{Duration, SystemTime, UNIX_EPOCH};
use sundog_console::staking::{IDENTITY_SOL, StakedValidator};
use sundog_runtime::genesis::{
    BuildError, GenesisConfig, GenesisValidator, Inflation, LocalnetGenesis, MAX_GENESIS_BYTES, bls_key, leaders_ahead,
};
use sundog_types::LAMPORTS_PER_SOL;

/// The rents that a localnet can have. Without rent, its programs would have no lamports, and so would not exist.
pub(crate) const LAMPORTS_PER_BYTE: RangeInclusive<u64> = 1..=1_000_000;

/// How much new SOL a chain pays as staking rewards.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ValueEnum)]
#[serde(rename_all = "lowercase")]
pub enum InflationKind {
    /// No inflation: only transactions change balances.
    #[default]
    None,
    /// 0.01% per year.
    Pico,
    /// 8% in the first year, then decreasing, as on mainnet.
    Full,
}

impl InflationKind {
    pub(crate) fn rates(self) -> Inflation {
        match self {
            Self::None => Inflation::default(),
            Self::Pico => Inflation::PICO,
            Self::Full => Inflation::FULL,
        }
    }
}

/// The shortest epoch that the protocol knows.
const EPOCH_SLOTS_MIN: u64 = 32;
/// The longest epoch: more than twice that of the public clusters.
const EPOCH_SLOTS_MAX: u64 = 1_000_000;

/// Parses the length of an epoch from the command line.
pub fn epoch_slots(text: &str) -> Result<u64, String> {
    match text.parse() {
        Ok(slots @ EPOCH_SLOTS_MIN..=EPOCH_SLOTS_MAX) => Ok(slots),
        Ok(slots @ 0..EPOCH_SLOTS_MIN) => Err(format!(
            "an epoch of {slots} slots is shorter than the protocol allows; use {EPOCH_SLOTS_MIN} or more"
        )),
        Ok(slots) => Err(format!(
            "an epoch of {slots} slots is too long; use {EPOCH_SLOTS_MAX} or fewer"
        )),
        Err(_) => Err("it is not a number of slots".to_owned()),
    }
}

/// Which key of each validator signs its votes, and may withdraw from its vote account.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
pub enum AuthorizedVoter {
    /// The vote account's own keypair, which the validator must then have.
    #[default]
    VoteAccount,
    /// The identity, as with `solana-genesis`. The validator then needs only its vote account's address.
    Identity,
}

impl AuthorizedVoter {
    const fn key_of(self, founder: &StakedValidator) -> &Keypair {
        match self {
            Self::VoteAccount => &founder.vote,
            Self::Identity => &founder.identity,
        }
    }
}

/// The settings that a genesis is made from.
pub struct GenesisPlan {
    /// The validators from the start.
    pub founders: Vec<StakedValidator>,
    /// The account that hands out SOL.
    pub faucet: Address,
    pub slot: Duration,
    pub slots_per_epoch: u64,
    pub inflation: InflationKind,
    pub features: FeatureChoice,
    /// Hashes in a tick; `None` to sleep instead.
    pub hashes_per_tick: Option<u64>,
    /// What is there beside what every localnet has.
    pub brought: Brought,
}

impl GenesisPlan {
    /// Makes the genesis, created at the current time. `voter` chooses the keys that vote.
    pub fn build(&self, voter: AuthorizedVoter) -> anyhow::Result<GenesisConfig> {
        self.build_with_stakes(voter, |_| Keypair::new().pubkey())
    }

    /// The same, given the stake account of each vote account.
    pub(crate) fn build_with_stakes(
        &self,
        voter: AuthorizedVoter,
        stake: impl Fn(&Address) -> Address,
    ) -> anyhow::Result<GenesisConfig> {
        let now = SystemTime::now()
            .duration_since(UNIX_EPOCH)
            .context("the system clock is set before 1970")?;
        let settings = self.at(i64::try_from(now.as_secs())?, voter, stake);
        let mut genesis = self.under_rules(settings, &self.brought, voter)?;
        let with_warmup = EpochSchedule::custom(
            self.slots_per_epoch,
            genesis.epoch_schedule.leader_schedule_slot_offset,
            true,
        );
        if self.brought.epoch_warmup && genesis.first_slot >= with_warmup.first_normal_slot {
            genesis.epoch_schedule = with_warmup;
        }
        let bytes = bincode::serialized_size(&genesis)?;
        let max = MAX_GENESIS_BYTES as u64;
        if bytes > max {
            bail!("these accounts would make the genesis {bytes} bytes, and the limit is {max}; remove some");
        }
        Ok(genesis)
    }

    /// Whether a genesis was made from this plan: the plan would give the same one at that creation time and with those
    /// stake accounts. The hashes in a tick are measured on the machine that makes the plan, so they are compared only
    /// if they were `asked` for.
    pub fn made(&self, genesis: &GenesisConfig, asked: bool, voter: AuthorizedVoter) -> bool {
        let stakes = |vote: &Address| {
            // Apart from the vote account itself, only its stake account names it.
            let names = |account: &Account| account.data.windows(32).any(|bytes| bytes == vote.as_array());
            let stake = genesis
                .accounts
                .iter()
                .find(|(address, account)| *address != vote && names(account));
            stake.map(|(address, _)| *address).unwrap_or_default()
        };
        let mut again = self.at(genesis.creation_time, voter, stakes);
        // Earlier releases gave instant chains 64 ticks.
        self.set_ticks(&mut again, genesis.ticks_per_slot());
        if !asked {
            again.hashes_per_tick = genesis.poh_config.hashes_per_tick;
        }

        // Earlier releases knew another rent for mainnet.
        let kept_rent = self.features.lamports_per_byte().map(|_| rent_of(genesis));
        let mut brought = Brought {
            lamports_per_byte: self.brought.lamports_per_byte.or(kept_rent),
            ..self.brought.clone()
        };

        // They also had fewer feature gates by default.
        for gate in self.features.rules.gates() {
            if gate.is_recent_default() && !genesis.accounts.contains_key(&gate.id) {
                brought.deactivated.insert(gate.id);
            }
        }
        self.under_rules(again, &brought, voter)
            .is_ok_and(|again| again == *genesis)
    }

    fn under_rules(
        &self,
        mut genesis: LocalnetGenesis,
        brought: &Brought,
        voter: AuthorizedVoter,
    ) -> Result<GenesisConfig, BuildError> {
        let (mut rules, deactivated) = self.features.for_genesis(self.slot, brought);
        genesis.deactivated = deactivated;
        for founder in &self.founders {
            rules
                .bls_keys
                .insert(founder.vote.pubkey(), bls_key(voter.key_of(founder)));
        }
        genesis.build(&rules)
    }

    /// The settings for a genesis created at some time, given the stake account of each vote account.
    fn at(&self, creation_time: i64, voter: AuthorizedVoter, stake: impl Fn(&Address) -> Address) -> LocalnetGenesis {
        let validator = |founder: &StakedValidator| GenesisValidator {
            identity: founder.identity.pubkey(),
            identity_lamports: IDENTITY_SOL * LAMPORTS_PER_SOL,
            vote: founder.vote.pubkey(),
            vote_authority: voter.key_of(founder).pubkey(),
            vote_lamports: 0,
            stake: stake(&founder.vote.pubkey()),
            delegated: founder.stake,
        };
        let mut genesis = LocalnetGenesis::new(
            creation_time,
            self.faucet,
            self.founders.iter().map(validator).collect(),
        );
        let ticks = chain_settings::instant_ticks_per_slot(&self.brought).unwrap_or(genesis.ticks_per_slot);
        self.set_ticks(&mut genesis, ticks);
        genesis.slots_per_epoch = self.slots_per_epoch;
        genesis.leaders_ahead = Some(leaders_ahead(self.slots_per_epoch, self.slot));
        genesis.hashes_per_tick = self.hashes_per_tick;
        genesis.inflation = self.brought.inflation.clone().unwrap_or_else(|| self.inflation.rates());
        genesis.brought.clone_from(&self.brought.accounts);
        if self.brought.cheatcodes {
            genesis.brought.extend(sundog_cheats::genesis_accounts(&self.faucet));
        }
        genesis.first_slot = self.brought.first_slot;
        genesis.faucet_lamports = self.brought.faucet_lamports.unwrap_or(genesis.faucet_lamports);
        genesis
    }

    fn set_ticks(&self, genesis: &mut LocalnetGenesis, ticks_per_slot: u64) {
        genesis.ticks_per_slot = ticks_per_slot;
        genesis.tick_duration = self.slot / u32::try_from(ticks_per_slot).unwrap_or(u32::MAX).max(1);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_genesis_like_an_earlier_mainnet_still_matches_its_command() {
        let mut plan = GenesisPlan {
            founders: vec![StakedValidator {
                identity: Keypair::new(),
                vote: Keypair::new(),
                stake: 1,
            }],
            faucet: Address::new_from_array([8; 32]),
            slot: Duration::from_millis(200),
            slots_per_epoch: 8_192,
            inflation: InflationKind::None,
            features: serde_json::from_str(r#"{"rules": "4.4", "like": "mainnet"}"#).expect("a choice"),
            hashes_per_tick: None,
            brought: Brought {
                lamports_per_byte: Some(5_080),
                ..Brought::default()
            },
        };
        let earlier = plan.build(AuthorizedVoter::default()).expect("a genesis");
        plan.brought = Brought::default();
        assert!(
            plan.made(&earlier, false, AuthorizedVoter::default())
                && plan.made(
                    &plan.build(AuthorizedVoter::default()).expect("a genesis"),
                    false,
                    AuthorizedVoter::default()
                )
        );

        plan.features = FeatureChoice::default();
        assert!(!plan.made(&earlier, false, AuthorizedVoter::default()));
    }

    #[test]
    fn the_leaders_of_short_epochs_are_fixed_up_to_four_epochs_ahead() {
        let ahead = |ms| [32, 64, 128, 8_192].map(|epoch| leaders_ahead(epoch, Duration::from_millis(ms)));
        assert_eq!(
            [ahead(400), ahead(100)],
            [[128, 128, 128, 8_192], [128, 256, 256, 8_192]]
        );
    }
}
