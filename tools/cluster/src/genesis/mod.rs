//! `sundog genesis`.

pub(crate) mod accounts;
pub(crate) mod outside_stake;
pub(crate) mod pace;
pub(crate) mod plan;
pub(crate) mod workspace;

use self::accounts::{AccountArgs, Brought, Console};
use crate::flags::{
    chain_settings::{self, ClockRule, SettingsArgs},
    feature_choice::{FeatureArgs, FeatureChoice},
};
use anyhow::{Context as _, anyhow, bail};
use clap::{Args, ValueEnum};
use serde::{Deserialize, Serialize};
use solana_account::Account;
use solana_address::Address;
use solana_epoch_schedule::EpochSchedule;
use solana_keypair::Keypair;
use solana_signer::Signer as _;
use std::{
    path::{Path, PathBuf},
    time::{Duration, SystemTime, UNIX_EPOCH},
};
use sundog_runtime::Rules;
use sundog_runtime::genesis::{
    BuildError, GenesisConfig, GenesisValidator, Inflation, LocalnetGenesis, MAX_GENESIS_BYTES, leaders_ahead,
};
use sundog_storage::files;
use sundog_terminal::{say, say_json, tell};

pub const LAMPORTS_PER_SOL: u64 = 1_000_000_000;
/// Decimal places of an amount in SOL.
const FRACTION_DIGITS: usize = 9;
/// What an identity starts with: votes cost 5,000 lamports each, so this lasts for weeks.
pub(crate) const IDENTITY_SOL: u64 = 500;

/// Arguments of `sundog genesis`.
#[derive(Args)]
#[command(after_help = "\
Create the keypair files with `sundog keygen`. An existing genesis with the same settings is kept, so its hash stays valid
for existing ledgers. Any other file is replaced only with --force.

Examples:
  sundog genesis --validator id.json,vote.json,1000 --faucet faucet.json")]
pub struct GenesisArgs {
    /// A validator: its identity keypair file, its vote account keypair file, and its stake in SOL. Can be repeated.
    #[arg(long = "validator", value_name = "IDENTITY,VOTE,SOL", required = true)]
    validators: Vec<String>,
    /// Keypair file of the faucet.
    #[arg(long, value_name = "FILE")]
    faucet: PathBuf,
    /// Where to write the genesis.
    #[arg(long, value_name = "FILE", default_value = "genesis.bin")]
    out: PathBuf,
    /// Replace an existing genesis. Ledgers created from the old genesis cannot be used with the new one.
    #[arg(long)]
    force: bool,
    /// Slot duration, in milliseconds. Default: 400, or 200 with --like mainnet.
    #[arg(long, value_parser = clap::value_parser!(u64).range(20..=10_000))]
    slot_ms: Option<u64>,
    /// Slots per epoch, at least 32.
    #[arg(long, default_value_t = 8_192, value_parser = epoch_slots)]
    slots_per_epoch: u64,
    /// Inflation, paid to stakers and validators at the end of each epoch.
    #[arg(long, value_enum, default_value_t)]
    inflation: InflationKind,
    /// Hashes per tick; 0 hashes once and sleeps. Default: calibrated so that a leader uses 1/50 of a core on this
    /// machine.
    #[arg(long)]
    hashes_per_tick: Option<u64>,
    /// Print JSON.
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    accounts: AccountArgs,
    #[command(flatten)]
    features: FeatureArgs,
    #[command(flatten)]
    settings: SettingsArgs,
}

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
        Ok(slots @ 0..EPOCH_SLOTS_MIN) => {
            Err(format!("an epoch of {slots} slots is shorter than the protocol allows; use {EPOCH_SLOTS_MIN} or more"))
        }
        Ok(slots) => Err(format!("an epoch of {slots} slots is too long; use {EPOCH_SLOTS_MAX} or fewer")),
        Err(_) => Err("it is not a number of slots".to_owned()),
    }
}

/// Parses a feature gate's address or name. A gate that has moved has its address under the 3.1 rules.
pub fn feature_gate(text: &str) -> Result<Address, String> {
    crate::flags::feature_choice::gate_address(text, Rules::V3_1)
}

