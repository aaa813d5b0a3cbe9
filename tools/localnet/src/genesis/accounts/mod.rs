//! Accounts and programs that people bring along to a genesis, named as for `solana-test-validator`.

mod brought;
mod clone;
mod download;
mod endpoint;
mod fork;
mod lookup_table;
pub mod program;
mod remote;
mod wallet;

pub(crate) use brought::Brought;
pub(crate) use fork::GateDoubt;
pub(crate) use fork::{CACHE_ONLY, Origin};
pub use fork::{Fork, gates::activation_slots};
pub(crate) use fork::{ForkArgs, SourceFacts};
pub use remote::{Console, Progress};
pub use wallet::wallet;
#[cfg(test)]
pub(crate) use {download::Download, fork::Source, lookup_table::tests::table, remote::Remote};

use super::builds::{Build, Builds};
use crate::flags::feature_choice::FeatureChoice;
use anyhow::{Context as _, anyhow, bail};
use clap::Args;
use solana_account::Account;
use solana_address::Address;
use std::{
    collections::{BTreeMap, BTreeSet},
    path::{Path, PathBuf},
    time::Duration,
};
use sundog_console::{
    address,
    events::{self, Code, Problem},
};
use sundog_runtime::{
    bank::missing_syscalls,
    genesis::{GenesisConfig, deployed_in_slot_zero, program_accounts},
};
use sundog_storage::account_files::{self, snapshot};
use sundog_terminal::{invocation::meant, tell};
use sundog_types::Sol;

/// What the mint has at the start: 500,000,000 SOL, as with `solana-test-validator`.
const MINT_LAMPORTS: u64 = 500_000_000_000_000_000;
/// What `--airdrop` gives: 10,000 SOL, as with Surfpool.
const AIRDROP_LAMPORTS: u64 = 10_000_000_000_000;
/// The largest account that a chain can have, in bytes.
const ACCOUNT_BYTES_MAX: usize = 10 << 20;
/// Who owns the accounts that a chain writes by itself: its own state, and the programs that are part of the validator.
const CHAINS_OWN: [Address; 3] = [
    sundog_cheats::PROGRAM,
    Address::from_str_const("Sysvar1111111111111111111111111111111111111"),
    Address::from_str_const("NativeLoader1111111111111111111111111111111"),
];
/// Where account files are also looked for, as `solana-test-validator` does.
const FIXTURES: &str = "tests/fixtures";

/// Accounts and programs to include in genesis.
#[derive(Args, Clone, Debug, Default)]
#[command(next_help_heading = "Genesis accounts and programs (all nodes)")]
pub struct AccountArgs {
    /// Add a non-upgradeable program: its address or keypair file, and its compiled .so file. Can be repeated.
    #[arg(long = "bpf-program", num_args = 2, value_names = ["ADDRESS_OR_KEYPAIR", "FILE"])]
    programs: Vec<String>,
    /// Add an upgradeable program. AUTHORITY is an address, a keypair file, or `none`. Can be repeated.
    #[arg(long = "upgradeable-program", num_args = 3, value_names = ["ADDRESS_OR_KEYPAIR", "FILE", "AUTHORITY"])]
    upgradeable: Vec<String>,
    /// Load an account from a file written by `solana account --output json`. If ADDRESS is `-`, use the address in the
    /// file. Can be repeated.
    #[arg(long = "account", num_args = 2, value_names = ["ADDRESS", "FILE"])]
    files: Vec<String>,
    /// Load accounts from all .json files in a directory. Can be repeated.
    #[arg(long = "account-dir", num_args = 1.., value_name = "DIR")]
    directories: Vec<PathBuf>,
    /// Load the accounts in a file from `sundog localnet export-snapshot` or `surfnet_exportSnapshot`. Can be repeated.
    #[arg(long = "snapshot", value_name = "FILE")]
    snapshots: Vec<PathBuf>,
    /// Fund this address or keypair file with 10,000 SOL. Can be repeated.
    #[arg(long = "airdrop", value_name = "ADDRESS")]
    airdrops: Vec<String>,
    /// What each --airdrop address gets instead.
    #[arg(long, value_name = "LAMPORTS", requires = "airdrops")]
    airdrop_lamports: Option<u64>,
    /// The address to fund with 500,000,000 SOL at genesis.
    #[arg(long, value_name = "ADDRESS")]
    mint: Option<String>,
    /// The faucet's initial balance. Default: 500,000,000 SOL, or 1,000,000 as `solana-test-validator`.
    #[arg(long, value_name = "SOL", value_parser = |text: &str| text.parse().map(Sol::lamports))]
    faucet_sol: Option<u64>,
    #[command(flatten)]
    cloned: clone::CloneArgs,
}

