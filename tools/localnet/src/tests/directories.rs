//! The stakes, settings and files of new and continued localnets.

use super::*;
use crate::genesis::{
    accounts::{Brought, table},
    outside_stake,
    plan::{Plan, make_genesis, tests::plan},
};
use solana_sdk_ids::{stake, vote};
use solana_signer::Signer as _;
use solana_stake_interface::{
    stake_flags::StakeFlags,
    state::{Delegation, Meta, Stake, StakeStateV2},
};
use std::{cell::RefCell, fs, path::PathBuf};
use sundog_console::Layout;
use sundog_runtime::genesis::{ChainSettings, GenesisConfig, MAX_GENESIS_BYTES};
use sundog_storage::files;
use sundog_types::LAMPORTS_PER_SOL;

struct Project {
    directory: tempfile::TempDir,
    as_test_validator: bool,
    notices: RefCell<String>,
}

impl Project {
    fn with_fixtures(fixtures: &[(Address, Account)]) -> Self {
        let directory = tempfile::tempdir().expect("a directory");
        fs::create_dir(directory.path().join("net")).expect("a directory");
        for (address, account) in fixtures {
            let dump = json!({"pubkey": address.to_string(), "account": encoded(account)});
            files::write_json(&directory.path().join(format!("{address}.json")), &dump).expect("written");
        }
        Self {
            directory,
            as_test_validator: false,
            notices: RefCell::default(),
        }
    }

    fn with_outside_stake(sol: u64) -> Self {
        let delegation = Delegation::new(&address(1), sol * LAMPORTS_PER_SOL, 700);
        let state = StakeStateV2::Stake(
            Meta::default(),
            Stake {
                delegation,
                credits_observed: 0,
            },
            StakeFlags::empty(),
        );
        let stake = Account::new_data(delegation.stake, &state, &stake::ID).expect("it encodes");
        Self::with_fixtures(&[(address(1), Account::empty(1, &vote::ID)), (address(2), stake)])
    }

    fn file(&self, name: &str) -> PathBuf {
        self.directory.path().join("net").join(name)
    }

    /// Prepares the localnet, marks it as having run, and returns its stakes.
    fn start(&self, flags: &[&str]) -> anyhow::Result<Vec<u64>> {
        let fixtures = ["--account-dir", self.directory.path().to_str().expect("UTF-8")];
        let layout = Layout::new(&self.file(""));
        let mut args = in_directory(&layout.dir, &[flags, &fixtures].concat()).map_err(anyhow::Error::msg)?;
        if self.as_test_validator {
            args.persona = Persona::TestValidator;
        }
        let (plan, _) = prepare(args, &|line| self.notices.borrow_mut().push_str(line))?;
        files::write_json(
            &layout.plan(),
            &Plan {
                untried: false,
                ..plan.clone()
            },
        )?;
        Ok(plan.stakes)
    }

    fn genesis(&self) -> GenesisConfig {
        files::read_genesis(&self.file("genesis.bin")).expect("a genesis")
    }

    fn key(&self, name: &str) -> Address {
        files::read_keypair(&self.file(name)).expect("a keypair").pubkey()
    }
}

#[test]
fn default_stakes_are_scaled_up_for_outside_stake_and_the_same_flags_continue() -> anyhow::Result<()> {
    for (outside_sol, scale) in [(20, 1), (21, 10), (50_000, 10_000), (400_000_000, 1_000_000)] {
        let project = Project::with_outside_stake(outside_sol);
        for _ in 0..2 {
            assert_eq!(
                project.start(&["--validators", "3"])?,
                [1_000, 600, 400].map(|sol| sol * scale)
            );
        }
        assert_eq!(project.notices.take().contains("scaled up"), scale > 1);
    }
    Ok(())
}

#[test]
fn chosen_stakes_are_kept_with_a_warning_if_they_cannot_confirm() -> anyhow::Result<()> {
    let project = Project::with_outside_stake(50);
    for (sol, warns) in [(100, true), (101, false)] {
        assert_eq!(project.start(&["--reset", "--stakes", &sol.to_string()])?, [sol]);
        assert_eq!(project.notices.take().contains("more than 100 SOL"), warns);
    }
    Ok(())
}

