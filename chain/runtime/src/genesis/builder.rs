//! A development genesis for a local cluster.
//!
//! Apart from the programs, it holds exactly what Agave's own development genesis holds: a test with Agave's
//! keys gets Agave's genesis hash once the programs are removed. The programs are included because stake,
//! address lookup tables, config and feature gates are no longer native (reference 11.5), and because wallets and SDKs
//! expect the SPL programs everywhere.

use super::rent::{genesis_rent, rent};
use super::{BlsKey, ClusterType, FeeRateGovernor, GenesisConfig, GenesisError, GenesisRules, Inflation, PohConfig};
use crate::rules::{Rules, Support, UnimplementedGate};
use solana_account::{Account, AccountSharedData};
use solana_epoch_schedule::EpochSchedule;
use solana_rent::Rent;
use solana_sdk_ids as ids;
use solana_vote_interface::{
    authorized_voters::AuthorizedVoters,
    state::{VoteStateV4, VoteStateVersions},
};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};
use sundog_types::{ConsensusKind, Pubkey, compact::CompactCollect};

/// Default number of slots in an epoch: 55 minutes at 400 ms.
pub const DEFAULT_SLOTS_PER_EPOCH: u64 = 8_192;
/// Default balance of the faucet: 500,000,000 SOL.
pub(crate) const DEFAULT_FAUCET_LAMPORTS: u64 = 500_000_000_000_000_000;
/// The length of a vote account's data as Agave's tools create it, whatever its version
/// (protocol/tower.md#instructions).
const VOTE_ACCOUNT_BYTES: usize = 3_762;
/// The length of a stake account's data (protocol/banks.md#stake-accounts).
const STAKE_ACCOUNT_BYTES: usize = 200;
/// The mint of wrapped SOL, which SPL programs expect to exist.
const NATIVE_MINT: Pubkey = Pubkey::from_str_const("So11111111111111111111111111111111111111112");
/// The SPL token program, which owns the mint.
const TOKEN_PROGRAM: Pubkey = Pubkey::from_str_const("TokenkegQfeZyiNwAJbNbGKPFXCWuBvf9Ss623VQ5DA");
/// Where stake's parameters stood before it became a program of its own.
const STAKE_CONFIG: Pubkey = Pubkey::from_str_const("StakeConfig11111111111111111111111111111111");
/// The warm-up rate in old layouts. Nothing reads it.
const STORED_WARMUP_RATE: f64 = 0.25;

/// A validator that exists from genesis.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GenesisValidator {
    /// The node's identity.
    pub identity: Pubkey,
    /// The identity's initial balance, in lamports. It pays for votes.
    pub identity_lamports: u64,
    /// The vote account.
    pub vote: Pubkey,
    /// The key that signs its votes and may withdraw from the vote account. In Agave's genesis this is the vote
    /// key.
    pub vote_authority: Pubkey,
    /// The vote account's initial balance, in lamports. It is raised to the rent-exempt minimum, so 0 means exactly
    /// that.
    pub vote_lamports: u64,
    /// The stake account, which is its own staker and withdrawer.
    pub stake: Pubkey,
    /// Lamports delegated to the vote account. They are effective at once.
    pub delegated: u64,
}

/// The settings of a localnet's genesis. [`Self::build`] makes the genesis.
#[derive(Clone, Debug, PartialEq)]
pub struct LocalnetGenesis {
    /// Unix time of slot 0, in seconds.
    pub creation_time: i64,
    /// The validators, at least one.
    pub validators: Vec<GenesisValidator>,
    /// The account that hands out SOL.
    pub faucet: Pubkey,
    /// The faucet's initial balance, in lamports.
    pub faucet_lamports: u64,
    pub ticks_per_slot: u64,
    /// Time between two ticks.
    pub tick_duration: Duration,
    /// Hashes between two ticks. With `None` a tick takes one hash, and time passes by sleeping.
    pub hashes_per_tick: Option<u64>,
    /// Slots in an epoch. There are no shorter warm-up epochs.
    pub slots_per_epoch: u64,
    /// The slot at which the chain begins.
    pub first_slot: u64,
    /// How many slots before an epoch its leaders are fixed; `None` for one epoch. A rooted block fixes them, and a root
    /// takes 32 votes, more when blocks are missing, so short epochs need more room than that.
    pub leaders_ahead: Option<u64>,
    /// How much is minted for stakers: nothing, unless it is set.
    pub inflation: Inflation,
    /// Feature gates that are not active at genesis.
    pub deactivated: BTreeSet<Pubkey>,
    /// Further accounts, for example of a test's users. They may not replace an account that the genesis already has.
    pub more_accounts: BTreeMap<Pubkey, Account>,
    /// Accounts and programs that people bring along. They take the place of a program or gate that every localnet has;
    /// they may not replace the accounts of a validator or the faucet.
    pub brought: BTreeMap<Pubkey, Account>,
}