impl AccountArgs {
    /// The accounts from files, and those that need none. Nothing is asked of another cluster.
    pub fn read(&self) -> anyhow::Result<Brought> {
        let mut accounts = BTreeMap::new();
        for file in &self.snapshots {
            accounts.append(&mut snapshot::read(&meant(file)).context(Problem::invalid("--snapshot", ""))?);
        }
        for directory in &self.directories {
            accounts.extend(dumps_in(&meant(directory)).context(Problem::invalid("--account-dir", ""))?);
        }
        for [given, file] in self.files.as_chunks().0 {
            accounts.extend([
                dumped(given, file).with_context(|| Problem::invalid("--account", format!(" {given} {file}")))?
            ]);
        }
        for [given, file] in self.programs.as_chunks().0 {
            let program = program::read(given, file, "none");
            accounts.extend(program.with_context(|| Problem::invalid("--bpf-program", format!(" {given} {file}")))?);
        }
        for [given, file, authority] in self.upgradeable.as_chunks().0 {
            let program = program::read(given, file, authority);
            accounts.extend(
                program.with_context(|| {
                    Problem::invalid("--upgradeable-program", format!(" {given} {file} {authority}"))
                })?,
            );
        }
        let mint = self
            .mint
            .as_deref()
            .map(address)
            .transpose()
            .context(Problem::invalid("--mint", ""))?;
        let mut brought = Brought {
            accounts,
            faucet_lamports: self.faucet_sol,
            ..Brought::default()
        };
        let airdrops = self
            .airdrops
            .iter()
            .map(|given| address(given).context(Problem::invalid("--airdrop", "")));
        let airdrops = airdrops.collect::<anyhow::Result<Vec<_>>>()?;
        // The mint keeps its larger balance, unless an amount was asked for.
        brought.fund(mint.filter(|mint| self.airdrop_lamports.is_none() || !airdrops.contains(mint)));
        for recipient in airdrops {
            let account = wallet_account(self.airdrop_lamports.unwrap_or(AIRDROP_LAMPORTS));
            brought.accounts.entry(recipient).or_insert(account);
        }
        brought.settle()?;
        Ok(brought)
    }

    /// The same with what is copied from another cluster.
    /// The chain starts at a forked cluster's slot and with its gates, unless the flags name others.
    pub fn read_and_clone(
        &self,
        features: &FeatureChoice,
        forked_slot: Option<u64>,
        forked_gates: Option<&BTreeSet<Address>>,
        progress: &dyn Progress,
    ) -> anyhow::Result<Brought> {
        let mut brought = self.read()?;
        let (accounts, active) = self.cloned.fetch(features.rules, progress)?;
        // Accounts from files were made for this chain, and go before copies.
        for (address, account) in accounts {
            brought.accounts.entry(address).or_insert(account);
        }
        if let Some(active) = active {
            brought
                .take_feature_set(features.rules, &active)
                .into_iter()
                .for_each(tell);
        } else if let Some(active) = forked_gates {
            // A fork words its own notices, once its genesis is known.
            brought.take_feature_set(features.rules, active);
        }
        // Only for a new genesis: an existing localnet resumes whatever its programs are.
        let (rules, deactivated) = features.for_genesis(Duration::MAX, &brought);
        for arguments in self.program_arguments() {
            program::check_loads(&arguments[1], &|gate| rules.activates(gate, &deactivated))?;
        }
        brought.first_slot = self.cloned.first_slot(forked_slot, progress)?.unwrap_or_default();
        brought.backdate_tables();
        brought.settle()?;
        Ok(brought)
    }

