//! What a new localnet takes from the cluster that it forks or imitates: its rent and its genesis hash.

use crate::{
    StartArgs,
    flags::{Flag, Persona, feature_choice::FeatureChoice},
    genesis::accounts::Brought,
};
use clap::Args;
use solana_account::Account;
use solana_sdk_ids::sysvar;
use std::ops::RangeInclusive;
use sundog_rpc::genesis_alias;
use sundog_runtime::genesis::{GenesisConfig, minimum_lamports};
use sundog_types::Hash;

/// The rents that a localnet can have. Without rent, its programs would have no lamports, and so would not exist.
pub const LAMPORTS_PER_BYTE: RangeInclusive<u64> = 1..=1_000_000;
/// Offline, Surfpool 1.7 has the rent that mainnet had when it was released.
const SURFPOOL_LAMPORTS_PER_BYTE: u64 = 5_080;

#[derive(Args, Clone, Debug, Default)]
#[command(next_help_heading = "Imitating another cluster")]
pub struct LikenessArgs {
    /// The rent-exempt minimum for each byte. Default: 2,575 with --like mainnet, the source's with --fork, or 6,960.
    #[arg(long, value_name = "LAMPORTS", value_parser = clap::value_parser!(u64).range(LAMPORTS_PER_BYTE))]
    lamports_per_byte: Option<u64>,
    /// Make `getGenesisHash` return this hash, by which clients recognize a cluster. cluster.json has the real one.
    #[arg(long, value_name = "HASH", value_parser = hash, conflicts_with = "agave")]
    genesis_hash: Option<Hash>,
}

fn hash(text: &str) -> Result<Hash, &'static str> {
    text.trim().parse().map_err(|_| "expected 32 bytes in base58, as `solana genesis-hash` prints")
}

impl LikenessArgs {
    /// The flags that differ from an existing genesis.
    pub fn unmet(&self, genesis: &GenesisConfig) -> impl Iterator<Item = String> {
        let rent = rent_of(genesis);
        let alias = genesis.accounts.get(&genesis_alias::ADDRESS);
        let flags = [
            ("--lamports-per-byte", self.lamports_per_byte.is_some_and(|asked| asked != rent)),
            ("--genesis-hash", self.genesis_hash.is_some_and(|asked| alias != Some(&alias_account(asked)))),
        ];
        flags.into_iter().filter(|(_, is_unmet)| *is_unmet).map(|(flag, _)| flag.to_owned())
    }
}

/// In lamports per byte.
pub fn rent_of(genesis: &GenesisConfig) -> u64 {
    genesis.rent.minimum_balance(1) - genesis.rent.minimum_balance(0)
}

/// Chooses the rent and the reported hash of a new genesis, and says where the chain differs from its model.
pub fn apply(args: &StartArgs, features: &FeatureChoice, brought: &mut Brought, notify: &dyn Fn(&str)) {
    let LikenessArgs { lamports_per_byte, genesis_hash } = args.likeness;
    let as_surfpool = args.persona == Persona::Surfpool;
    let source = &brought.source;

    let rent = lamports_per_byte.or(features.lamports_per_byte()).or(source.lamports_per_byte());
    if rent.is_none() && args.fork.fork.is_some() {
        notify("the source's rent is unknown, so this fork has the default; --lamports-per-byte sets another");
    }
    brought.lamports_per_byte = rent.or(as_surfpool.then_some(SURFPOOL_LAMPORTS_PER_BYTE));
    if let Some(notice) = features.date_notice() {
        notify(&notice);
    }

    if let Some(alias) = genesis_hash.or(source.genesis_hash().filter(|_| as_surfpool)) {
        brought.accounts.insert(genesis_alias::ADDRESS, alias_account(alias));
    }

    if source.alpenglow && !features.is_alpenglow() {
        let flag = args.persona.spell(Flag::Alpenglow);
        notify(&format!(
            "the source runs Alpenglow, but this fork runs Tower BFT; to match it, create the fork with {flag}"
        ));
    } else if let Some(notice) = features.consensus_notice() {
        notify(notice);
    }
}

fn alias_account(hash: Hash) -> Account {
    let data = hash.to_bytes().to_vec();
    Account { lamports: minimum_lamports(data.len()), data, owner: sysvar::ID, executable: false, rent_epoch: u64::MAX }
}