/// Why a genesis cannot be made.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum BuildError {
    /// There is no validator, so no node could make a block.
    #[error("a genesis needs at least one validator; add one")]
    NoValidator,
    /// A validator without stake, which could never lead.
    #[error("validator {0} delegates no stake; give it at least one lamport")]
    NoStake(Pubkey),
    /// Two accounts have the same address.
    #[error("the genesis lists {0} twice; give every account its own key")]
    SameKey(Pubkey),
    /// The balances add up to more than 2^64 lamports.
    #[error("the genesis balances add up to more than 2^64 lamports; lower the faucet balance or the stakes")]
    TooMuch,
    /// A vote account without a BLS key, which the 4.4 rules would give no epoch stake.
    #[error("vote account {0} has no BLS key, which the 4.4 rules require; add it to `GenesisRules::bls_keys`")]
    NoBlsKey(Pubkey),
    /// A gate, by name, that Sundog cannot follow.
    #[error("the feature gate {0} is not supported; leave it inactive (`sundog features` lists what is supported)")]
    Unsupported(&'static str),
    /// An active gate that the chain's rules do not know.
    #[error("the feature gate {0} is not supported; leave its account out")]
    Unimplemented(UnimplementedGate),
    /// An account that was brought along would mark the chain as having other rules.
    #[error(
        "the account {} would change the chain's rules; leave it out, and use --rules",
        Rules::MARKER
    )]
    OtherRules,
    /// A setting with which no chain can run.
    #[error(transparent)]
    Settings(#[from] GenesisError),
}

impl LocalnetGenesis {
    /// The default localnet: 64 ticks of 6.25 ms, paced by sleeping, epochs of 8,192 slots, and a faucet with
    /// 500,000,000 SOL.
    #[must_use]
    pub fn new(creation_time: i64, faucet: Pubkey, validators: Vec<GenesisValidator>) -> Self {
        Self {
            creation_time,
            validators,
            faucet,
            faucet_lamports: DEFAULT_FAUCET_LAMPORTS,
            ticks_per_slot: 64,
            tick_duration: Duration::from_micros(6_250),
            hashes_per_tick: None,
            slots_per_epoch: DEFAULT_SLOTS_PER_EPOCH,
            first_slot: 0,
            leaders_ahead: None,
            inflation: Inflation::default(),
            deactivated: BTreeSet::new(),
            more_accounts: BTreeMap::new(),
            brought: BTreeMap::new(),
        }
    }