    /// The values of each flag that loads a program: its address, its file and, if it is upgradeable, its authority.
    fn program_arguments(&self) -> impl Iterator<Item = &[String]> {
        self.programs.chunks(2).chain(self.upgradeable.chunks(3))
    }

    /// The programs that the flags name.
    pub(crate) fn builds(&self) -> anyhow::Result<BTreeMap<Address, Build>> {
        let mut builds = BTreeMap::new();
        for words in self.program_arguments() {
            let authority = program::upgrade_authority(words.get(2).map_or("none", String::as_str))?;
            builds.insert(
                address(&words[0])?,
                Build {
                    file: named(&words[1]),
                    authority,
                },
            );
        }
        Ok(builds)
    }

    /// Adds the programs of other flags.
    pub(crate) fn add_programs(&mut self, other: Self) {
        self.programs.extend(other.programs);
        self.upgradeable.extend(other.upgradeable);
    }

    /// The same flags without the programs.
    pub(crate) fn without_programs(&self) -> Self {
        Self {
            programs: Vec::new(),
            upgradeable: Vec::new(),
            ..self.clone()
        }
    }

    /// Whether the address that starts with SOL was given.
    pub(crate) const fn has_mint(&self) -> bool {
        self.mint.is_some()
    }

    /// The flags that ask for something that an existing genesis does not have.
    pub fn unmet(&self, genesis: &GenesisConfig, faucet: &Address) -> anyhow::Result<Vec<String>> {
        let has = |(address, account): (&Address, &Account)| genesis.accounts.get(address) == Some(account);
        let part = |flag: &str, args: Self| {
            let mut brought = Brought {
                first_slot: genesis.first_slot,
                ..args.read()?
            };
            brought.backdate_tables();
            anyhow::Ok((!brought.accounts.iter().all(has)).then(|| flag.to_owned()))
        };
        let parts = [
            (
                "--bpf-program",
                Self {
                    programs: self.programs.clone(),
                    ..Self::default()
                },
            ),
            (
                "--upgradeable-program",
                Self {
                    upgradeable: self.upgradeable.clone(),
                    ..Self::default()
                },
            ),
            (
                "--account",
                Self {
                    files: self.files.clone(),
                    ..Self::default()
                },
            ),
            (
                "--account-dir",
                Self {
                    directories: self.directories.clone(),
                    ..Self::default()
                },
            ),
            (
                "--snapshot",
                Self {
                    snapshots: self.snapshots.clone(),
                    ..Self::default()
                },
            ),
            (
                "--airdrop",
                Self {
                    airdrops: self.airdrops.clone(),
                    airdrop_lamports: self.airdrop_lamports,
                    ..Self::default()
                },
            ),
            (
                "--mint",
                Self {
                    mint: self.mint.clone(),
                    ..Self::default()
                },
            ),
        ];
        let parts = parts
            .into_iter()
            .map(|(flag, args)| part(flag, args))
            .collect::<anyhow::Result<Vec<_>>>()?;
        let faucet = genesis.accounts.get(faucet).map(|account| account.lamports);
        let faucet = self
            .faucet_sol
            .filter(|asked| Some(*asked) != faucet)
            .map(|_| "--faucet-sol".to_owned());
        Ok(parts
            .into_iter()
            .flatten()
            .chain(faucet)
            .chain(self.cloned.unmet(genesis)?)
            .collect())
    }
}

impl Brought {
    /// Gives an address what the mint has at the start, unless an account was brought for it.
    pub fn fund(&mut self, mint: Option<Address>) {
        if let Some(mint) = mint {
            self.accounts
                .entry(mint)
                .or_insert_with(|| wallet_account(MINT_LAMPORTS));
        }
    }