/// Parses an amount of SOL as people write it: `1000`, `1_000`, `1.5`.
pub fn lamports(text: &str) -> Result<u64, String> {
    let wrong = || format!("`{text}` is not an amount of SOL; use a number such as 1000 or 1.5");
    let digits = text.trim().replace('_', "");
    let (whole, fraction) = digits.split_once('.').unwrap_or((&digits, ""));
    let number = format!("{whole}{fraction:0<FRACTION_DIGITS$}");
    if whole.is_empty() || fraction.len() > FRACTION_DIGITS || !number.bytes().all(|digit| digit.is_ascii_digit()) {
        return Err(wrong());
    }
    number.parse().map_err(|_| format!("`{text}` is more SOL than a chain can hold; use less than 18000000000"))
}

/// A validator of a genesis, with its keys.
pub struct Founder {
    pub identity: Keypair,
    pub vote: Keypair,
    pub stake: u64,
}

/// The settings that a genesis is made from.
pub struct GenesisPlan {
    /// The validators from the start.
    pub founders: Vec<Founder>,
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
    /// Makes the genesis, created at the current time.
    pub fn build(&self) -> anyhow::Result<GenesisConfig> {
        self.build_with(|_| Keypair::new().pubkey())
    }

    /// The same, given the stake account of each vote account.
    pub(crate) fn build_with(&self, stake: impl Fn(&Address) -> Address) -> anyhow::Result<GenesisConfig> {
        let now = SystemTime::now().duration_since(UNIX_EPOCH).context("the system clock is set before 1970")?;
        let mut genesis = self.under_rules(self.at(i64::try_from(now.as_secs())?, stake))?;
        let with_warmup =
            EpochSchedule::custom(self.slots_per_epoch, genesis.epoch_schedule.leader_schedule_slot_offset, true);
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
    fn made(&self, genesis: &GenesisConfig, asked: bool) -> bool {
        let stakes = |vote: &Address| {
            // Apart from the vote account itself, only its stake account names it.
            let names = |account: &Account| account.data.windows(32).any(|bytes| bytes == vote.as_array());
            let stake = genesis.accounts.iter().find(|(address, account)| *address != vote && names(account));
            stake.map(|(address, _)| *address).unwrap_or_default()
        };
        let mut again = self.at(genesis.creation_time, stakes);
        // Earlier releases gave instant chains 64 ticks.
        self.set_ticks(&mut again, genesis.ticks_per_slot());
        if !asked {
            again.hashes_per_tick = genesis.poh_config.hashes_per_tick;
        }
        self.under_rules(again).is_ok_and(|again| again == *genesis)
    }

    fn under_rules(&self, mut genesis: LocalnetGenesis) -> Result<GenesisConfig, BuildError> {
        let (rules, deactivated) = self.features.for_genesis(self.slot, &self.brought);
        genesis.deactivated = deactivated;
        genesis.build_under(&rules.with_voters(self.founders.iter().map(|founder| &founder.vote)))
    }

    /// The settings for a genesis created at some time, given the stake account of each vote account.
    fn at(&self, creation_time: i64, stake: impl Fn(&Address) -> Address) -> LocalnetGenesis {
        let validator = |founder: &Founder| GenesisValidator {
            identity: founder.identity.pubkey(),
            identity_lamports: IDENTITY_SOL * LAMPORTS_PER_SOL,
            vote: founder.vote.pubkey(),
            vote_authority: founder.vote.pubkey(),
            vote_lamports: 0,
            stake: stake(&founder.vote.pubkey()),
            delegated: founder.stake,
        };
        let mut genesis =
            LocalnetGenesis::new(creation_time, self.faucet, self.founders.iter().map(validator).collect());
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

#[derive(Serialize)]
struct Facts {
    file: PathBuf,
    genesis_hash: String,
    shred_version: u16,
    hashes_per_tick: Option<u64>,
}

pub fn run(args: &GenesisArgs) -> anyhow::Result<()> {
    // A script that is run again keeps its genesis, whatever the default rules have become.
    let existing = || files::read_genesis(&args.out).ok().filter(|_| !args.force).map(|genesis| Rules::of(&genesis));
    let features = args.features.choice(args.features.rules.or_else(existing).unwrap_or_default(), None)?;
    args.features.without_effect(features.rules).for_each(tell);
    features.consensus_notice().into_iter().for_each(tell);
    let slot = Duration::from_millis(args.slot_ms.unwrap_or(features.default_slot_ms()));
    let hashes_per_tick = match args.hashes_per_tick {
        Some(0) => None,
        Some(1) => bail!("one hash per tick cannot keep time; use at least 2, or 0 to pace by sleeping"),
        Some(hashes) => Some(hashes),
        None => (!features.takes_mainnet_hash_rate(slot)).then(|| pace::hashes_per_tick(slot / 64)),
    };
    let mut plan = GenesisPlan {
        founders: args.validators.iter().map(|text| founder(text)).collect::<anyhow::Result<_>>()?,
        faucet: files::read_keypair(&args.faucet)?.pubkey(),
        slot,
        slots_per_epoch: args.slots_per_epoch,
        inflation: args.inflation,
        hashes_per_tick,
        brought: args.accounts.read_and_clone(&features, &Console::default())?,
        features,
    };
    if args.settings.cheatcodes {
        chain_settings::check_cheatcodes(plan.features.rules, false)?;
        plan.brought.cheatcodes = true;
    }
    // Any client may join a cluster that is assembled by hand.
    let settings = args.settings.settings(ClockRule::Solana);
    args.settings.check_reads(args.settings.cheatcodes)?;
    chain_settings::store(args.settings.with_reads(settings, args.settings.cheatcodes), &mut plan.brought);
    if args.hashes_per_tick.is_none() {
        plan.hashes_per_tick = chain_settings::instant_hashes_per_tick(&plan.brought).or(plan.hashes_per_tick);
    }
    let own_sol = plan.founders.iter().map(|founder| founder.stake / LAMPORTS_PER_SOL).sum();
    if let Some(warning) = outside_stake::warning(own_sol, outside_stake::sol(&plan.brought, plan.slots_per_epoch)) {
        tell(warning);
    }
    let genesis = match kept(args, &plan)? {
        Some(genesis) => genesis,
        None => {
            let genesis = plan.build()?;
            if let Some(directory) = args.out.parent() {
                files::make_directory(directory)?;
            }
            files::write_whole(&args.out, &genesis.encode())?;
            genesis
        }
    };
    let facts = Facts {
        file: args.out.clone(),
        genesis_hash: genesis.hash().to_string(),
        shred_version: genesis.shred_version(),
        hashes_per_tick,
    };
    if args.json {
        say_json(&facts);
    } else {
        say(format_args!(
            "{}  genesis hash {}  shred version {}",
            facts.file.display(),
            facts.genesis_hash,
            facts.shred_version
        ));
    }
    Ok(())
}

/// The existing genesis, if it was made from the same plan.
fn kept(args: &GenesisArgs, plan: &GenesisPlan) -> anyhow::Result<Option<GenesisConfig>> {
    let there = std::fs::metadata(&args.out).is_ok_and(|meta| !meta.is_file() || meta.len() > 0);
    if args.force || !there {
        return Ok(None);
    }
    let out = args.out.display();
    match files::read_genesis(&args.out) {
        Ok(genesis) if plan.made(&genesis, args.hashes_per_tick.is_some()) => {
            tell(format_args!("keeping {out}, which has the same settings; --force creates a new one"));
            Ok(Some(genesis))
        }
        Ok(genesis) => bail!(
            "{out} already exists and is a different genesis, {}, which its ledgers depend on; use another --out, or \
             --force to replace it",
            genesis.hash()
        ),
        Err(_) => bail!("{out} already exists and is not a genesis; use another --out, or --force to replace it"),
    }
}

fn founder(text: &str) -> anyhow::Result<Founder> {
    let parts: Vec<&str> = text.split(',').map(str::trim).collect();
    let [identity, vote, sol] = parts[..] else {
        bail!(
            "--validator {text}: expected an identity file, a vote account file and a stake in SOL, separated by \
             commas"
        );
    };
    let stake = lamports(sol).map_err(|why| anyhow!("--validator {text}: {why}"))?;
    Ok(Founder {
        identity: files::read_keypair(Path::new(identity))?,
        vote: files::read_keypair(Path::new(vote))?,
        stake,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Runs `sundog genesis` in a directory with keys, with more flags; returns the hash of the genesis there
    /// afterwards.
    fn make(directory: &Path, stake: &str, more: &[&str]) -> anyhow::Result<String> {
        let key = |name: &str| {
            let path = directory.join(name);
            if !path.exists() {
                files::write_keypair(&path, &Keypair::new(), false).expect("a file");
            }
            path.to_str().expect("UTF-8").to_owned()
        };
        let validator = format!("{},{}, {stake}", key("id.json"), key("vote.json"));
        let (faucet, out) = (key("faucet.json"), key("out/genesis.bin"));
        let line = ["--validator", &validator, "--faucet", &faucet, "--out", &out];
        run(&sundog_terminal::invocation::parse(line.iter().chain(more)).unwrap_or_else(|e| panic!("{e}")))?;
        Ok(files::read_genesis(Path::new(&out)).expect("a genesis").hash().to_string())
    }

    #[test]
    fn a_genesis_made_of_the_same_is_kept_and_another_is_replaced_only_by_force() {
        let directory = tempfile::tempdir().expect("a directory");
        let out = directory.path().join("out/genesis.bin");
        files::make_directory(&directory.path().join("out")).expect("a directory");
        std::fs::write(&out, "").expect("an empty file, as `mktemp` makes one");
        let first = make(directory.path(), "1_000", &[]).expect("nothing is lost with an empty file");
        assert_eq!(make(directory.path(), "1000.0", &[]).expect("the same"), first);
        for (stake, more) in
            [("1000.5", &[][..]), ("1000", &["--slot-ms", "100"]), ("1000", &["--hashes-per-tick", "77"])]
        {
            let refused = make(directory.path(), stake, more).expect_err("another").to_string();
            assert!(refused.contains(&first) && refused.contains("--force"), "{refused}");
        }
        let second = make(directory.path(), "1000", &["--force", "--rules", "3.1"]).expect("forced");
        assert_ne!(second, first, "it is made anew");
        assert_eq!(make(directory.path(), "1000", &[]).expect("its rules are kept"), second);
        std::fs::write(&out, "a shopping list").expect("a file");
        let refused = make(directory.path(), "1000", &[]).expect_err("something else").to_string();
        assert!(refused.contains("is not a genesis") && refused.contains("--force"), "{refused}");
        assert_eq!(std::fs::read_to_string(&out).expect("it is there"), "a shopping list");
    }

    #[test]
    fn an_amount_of_sol_is_exact_however_it_is_written() {
        for (text, expected) in [
            ("1000", 1_000_000_000_000),
            ("1_000", 1_000_000_000_000),
            ("1.5", 1_500_000_000),
            ("0.000000001", 1),
            ("2.", 2_000_000_000),
        ] {
            assert_eq!(lamports(text), Ok(expected), "{text}");
        }
        for text in ["", ".5x", "x", "-1", "+1", "1e3", "0.0000000001", "1.2.3", "18446744074"] {
            assert!(lamports(text).is_err_and(|why| why.contains("; use ")), "{text}");
        }
    }

    #[test]
    fn the_leaders_of_short_epochs_are_fixed_up_to_four_epochs_ahead() {
        let ahead = |ms| [32, 64, 128, 8_192].map(|epoch| leaders_ahead(epoch, Duration::from_millis(ms)));
        assert_eq!([ahead(400), ahead(100)], [[128, 128, 128, 8_192], [128, 256, 256, 8_192]]);
    }
}