    /// Makes a genesis with the given rules. The same arguments give the same bytes.
    ///
    /// # Errors
    /// If there are no validators, one has no stake or no BLS key, a key is named twice, a gate is not supported, or no
    /// chain can run with a setting.
    pub fn build(&self, rules: &GenesisRules) -> Result<GenesisConfig, BuildError> {
        self.check()?;
        let rent = rules
            .lamports_per_byte
            .map_or_else(genesis_rent, |lamports| rent(lamports, 1.0));
        let mut config = GenesisConfig {
            creation_time: self.creation_time,
            accounts: BTreeMap::new(),
            native_instruction_processors: Vec::new(),
            rewards_pools: BTreeMap::new(),
            ticks_per_slot: self.ticks_per_slot,
            unused: 1_024,
            poh_config: PohConfig {
                target_tick_duration: self.tick_duration,
                target_tick_count: None,
                hashes_per_tick: self.hashes_per_tick,
            },
            first_slot: self.first_slot,
            fee_rate_governor: FeeRateGovernor::default(),
            rent: rent.clone(),
            inflation: self.inflation.clone(),
            // `validate` below reports an epoch that is too short for a leader schedule.
            epoch_schedule: EpochSchedule {
                slots_per_epoch: self.slots_per_epoch,
                leader_schedule_slot_offset: self.leaders_ahead.unwrap_or(self.slots_per_epoch),
                warmup: false,
                first_normal_epoch: 0,
                first_normal_slot: 0,
            },
            cluster_type: ClusterType::Development,
        };
        let mut fixed = fixed_accounts(&rent, rules, &self.deactivated);
        // Agave's test validator ignores a fixture of the stake config. Existing 3.1 chains may hold one.
        let is_loaded = |key: &Pubkey| *key != STAKE_CONFIG || rules.rules == Rules::V3_1;
        fixed.extend(
            self.brought
                .iter()
                .filter(|(key, _)| is_loaded(key))
                .map(|(key, account)| (*key, account.clone())),
        );
        let accounts = fixed.into_iter().chain(self.own_accounts(&rent, rules)?);
        for (key, account) in accounts {
            if config.accounts.insert(key, account).is_some() {
                return Err(BuildError::SameKey(key));
            }
        }
        match config.consensus() {
            ConsensusKind::Tower => {}
            ConsensusKind::Alpenglow => config.prepare_alpenglow(),
        }
        let mut lamports = config.accounts.values().map(|account| account.lamports);
        lamports.try_fold(0u64, u64::checked_add).ok_or(BuildError::TooMuch)?;
        config.validate()?;
        if Rules::of(&config) != rules.rules {
            return Err(BuildError::OtherRules);
        }
        let mut unsupported = rules
            .rules
            .gates()
            .iter()
            .filter(|gate| gate.support == Support::Unsupported);
        let is_there = |id| {
            config
                .accounts
                .get(id)
                .is_some_and(|account| ids::feature::check_id(&account.owner))
        };
        if let Some(gate) = unsupported.find(|gate| is_there(&gate.id)) {
            return Err(BuildError::Unsupported(gate.name));
        }
        if let Some(gate) = UnimplementedGate::in_genesis(&config).next() {
            return Err(BuildError::Unimplemented(gate));
        }
        Ok(config)
    }

    fn check(&self) -> Result<(), BuildError> {
        if self.validators.is_empty() {
            return Err(BuildError::NoValidator);
        }
        if let Some(idle) = self.validators.iter().find(|validator| validator.delegated == 0) {
            return Err(BuildError::NoStake(idle.identity));
        }
        let keys = self.validators.iter().flat_map(|v| [v.identity, v.vote, v.stake]);
        let mut seen = [self.faucet].into_iter().collect_set();
        for key in keys {
            if !seen.insert(key) {
                return Err(BuildError::SameKey(key));
            }
        }
        Ok(())
    }

    /// The accounts that the settings ask for.
    fn own_accounts(&self, rent: &Rent, rules: &GenesisRules) -> Result<Vec<(Pubkey, Account)>, BuildError> {
        let mut accounts = vec![(self.faucet, funded(self.faucet_lamports))];
        for validator in &self.validators {
            accounts.push((validator.identity, funded(validator.identity_lamports)));
            let bls_key = match rules.rules {
                Rules::V3_1 => None,
                Rules::V4_4 => Some(
                    *rules
                        .bls_keys
                        .get(&validator.vote)
                        .ok_or(BuildError::NoBlsKey(validator.vote))?,
                ),
            };
            accounts.push((validator.vote, vote_account(validator, rent, bls_key)));
            accounts.push((validator.stake, stake_account(validator, rent)?));
        }
        accounts.extend(self.more_accounts.iter().map(|(key, account)| (*key, account.clone())));
        Ok(accounts)
    }
}

fn owned(lamports: u64, data: Vec<u8>, owner: Pubkey) -> Account {
    Account {
        lamports,
        data,
        owner,
        executable: false,
        rent_epoch: 0,
    }
}

fn funded(lamports: u64) -> Account {
    owned(lamports, Vec::new(), ids::system_program::ID)
}