    /// Adds the watched programs, so that they work from the first block. The supervisor reports those that are invalid.
    pub(crate) fn add_builds(&mut self, builds: &Builds, features: &FeatureChoice) {
        let (rules, deactivated) = features.for_genesis(Duration::MAX, self);
        for (address, build) in builds.programs().0 {
            if let Ok(elf) = program::read_finished(&build.file, &|gate| rules.activates(gate, &deactivated)) {
                self.accounts.extend(program_accounts(address, &elf, build.authority));
            }
        }
    }

    /// Emits a warning for each program that calls a missing syscall, and returns the lines to print. This is no error,
    /// because the program's other instructions work.
    pub fn warn_of_missing_syscalls(&self, features: &FeatureChoice) -> Vec<String> {
        let (rules, deactivated) = features.for_genesis(Duration::MAX, self);
        let sentences = missing_syscalls::in_genesis(&self.accounts, &|gate| rules.activates(gate, &deactivated));
        sentences
            .into_iter()
            .map(|text| events::warning(&Problem::new(Code::MissingSyscall).text(text)))
            .collect()
    }

    fn backdate_tables(&mut self) {
        for account in self.accounts.values_mut() {
            lookup_table::backdate(account, self.first_slot);
        }
    }

    /// Makes the accounts fit for a new chain: programs are deployed in slot 0. Balances never change, because tests use
    /// underfunded accounts on purpose.
    fn settle(&mut self) -> anyhow::Result<()> {
        let own = |account: &Account| CHAINS_OWN.contains(&account.owner);
        for (address, _) in self.accounts.extract_if(.., |_, account| own(account)) {
            tell(format_args!(
                "skipping account {address}: every chain maintains its own copy"
            ));
        }
        for (address, account) in &mut self.accounts {
            if account.data.len() > ACCOUNT_BYTES_MAX {
                bail!("account {address} exceeds the maximum account size of {ACCOUNT_BYTES_MAX} bytes");
            }
            deployed_in_slot_zero(account);
            if account.lamports == 0 {
                if !account.data.is_empty() {
                    tell(format_args!(
                        "account {address} has no lamports, so it will not exist; fund it to load its data"
                    ));
                }
                // The empty entry still takes precedence over a clone and over the wallet's funding.
                *account = wallet_account(0);
            }
        }
        Ok(())
    }
}

/// A funded address. The rent epoch is part of a genesis, and a resume compares the accounts that it would add.
fn wallet_account(lamports: u64) -> Account {
    Account {
        lamports,
        rent_epoch: 0,
        ..Account::default()
    }
}

/// The file that an argument names. A script with the line ends of Windows adds a character to it.
fn named(file: &str) -> PathBuf {
    let path = meant(Path::new(file));
    if path.exists() {
        path
    } else {
        meant(Path::new(file.trim_end()))
    }
}

/// An account from a file, at the address that was given, or with `-` at the one in the file.
fn dumped(given: &str, file: &str) -> anyhow::Result<(Address, Account)> {
    let path = named(file);
    let fixture = meant(&Path::new(FIXTURES).join(file.trim_end()));
    let (own, account) = account_files::read(if !path.exists() && fixture.exists() {
        &fixture
    } else {
        &path
    })?;
    let address = match given.trim() {
        "-" => own.ok_or_else(|| anyhow!("the file has no address in `pubkey`; pass one instead of `-`"))?,
        given => address(given)?,
    };
    Ok((address, account))
}