#[test]
fn the_test_validator_has_a_million_sol_of_stake() -> anyhow::Result<()> {
    let project = Project {
        as_test_validator: true,
        ..Project::with_fixtures(&[])
    };
    assert_eq!(project.start(&[])?, [500_000, 300_000, 200_000]);
    assert_eq!(project.start(&["--reset", "--validators", "1"])?, [1_000_000]);
    Ok(())
}

#[test]
fn the_test_validator_has_agaves_inflation_unless_a_flag_or_its_ledger_has_another() -> anyhow::Result<()> {
    let mut project = Project::with_fixtures(&[]);
    project.start(&[])?;
    project.as_test_validator = true;
    for (line, rates, notice) in [
        ("", [0.0, 0.0, 0.0], ""),
        ("--inflation-fixed 0.5", [0.0, 0.0, 0.0], "ignored: --inflation-fixed;"),
        ("--reset", [0.08, 0.015, 0.05], ""),
        ("", [0.08, 0.015, 0.05], ""),
        ("--reset --inflation-fixed 0.5", [0.5, 0.5, 0.0], ""),
        ("--inflation-fixed 0.50", [0.5, 0.5, 0.0], ""),
        ("--inflation none", [0.5, 0.5, 0.0], "ignored: --inflation;"),
        (
            "--reset --inflation none --inflation-fixed 1",
            [0.0, 0.0, 0.0],
            "has no effect with --inflation",
        ),
    ] {
        project.start(&Vec::from_iter(line.split_whitespace()))?;
        let (inflation, said) = (project.genesis().inflation, project.notices.take());
        assert_eq!(
            [inflation.initial, inflation.terminal, inflation.foundation],
            rates,
            "{line}"
        );
        assert!(
            said.contains(notice) && said.is_empty() == notice.is_empty(),
            "{line}: {said}"
        );
    }
    for rate in ["-1", "NaN", "inf", "8%", "1001"] {
        assert!(
            parsed(&["--inflation-fixed", rate]).is_err_and(|why| why.contains("such as 0.08")),
            "{rate}"
        );
    }
    Ok(())
}

#[test]
fn a_lookup_table_from_a_file_is_backdated_and_recognised_on_the_next_start() -> anyhow::Result<()> {
    let project = Project::with_fixtures(&[(address(1), table(&[address(2)], 399_000_000, 0))]);
    project.start(&[])?;
    project.start(&[])?;
    assert_eq!(project.genesis().accounts[&address(1)], table(&[address(2)], 0, 1));
    assert_eq!(project.notices.take(), "");
    Ok(())
}

#[test]
fn settings_go_into_the_genesis_unless_agave_would_diverge() -> anyhow::Result<()> {
    let project = Project::with_fixtures(&[]);
    let stored = || {
        let settings = ChainSettings::of(&project.genesis()).expect("settings");
        assert!(settings.fees_from_genesis);
        (
            settings.clock_catches_up,
            settings.compute_unit_limit,
            settings.log_messages_bytes_limit,
        )
    };
    project.start(&["--max-compute-units", "5", "--log-messages-bytes-limit", "99999999999"])?;
    project.start(&["--compute-unit-limit", "5", "--compute-unit-limit", "6"])?;
    assert_eq!(stored(), (true, Some(5), Some(u32::MAX)));
    assert!(project.notices.take().contains("ignored: --compute-unit-limit;"));

    fs::write(project.file("agave-validator"), "")?;
    let agave = format!("--agave={}", project.file("agave-validator").display());
    assert!(
        project
            .start(&[&agave, "--rules=4.4"])
            .is_err_and(|why| why.to_string().contains("Agave cannot replay"))
    );
    project.start(&["--reset", &agave, "--rules=4.4", "--compute-unit-limit", "5"])?;
    assert!(!project.genesis().accounts.contains_key(&ChainSettings::ADDRESS));
    assert!(project.notices.take().contains("drift rule"));
    project.start(&["--reset", "--clock", "solana"])?;
    project.start(&[&agave, "--rules=4.4"]).map(drop)
}

