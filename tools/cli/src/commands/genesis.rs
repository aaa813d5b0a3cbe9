//! `sundog genesis`.

use anyhow::{anyhow, bail};
use clap::Args;
use serde::Serialize;
use solana_address::Address;
use solana_signer::Signer as _;
use std::{
    path::{Path, PathBuf},
    time::Duration,
};
use sundog_console::staking::StakedValidator;
use sundog_localnet::{
    flags::{
        chain_settings::{self, ClockRule, SettingsArgs},
        feature_choice::FeatureArgs,
    },
    genesis::{
        AuthorizedVoter, GenesisPlan, InflationKind,
        accounts::{AccountArgs, Console},
        epoch_slots, outside_stake, pace, stake_authority,
    },
};
use sundog_runtime::{Rules, genesis::GenesisConfig};
use sundog_storage::files;
use sundog_terminal::{say, say_json, tell};
use sundog_types::{LAMPORTS_PER_SOL, Sol};

/// Arguments of `sundog genesis`.
#[derive(Args)]
#[command(after_help = "\
Create the keypair files with `sundog keygen`. An existing genesis with the same settings is kept, so its hash stays valid
for existing ledgers. Any other file is replaced only with --force.

Examples:
  sundog genesis --validator id.json,vote.json,1000 --faucet faucet.json")]
