//! The genesis of a simulated cluster. Its keys follow from the seed and its time is fixed, so every run has the same one.

use super::config::{HASHES_PER_TICK, Setup, TICKS_PER_SLOT, UNIX_START_MS, WorldConfig};
use super::host::Host;
use sha2::{Digest as _, Sha256};
use solana_keypair::Keypair;
use solana_signer::Signer as _;
use sundog_runtime::genesis::{ChainSettings, GenesisConfig, GenesisRules, GenesisValidator, LocalnetGenesis};
use sundog_types::LAMPORTS_PER_SOL;

/// Builds the genesis in which each staked host is a validator.
pub(super) fn build(config: &WorldConfig, setup: Setup, hosts: &[Host]) -> GenesisConfig {
    let staked = hosts.iter().zip(&config.stakes).filter(|(_, stake)| **stake > 0);
    let validators = staked.map(|(host, stake)| validator(host, *stake)).collect();
    let faucet = faucet(config.seed).pubkey();

    let mut localnet = LocalnetGenesis::new((UNIX_START_MS / 1_000) as i64, faucet, validators);
    localnet.tick_duration = config.slot / TICKS_PER_SLOT;
    localnet.leaders_ahead = config.leaders_ahead;
    localnet.slots_per_epoch = config.slots_per_epoch;
    localnet.first_slot = config.first_slot;
    localnet.hashes_per_tick = Some(HASHES_PER_TICK.into());

    let rules = GenesisRules {
        lamports_per_byte: setup.lamports_per_byte,
        ..GenesisRules::default()
    };
    let rules = rules.with_voters(hosts.iter().map(|host| &*host.vote));
    let rules = if setup.alpenglow.is_some() {
        rules.with_alpenglow()
    } else {
        rules
    };
    let mut genesis = localnet.build(&rules).expect("a world's genesis is consistent");

    if setup.heavy_programs {
        genesis.accounts.extend(super::heavy_call::programs());
    }

    // Nodes learn of cheatcodes and instant slots from accounts in the genesis.
    if setup.cheatcodes {
        genesis.accounts.extend(sundog_cheats::genesis_accounts(&faucet));
    }
    let settings = ChainSettings {
        instant: setup.instant,
        ..ChainSettings::default()
    };
    genesis
        .accounts
        .extend(settings.to_account().map(|account| (ChainSettings::ADDRESS, account)));
    genesis
}

pub(super) fn faucet(seed: u64) -> Keypair {
    Keypair::new_from_array(Sha256::digest(seed.to_le_bytes()).into())
}

fn validator(host: &Host, stake_sol: u64) -> GenesisValidator {
    GenesisValidator {
        identity: host.identity.pubkey(),
        identity_lamports: 500 * LAMPORTS_PER_SOL,
        vote: host.vote.pubkey(),
        vote_authority: host.vote.pubkey(),
        vote_lamports: 0,
        stake: Keypair::new_from_array(host.vote.pubkey().to_bytes()).pubkey(),
        delegated: stake_sol * LAMPORTS_PER_SOL,
    }
}