/// The features, programs and few other accounts that every development genesis has.
fn fixed_accounts(rent: &Rent, rules: &GenesisRules, deactivated: &BTreeSet<Pubkey>) -> BTreeMap<Pubkey, Account> {
    let mut accounts = BTreeMap::new();
    // `Some(0)`: active since slot 0.
    let active = [1, 0, 0, 0, 0, 0, 0, 0, 0];
    for gate in rules
        .rules
        .gates()
        .iter()
        .filter(|gate| rules.activates(&gate.id, deactivated))
    {
        let lamports = rent.minimum_balance(active.len());
        accounts.insert(gate.id, owned(lamports, active.to_vec(), ids::feature::ID));
    }
    let programs = solana_program_binaries::core_bpf_programs(rent, |_| true);
    let programs = programs.into_iter().chain(solana_program_binaries::spl_programs(rent));
    accounts.extend(programs.map(|(key, program): (Pubkey, AccountSharedData)| (key, Account::from(program))));
    accounts.insert(STAKE_CONFIG, stake_config(rent));
    accounts.insert(NATIVE_MINT, native_mint());
    let rewards = Account {
        rent_epoch: u64::MAX,
        ..owned(rent.minimum_balance(81), vec![0; 81], ids::sysvar::ID)
    };
    accounts.insert(ids::sysvar::epoch_rewards::ID, rewards);
    accounts
}

/// The stake config account: no keys (a count of one byte), the warm-up rate, and the slash penalty of 12.
fn stake_config(rent: &Rent) -> Account {
    let mut data = vec![0];
    data.extend(STORED_WARMUP_RATE.to_le_bytes());
    data.push(12);
    owned(rent.minimum_balance(data.len()), data, ids::config::ID)
}

/// The mint account of wrapped SOL: initialised, 9 decimals, without authority or supply.
fn native_mint() -> Account {
    let mut data = vec![0; 82];
    data[44] = 9;
    data[45] = 1;
    Account {
        rent_epoch: 1,
        ..owned(1_000_000_000, data, TOKEN_PROGRAM)
    }
}

fn vote_account(validator: &GenesisValidator, rent: &Rent, bls_key: Option<BlsKey>) -> Account {
    let mut state = VoteStateV4 {
        node_pubkey: validator.identity,
        authorized_withdrawer: validator.vote_authority,
        authorized_voters: AuthorizedVoters::new(0, validator.vote_authority),
        ..VoteStateV4::default()
    };
    if bls_key.is_some() {
        // As `solana-genesis` sets them: the identity gets all fees, and the vote account the commission.
        state.bls_pubkey_compressed = bls_key;
        state.block_revenue_collector = validator.identity;
        state.block_revenue_commission_bps = 10_000;
        state.inflation_rewards_collector = validator.vote;
    }
    let versioned = VoteStateVersions::V4(Box::new(state));
    let mut data = bincode::serialize(&versioned).expect("a vote state in memory always encodes");
    data.resize(VOTE_ACCOUNT_BYTES, 0);
    owned(
        validator.vote_lamports.max(rent.minimum_balance(VOTE_ACCOUNT_BYTES)),
        data,
        ids::vote::ID,
    )
}

/// The 200 bytes of a stake account (protocol/banks.md#stake-accounts): state 2, delegated since before the first
/// epoch, never deactivated.
fn stake_account(validator: &GenesisValidator, rent: &Rent) -> Result<Account, BuildError> {
    let reserve = rent.minimum_balance(STAKE_ACCOUNT_BYTES);
    let mut data = Vec::with_capacity(STAKE_ACCOUNT_BYTES);
    data.extend(2u32.to_le_bytes());
    data.extend(reserve.to_le_bytes());
    data.extend(validator.stake.as_ref());
    data.extend(validator.stake.as_ref());
    data.extend([0; 48]);
    data.extend(validator.vote.as_ref());
    data.extend(validator.delegated.to_le_bytes());
    data.extend(u64::MAX.to_le_bytes());
    data.extend(u64::MAX.to_le_bytes());
    data.extend(STORED_WARMUP_RATE.to_le_bytes());
    data.resize(STAKE_ACCOUNT_BYTES, 0);
    let lamports = validator.delegated.checked_add(reserve).ok_or(BuildError::TooMuch)?;
    Ok(owned(lamports, data, ids::stake::ID))
}