pub(crate) struct GenesisArgs {
    /// A validator: its identity keypair file, its vote account keypair file, and its stake in SOL. Can be repeated.
    #[arg(long = "validator", value_name = "IDENTITY,VOTE,SOL", required = true)]
    validators: Vec<String>,
    /// Which key of each validator signs its votes, and may withdraw from its vote account.
    #[arg(long, value_enum, value_name = "KEY", default_value_t)]
    authorized_voter: AuthorizedVoter,
    /// The address or keypair file that may deactivate the validators' stake, as `sundog stake` does with the faucet's
    /// key. Default: nobody.
    #[arg(long, value_name = "KEY")]
    stake_authority: Option<String>,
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

#[derive(Serialize)]
struct Facts {
    file: PathBuf,
    genesis_hash: String,
    shred_version: u16,
    hashes_per_tick: Option<u64>,
}

/// Runs `sundog genesis`.
pub(crate) fn run(args: &GenesisArgs) -> anyhow::Result<()> {
    // A script that is run again keeps its genesis, whatever the default rules have become.
    let existing = || {
        files::read_genesis(&args.out)
            .ok()
            .filter(|_| !args.force)
            .map(|genesis| Rules::of(&genesis))
    };
    let features = args
        .features
        .choice(args.features.rules.or_else(existing).unwrap_or_default(), None)?;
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
        founders: args
            .validators
            .iter()
            .map(|text| founder(text))
            .collect::<anyhow::Result<_>>()?,
        faucet: files::read_keypair(&args.faucet)?.pubkey(),
        slot,
        slots_per_epoch: args.slots_per_epoch,
        inflation: args.inflation,
        hashes_per_tick,
        brought: args
            .accounts
            .read_and_clone(&features, None, None, &Console::default())?,
        features,
    };
    if args.settings.cheatcodes {
        chain_settings::check_cheatcodes(plan.features.rules, false)?;
        plan.brought.cheatcodes = true;
    }
    // Any client may join a cluster that is assembled by hand.
    let settings = args.settings.settings(ClockRule::Solana);
    args.settings.check_reads(args.settings.cheatcodes)?;
    chain_settings::store(
        args.settings.with_reads(settings, args.settings.cheatcodes),
        &mut plan.brought,
    );
    if args.hashes_per_tick.is_none() {
        plan.hashes_per_tick = chain_settings::instant_hashes_per_tick(&plan.brought).or(plan.hashes_per_tick);
    }
    let own_sol = plan
        .founders
        .iter()
        .map(|founder| founder.stake / LAMPORTS_PER_SOL)
        .sum();
    if let Some(warning) = outside_stake::warning(own_sol, outside_stake::sol(&plan.brought, plan.slots_per_epoch)) {
        tell(warning);
    }
    plan.brought
        .warn_of_missing_syscalls(&plan.features)
        .into_iter()
        .for_each(tell);
    let authority = args
        .stake_authority
        .as_deref()
        .map(sundog_console::address)
        .transpose()?;
    let genesis = match kept(args, &plan, authority)? {
        Some(genesis) => genesis,
        None => {
            let mut genesis = plan.build(args.authorized_voter)?;
            stake_authority::set(&mut genesis, &plan.founders, authority);
            if let Some(directory) = args.out.parent() {
                files::make_directory(directory)?;
            }
            files::write_whole(&args.out, &genesis.encode())?;
            genesis
        }
    };
    plan.features.date_notice_for(&genesis).into_iter().for_each(tell);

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
fn kept(args: &GenesisArgs, plan: &GenesisPlan, authority: Option<Address>) -> anyhow::Result<Option<GenesisConfig>> {
    let there = std::fs::metadata(&args.out).is_ok_and(|meta| !meta.is_file() || meta.len() > 0);
    if args.force || !there {
        return Ok(None);
    }
    let out = args.out.display();
    let is_same = |genesis: &GenesisConfig| {
        let mut plain = genesis.clone();
        let had_other_authority = stake_authority::set(&mut plain, &plan.founders, authority);
        stake_authority::set(&mut plain, &plan.founders, None);
        !had_other_authority && plan.made(&plain, args.hashes_per_tick.is_some(), args.authorized_voter)
    };
    match files::read_genesis(&args.out) {
        Ok(genesis) if is_same(&genesis) => {
            tell(format_args!(
                "keeping {out}, which has the same settings; --force creates a new one"
            ));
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

pub(super) fn founder(text: &str) -> anyhow::Result<StakedValidator> {
    let parts: Vec<&str> = text.split(',').map(str::trim).collect();
    let [identity, vote, sol] = parts[..] else {
        bail!(
            "--validator {text}: expected an identity file, a vote account file and a stake in SOL, separated by \
             commas"
        );
    };
    let stake = sol
        .parse::<Sol>()
        .map_err(|why| anyhow!("--validator {text}: {why}"))?
        .lamports();
    Ok(StakedValidator {
        identity: files::read_keypair(Path::new(identity))?,
        vote: files::read_keypair(Path::new(vote))?,
        stake,
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use solana_keypair::Keypair;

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
        Ok(files::read_genesis(Path::new(&out))
            .expect("a genesis")
            .hash()
            .to_string())
    }

    #[test]
    fn a_genesis_whose_identities_vote_is_kept_only_for_the_same_choice() {
        sundog_terminal::mute();
        let directory = tempfile::tempdir().expect("a directory");
        files::make_directory(&directory.path().join("out")).expect("a directory");
        let first = make(directory.path(), "1000", &["--authorized-voter", "identity", "--force"]).expect("a genesis");
        assert_eq!(
            make(directory.path(), "1000", &["--authorized-voter", "identity"]).expect("the same"),
            first
        );
        assert!(make(directory.path(), "1000", &[]).is_err());

        // Alpenglow's votes are signed with a BLS key, which the node derives from its authorized voter.
        let [identity, vote] =
            ["id.json", "vote.json"].map(|name| files::read_keypair(&directory.path().join(name)).expect("a key"));
        let genesis = files::read_genesis(&directory.path().join("out/genesis.bin")).expect("a genesis");
        let bls_key = sundog_runtime::genesis::bls_key(&identity);
        assert!(
            genesis.accounts[&vote.pubkey()]
                .data
                .windows(bls_key.len())
                .any(|bytes| bytes == bls_key)
        );
    }

    #[test]
    fn a_genesis_is_kept_only_for_the_same_stake_authority() {
        sundog_terminal::mute();
        let directory = tempfile::tempdir().expect("a directory");
        files::make_directory(&directory.path().join("out")).expect("a directory");
        let [one, other] = [1, 2].map(|byte| Address::new_from_array([byte; 32]).to_string());
        let first = make(directory.path(), "1000", &["--stake-authority", &one, "--force"]).expect("a genesis");
        assert_eq!(
            make(directory.path(), "1000", &["--stake-authority", &one]).expect("the same"),
            first
        );
        assert!(make(directory.path(), "1000", &["--stake-authority", &other]).is_err());
        assert!(make(directory.path(), "1000", &[]).is_err());
    }

    #[test]
    fn a_genesis_made_of_the_same_is_kept_and_another_is_replaced_only_by_force() {
        sundog_terminal::mute();
        let directory = tempfile::tempdir().expect("a directory");
        let out = directory.path().join("out/genesis.bin");
        files::make_directory(&directory.path().join("out")).expect("a directory");
        std::fs::write(&out, "").expect("an empty file, as `mktemp` makes one");
        let first = make(directory.path(), "1_000", &[]).expect("nothing is lost with an empty file");
        assert_eq!(make(directory.path(), "1000.0", &[]).expect("the same"), first);
        for (stake, more) in [
            ("1000.5", &[][..]),
            ("1000", &["--slot-ms", "100"]),
            ("1000", &["--hashes-per-tick", "77"]),
        ] {
            let refused = make(directory.path(), stake, more).expect_err("another").to_string();
            assert!(refused.contains(&first) && refused.contains("--force"), "{refused}");
        }
        let second = make(directory.path(), "1000", &["--force", "--rules", "3.1"]).expect("forced");
        assert_ne!(second, first, "it is made anew");
        assert_eq!(make(directory.path(), "1000", &[]).expect("its rules are kept"), second);
        std::fs::write(&out, "a shopping list").expect("a file");
        let refused = make(directory.path(), "1000", &[])
            .expect_err("something else")
            .to_string();
        assert!(
            refused.contains("is not a genesis") && refused.contains("--force"),
            "{refused}"
        );
        assert_eq!(std::fs::read_to_string(&out).expect("it is there"), "a shopping list");
    }
}
