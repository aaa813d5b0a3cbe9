//! What a new localnet takes from the cluster that it forks or imitates: its rent and its genesis hash.

use crate::{
    flags::{
        Flag, FlagLine,
        feature_choice::{Like, rent_of},
    },
    genesis::LAMPORTS_PER_BYTE,
};
use clap::Args;
use solana_account::Account;
use solana_sdk_ids::sysvar;
use sundog_rpc::genesis_alias;
use sundog_runtime::{
    Rules,
    genesis::{GenesisConfig, MAINNET_LAMPORTS_PER_BYTE, MAINNET_RENT_DATE, minimum_lamports},
};
use sundog_types::Hash;

#[derive(Args, Clone, Debug, Default)]
#[command(next_help_heading = "Imitating another cluster")]
pub struct LikenessArgs {
    /// The rent-exempt minimum for each byte. Default: 2,575 with --like mainnet, the source's with --fork, or 6,960.
    #[arg(long, value_name = "LAMPORTS", value_parser = clap::value_parser!(u64).range(LAMPORTS_PER_BYTE))]
    pub(crate) lamports_per_byte: Option<u64>,
    /// Make `getGenesisHash` return this hash, by which clients recognize a cluster. cluster.json has the real one.
    #[arg(long, value_name = "HASH", value_parser = hash, conflicts_with = "agave")]
    pub(crate) genesis_hash: Option<Hash>,
}

fn hash(text: &str) -> Result<Hash, &'static str> {
    text.trim()
        .parse()
        .map_err(|_| "expected 32 bytes in base58, as `solana genesis-hash` prints")
}

impl LikenessArgs {
    /// The flags that differ from an existing genesis.
    pub fn unmet(&self, genesis: &GenesisConfig) -> impl Iterator<Item = String> {
        let rent = rent_of(genesis);
        let alias = genesis.accounts.get(&genesis_alias::ADDRESS);
        let flags = [
            (
                "--lamports-per-byte",
                self.lamports_per_byte.is_some_and(|asked| asked != rent),
            ),
            (
                "--genesis-hash",
                self.genesis_hash
                    .is_some_and(|asked| alias != Some(&alias_account(asked))),
            ),
        ];
        flags
            .into_iter()
            .filter(|(_, is_unmet)| *is_unmet)
            .map(|(flag, _)| flag.to_owned())
    }
}

/// The facts behind `--like`, for a tool that tries them one at a time.
impl Like {
    /// The cluster's rent in lamports per byte, and the month in which that was checked.
    pub const fn dated_rent(self) -> (u64, &'static str) {
        match self {
            Self::Mainnet => (MAINNET_LAMPORTS_PER_BYTE, MAINNET_RENT_DATE),
        }
    }

    /// Whether the cluster runs Alpenglow, which `--like` alone does not turn on.
    pub const fn runs_alpenglow(self) -> bool {
        match self {
            Self::Mainnet => true,
        }
    }
}

impl FlagLine {
    /// Whether `--rules` is absent or names the default.
    pub fn has_default_rules(&self) -> bool {
        self.values(Flag::Rules)
            .iter()
            .all(|text| text.parse() == Ok(Rules::default()))
    }
}

pub(crate) fn alias_account(hash: Hash) -> Account {
    let data = hash.to_bytes().to_vec();
    Account {
        lamports: minimum_lamports(data.len()),
        data,
        owner: sysvar::ID,
        executable: false,
        rent_epoch: u64::MAX,
    }
}