#[test]
fn the_keypair_files_follow_a_reset_and_never_replace_foreign_files() -> anyhow::Result<()> {
    let project = Project::with_fixtures(&[]);
    fs::write(project.file("validator-keypair.json"), "mine")?;
    for _ in 0..2 {
        project.start(&["--reset"])?;
        let stake = outside_stake::delegation(&project.genesis().accounts[&project.key("stake-account-keypair.json")]);
        assert_eq!(
            stake.map(|stake| stake.voter_pubkey),
            Some(project.key("vote-account-keypair.json"))
        );
        assert_eq!(project.key("faucet-keypair.json"), project.key("faucet.json"));
        assert_eq!(fs::read_to_string(project.file("validator-keypair.json"))?, "mine");
        assert!(
            project
                .notices
                .take()
                .contains("validator-keypair.json cannot be linked")
        );
    }
    Ok(())
}

#[test]
fn an_agave_ledger_is_replaced_only_by_a_reset_of_the_test_validator() -> anyhow::Result<()> {
    let mut project = Project::with_fixtures(&[]);
    fs::create_dir(project.file("rocksdb"))?;
    fs::write(project.file("genesis.bin"), "Agave's")?;
    fs::write(project.file("validator-keypair.json"), "Agave's")?;
    for flags in [&[][..], &["--reset"]] {
        assert!(
            project
                .start(flags)
                .is_err_and(|why| why.to_string().contains("contains an Agave ledger"))
        );
        assert_eq!(fs::read_to_string(project.file("genesis.bin"))?, "Agave's");
    }

    project.as_test_validator = true;
    project.start(&["--reset"])?;
    assert_eq!(
        project.key("validator-keypair.json"),
        project.key("node-0/identity.json")
    );
    project.start(&[]).map(drop)
}

#[test]
fn the_test_validator_replaces_a_genesis_unless_it_has_a_vote_key_beside_it() -> anyhow::Result<()> {
    let project = Project {
        as_test_validator: true,
        ..Project::with_fixtures(&[])
    };
    fs::create_dir(project.file("rocksdb"))?;
    fs::write(project.file("genesis.bin"), "Agave's")?;
    fs::write(project.file("vote-account-keypair.json"), "Agave's")?;
    assert!(
        project
            .start(&[])
            .is_err_and(|why| why.to_string().contains("contains an Agave ledger"))
    );

    fs::remove_file(project.file("vote-account-keypair.json"))?;
    project.start(&[])?;
    assert!(project.notices.borrow().contains("replacing the genesis"));

    let created = project.genesis().hash();
    project.start(&[])?;
    assert_eq!(project.genesis().hash(), created, "from then on, it resumes");
    Ok(())
}

#[test]
fn the_test_validator_has_agaves_faucet_and_epochs_unless_flags_name_others() -> anyhow::Result<()> {
    for (flags, faucet_sol, slots) in [
        (&[][..], 1_000_000, 432_000),
        (&["--faucet-sol=7", "--slots-per-epoch=64"], 7, 64),
    ] {
        let project = Project {
            as_test_validator: true,
            ..Project::with_fixtures(&[])
        };
        project.start(flags)?;
        let genesis = project.genesis();
        assert_eq!(
            genesis.accounts[&project.key("faucet.json")].lamports,
            faucet_sol * LAMPORTS_PER_SOL
        );
        assert_eq!(genesis.epoch_schedule.slots_per_epoch, slots);
    }
    Ok(())
}

#[test]
fn a_genesis_holds_many_large_accounts() -> anyhow::Result<()> {
    const { assert!(MAX_GENESIS_BYTES > 512 << 20) };
    let project = Project::with_fixtures(&[]);
    let accounts = (1..=7)
        .map(|number| {
            (
                address(number),
                Account::new_with_data(1, vec![0; 10 << 20], &address(0)),
            )
        })
        .collect();
    make_genesis(
        &Layout::new(&project.file("")),
        &plan(&[], None),
        Brought {
            accounts,
            ..Brought::default()
        },
    )?;
    assert_eq!(project.genesis().accounts[&address(7)].data.len(), 10 << 20);
    Ok(())
}