/// The accounts from all `.json` files in a directory.
fn dumps_in(directory: &Path) -> anyhow::Result<Vec<(Address, Account)>> {
    let place = directory.display();
    let entries = std::fs::read_dir(directory);
    let entries = entries.with_context(|| format!("{place} is not a readable directory; check the path"))?;
    let mut files = Vec::new();
    for entry in entries {
        let path = entry.with_context(|| format!("{place} cannot be read"))?.path();
        if path.is_file()
            && path.extension().is_some_and(|kind| kind == "json")
            && !sundog_storage::files::is_mac_metadata(&path)
        {
            files.push(path);
        }
    }
    // The order of a directory differs between machines.
    files.sort_unstable();
    let account = |path: &PathBuf| {
        let (address, account) = account_files::read(path)?;
        let address = address.ok_or_else(|| anyhow!("{} has no address in `pubkey`; add one", path.display()))?;
        Ok((address, account))
    };
    files.iter().map(account).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::genesis::{GenesisPlan, InflationKind};
    use solana_keypair::Keypair;
    use sundog_console::staking::StakedValidator;

    const SOMEONE: &str = "9hgprgZiRWmy8KkfvUuaVkDGrqo9GzeXMohwq6BazgUY";

    fn parsed(line: &[&str]) -> AccountArgs {
        sundog_terminal::invocation::parse(line).unwrap_or_else(|error| panic!("{error}"))
    }

    fn genesis(faucet: Address, brought: Brought) -> GenesisConfig {
        let plan = GenesisPlan {
            founders: vec![StakedValidator {
                identity: Keypair::new(),
                vote: Keypair::new(),
                stake: 1,
            }],
            faucet,
            slot: Duration::from_millis(400),
            slots_per_epoch: 8_192,
            inflation: InflationKind::None,
            features: FeatureChoice::default(),
            hashes_per_tick: None,
            brought,
        };
        plan.build(Default::default()).expect("a genesis")
    }

    #[test]
    fn a_genesis_has_what_was_brought_and_tells_what_was_asked_for_later() {
        let directory = tempfile::tempdir().expect("a directory");
        let file = directory.path().join("someone.json");
        let write = |lamports: u64| {
            let account = serde_json::json!({"lamports": lamports, "data": ["", "base64"], "owner": SOMEONE, "executable": false});
            let dump = serde_json::json!({"pubkey": SOMEONE, "account": account});
            std::fs::write(&file, dump.to_string()).expect("written");
        };
        write(5_000_000);
        let (path, faucet) = (file.to_str().expect("UTF-8"), Address::new_from_array([8; 32]));
        let mint = &Address::new_from_array([9; 32]).to_string();
        let args = parsed(&[
            "--account",
            "-",
            &format!("{path}\r"),
            "--mint",
            mint,
            "--faucet-sol",
            "7",
        ]);
        let built = genesis(faucet, args.read().expect("accounts"));
        let lamports = |address: &str| built.accounts[&address.parse::<Address>().expect("an address")].lamports;
        assert_eq!((lamports(SOMEONE), lamports(mint)), (5_000_000, MINT_LAMPORTS));
        assert_eq!(built.accounts[&faucet].lamports, 7_000_000_000);
        assert_eq!(args.unmet(&built, &faucet).expect("the same"), Vec::<String>::new());
        write(6_000_000);
        let more = parsed(&[
            "--account-dir",
            directory.path().to_str().expect("UTF-8"),
            "--faucet-sol",
            "8",
        ]);
        assert_eq!(args.unmet(&built, &faucet).expect("changed"), ["--account"]);
        assert_eq!(
            more.unmet(&built, &faucet).expect("changed"),
            ["--account-dir", "--faucet-sol"]
        );
    }

    #[test]
    fn an_account_keeps_its_lamports_and_a_chains_own_ones_are_left_out() {
        sundog_terminal::mute();
        let mut brought = Brought::default();
        let address = Address::new_from_array([3; 32]);
        brought.accounts.insert(
            address,
            Account {
                lamports: 1,
                data: vec![0; 10],
                ..Account::default()
            },
        );
        brought.settle().expect("it is small");
        assert_eq!(brought.accounts[&address].lamports, 1);
        brought.accounts.insert(
            address,
            Account {
                data: vec![0; 10],
                ..Account::default()
            },
        );
        brought.settle().expect("it is small");
        brought.fund(Some(address));
        assert_eq!(brought.accounts[&address], wallet_account(0));
        brought.accounts.insert(
            address,
            Account {
                data: vec![0; ACCOUNT_BYTES_MAX + 1],
                ..Account::default()
            },
        );
        assert!(
            brought
                .settle()
                .is_err_and(|why| why.to_string().contains("exceeds the maximum account size"))
        );
        brought.accounts.insert(
            address,
            Account {
                owner: CHAINS_OWN[0],
                ..Account::default()
            },
        );
        brought.settle().expect("it is left out");
        assert_eq!(brought, Brought::default());
    }
}
