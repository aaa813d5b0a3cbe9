//! Agave's command lines, from their words to the settings of a node.

use super::{Translation, genesis, rewritten, table};
use crate::commands::validator::{ValidatorArgs, log::Destination};
use proptest::{prelude::*, sample};
use solana_keypair::Keypair;
use std::{
    collections::BTreeSet,
    ffi::OsString,
    fs,
    net::{IpAddr, Ipv4Addr},
    time::Duration,
};
use sundog_console::staking::StakedValidator;
use sundog_localnet::genesis::{GenesisPlan, InflationKind};
use sundog_runtime::{Rules, rules::Support};
use sundog_startup::config::Settings;
use sundog_storage::files;
use table::{Effect, Values};

const LOOPBACK: IpAddr = IpAddr::V4(Ipv4Addr::LOCALHOST);
const EVERYWHERE: IpAddr = IpAddr::V4(Ipv4Addr::UNSPECIFIED);
const LAN: IpAddr = IpAddr::V4(Ipv4Addr::new(192, 168, 0, 7));

fn words(line: &str) -> Vec<String> {
    let words = rewritten(line.split(' ').map(OsString::from).collect());
    words
        .into_iter()
        .map(|word| word.into_string().expect("UTF-8"))
        .collect()
}

fn translate(line: &str) -> anyhow::Result<Translation> {
    let args: ValidatorArgs = sundog_terminal::invocation::parse(words(line))?;
    Translation::new(&args.agave_flag, args.flags.settings)
}

#[track_caller]
fn accepted(line: &str) -> Translation {
    translate(line).unwrap_or_else(|error| panic!("{line}: {error}"))
}

#[track_caller]
fn refused(line: &str) -> String {
    translate(line).err().expect(line).to_string()
}

#[test]
fn every_flag_is_listed_once_and_is_named_if_it_has_no_effect() {
    let mut seen = BTreeSet::new();
    for (effect, values, names) in table::TABLE {
        for name in names.split(' ') {
            assert!(seen.insert(name), "{name} is listed twice");
            let flag = format!("--{name}");
            let value = if name.ends_with("-ip") { "10.0.0.7" } else { "7" };
            let line = if *values == Values::Zero {
                flag.clone()
            } else {
                format!("{flag} {value}")
            };
            match effect {
                Effect::Renamed(_) | Effect::Sets(..) => drop(accepted(&line)),
                Effect::Applied(_) => {}
                Effect::Refused(_) => assert!(refused(&line).starts_with(&flag)),
                Effect::Needless | Effect::Unused(_) | Effect::Capacity(_) => {
                    assert!(accepted(&line).notices[0].starts_with(&format!("{flag} has no effect")));
                }
            }
        }
    }
}

#[test]
fn sundogs_own_flags_keep_their_meaning() {
    let line = "-l run --log a.log --require-tower true --limit-ledger-size 9 --bind-address 0.0.0.0 --fanout 2";
    assert_eq!(
        words(line).join(" "),
        "--ledger=run --log=a.log --require-tower=true --limit-ledger-size=9 --bind-address=0.0.0.0 --fanout=2"
    );
    let Translation { settings, .. } = accepted(line);
    assert_eq!(
        (
            settings.require_tower,
            settings.limit_ledger_size,
            settings.turbine_fanout
        ),
        (Some(true), Some(9), Some(2))
    );

    assert_eq!(
        words("-l a set-identity --require-tower b"),
        ["--ledger=a", "set-identity", "--require-tower", "b"]
    );
}

#[test]
fn the_name_brings_agaves_defaults_without_any_flag_of_its_own() {
    let Translation { settings, log, .. } = accepted("--bind-address 0.0.0.0");
    assert_eq!(
        (settings.ledger.clone(), log),
        (Some("ledger".into()), Destination::AgaveDefault)
    );
    assert_eq!(
        (settings.public_address, settings.rpc_bind_address),
        (Some(LOOPBACK), Some(LOOPBACK))
    );
    assert_eq!(settings.fallback_port_range, Some(8_000..10_000));
    assert_eq!(
        (settings.health_distance_slots(), settings.ledger_mib()),
        (128, u32::MAX)
    );

    assert_eq!(accepted("--log -").log, Destination::Stderr);
    assert_eq!(accepted("--ledger-slots 600").settings.ledger_mib, None);
    assert_eq!(
        accepted("--bind-address 0.0.0.0 -n seed:8001").settings.public_address,
        None,
        "it can ask for it"
    );
}

#[test]
fn a_notice_names_the_remedy_if_other_machines_or_localhost_will_get_no_response() {
    let [peers, localhost] = [
        "pass this machine's address as --bind-address",
        "--rpc-bind-address 0.0.0.0`",
    ];
    for (line, expected) in [
        ("--rpc-port 9000 --rpc-bind-address 0.0.0.0", [true, false]),
        ("--rpc-port 9000 --rpc-bind-address 192.168.0.7", [true, true]),
        ("--advertised-ip 192.168.0.7", [true, false]),
        ("--public-tpu-address 192.168.0.7:8003", [true, false]),
        ("--rpc-port 9000 --bind-address 192.168.0.7", [false, true]),
        ("--rpc-port 9000 --gossip-host 192.168.0.7", [false, true]),
        (
            "--rpc-port 9000 --rpc-bind-address 0.0.0.0 --bind-address 127.0.0.1",
            [false, false],
        ),
        (
            "--rpc-port 9000 --rpc-bind-address localhost --public-rpc-address 127.0.0.1:9000",
            [false, false],
        ),
    ] {
        let notices = accepted(line).notices;
        assert_eq!(
            [peers, localhost].map(|text| notices.iter().any(|notice| notice.ends_with(text))),
            expected,
            "{line}"
        );
    }
}

/// Flags that take effect, of Agave alone and of both programs.
const EFFECTIVE: [&str; 10] = [
    "--bind-address 0.0.0.0",
    "--public-address 192.168.0.7",
    "--rpc-port 8901",
    "--gossip-port 8001",
    "--entrypoint seed:8001",
    "--limit-ledger-size 9",
    "--log -",
    "--private-rpc",
    "--dynamic-port-range 9000-9030",
    "--known-validator a",
];

/// Every flag for which the table promises a notice that it has no effect, with a value if it takes one.
fn flags_without_effect() -> Vec<String> {
    let mut flags = Vec::new();
    for (effect, values, names) in table::TABLE {
        if matches!(
            effect,
            Effect::Needless | Effect::Unused(_) | Effect::Capacity(_) | Effect::Applied(table::Choice::FullRpc)
        ) {
            let value = if *values == Values::Zero { "" } else { " 7" };
            flags.extend(names.split(' ').map(|name| format!("--{name}{value}")));
        }
    }
    flags
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(48))]

    #[test]
    fn a_flag_without_an_effect_changes_nothing_that_is_resolved(
        effective in sample::subsequence(EFFECTIVE.to_vec(), 0..=4),
        some in sample::subsequence(flags_without_effect(), 1..=3),
    ) {
        let resolved = |added: &[String]| {
            let mut words = [&["-i a"], &effective[..]].concat();
            words.extend(added.iter().map(String::as_str));
            let Translation { settings, log, .. } = accepted(&words.join(" "));
            format!("{:?}", (settings, log))
        };
        prop_assert_eq!(resolved(&some), resolved(&[]));
        prop_assert_eq!(resolved(&flags_without_effect()), resolved(&[]));
    }
}

#[test]
fn agaves_spellings_reach_our_settings() {
    let line = "-i id.json -o - -n 127.0.0.1:8001 --vote-account v --no-voting --no-snapshot-fetch --no-port-check \
                --limit-ledger-size --require-tower --health-check-slot-distance=5 --account-index a b \
                --rpc-niceness-adjustment -5 --full-snapshot-interval-slots 200 --dynamic-port-range 8000-8020 run";
    let Translation { settings, .. } = accepted(line);
    assert_eq!(
        (settings.identity, settings.ledger),
        (Some("id.json".into()), Some("ledger".into()))
    );
    assert_eq!(
        (settings.vote_account, settings.fetch_snapshot, settings.port_check),
        (None, Some(false), Some(false))
    );
    assert_eq!(
        (settings.limit_ledger_size, settings.health_distance_slots),
        (Some(200_000_000), Some(5))
    );
    assert_eq!(
        (settings.snapshot_interval_slots, settings.port_range),
        (Some(200), Some(8_000..8_020))
    );
    assert!(settings.requires_tower_once_voted == Some(true) && settings.require_tower.is_none());

    assert_eq!(
        accepted("--limit-blockstore-size 100").settings.limit_ledger_size,
        Some(50)
    );
}

#[test]
fn a_validator_may_vote_without_its_history_only_if_a_flag_says_so() {
    let may_vote = |line| accepted(line).settings.vote_without_tower();
    assert!(may_vote("--do-not-require-vote-history"));
    assert!(may_vote("--do-not-require-vote-history --vote-without-tower true"));
    assert!(!may_vote("--do-not-require-vote-history --vote-without-tower false"));
    assert!(!may_vote("--no-xdp"));
}

#[test]
fn a_notice_says_what_applies_instead_of_a_limit_or_a_check() {
    for (line, fact) in [
        ("--rpc-max-multiple-accounts 1000", "up to 100 accounts"),
        ("--rpc-send-service-max-retries 0", "`maxRetries`"),
        ("--skip-preflight-health-check", "preflight always fails"),
        ("--check-vote-account http://127.0.0.1:9", "does not ask"),
        ("--no-incremental-snapshots", "starts from an incremental archive"),
    ] {
        let notice = accepted(line).notices.remove(0);
        assert!(notice.contains(fact), "{notice}");
    }
}

#[test]
fn only_a_flag_takes_a_socket_beyond_loopback_and_the_metrics_stay_there() {
    for (line, peers, rpc, is_hidden) in [
        ("--no-xdp --rpc-port 9000", LOOPBACK, LOOPBACK, false),
        ("--no-xdp --bind-address 0.0.0.0", EVERYWHERE, LOOPBACK, true),
        (
            "--rpc-port 9000 --rpc-bind-address 0.0.0.0",
            LOOPBACK,
            EVERYWHERE,
            false,
        ),
        (
            "--rpc-port 9000 --bind-address 0.0.0.0 --rpc-bind-address 127.0.0.1",
            EVERYWHERE,
            LOOPBACK,
            false,
        ),
        (
            "--rpc-port 9000 --bind-address 0.0.0.0 --private-rpc",
            EVERYWHERE,
            LOOPBACK,
            true,
        ),
        ("--rpc-port 9000 --gossip-host 192.168.0.7", LAN, LAN, false),
        ("--rpc-port 9000 --bind-address localhost", LOOPBACK, LOOPBACK, false),
    ] {
        let Translation { settings, .. } = accepted(line);
        assert_eq!(
            (settings.bind_address(), settings.rpc_bind_address),
            (peers, Some(rpc)),
            "{line}"
        );
        assert_eq!(
            (settings.hides_rpc(), settings.metrics_bind_address),
            (is_hidden, Some(LOOPBACK)),
            "{line}"
        );
    }

    let ports = |line| {
        let settings = accepted(line).settings;
        [settings.rpc_port(), settings.websocket_port(), settings.metrics_port()]
    };
    assert_eq!(
        [ports("--no-xdp"), ports("--no-xdp --rpc-port 8901")],
        [[0, 0, 0], [8_901, 8_902, 0]]
    );
}

#[test]
fn a_limit_on_trust_takes_effect_or_is_refused() {
    assert_eq!(accepted("--known-validator a").settings.fetch_snapshot, Some(false));
    assert!(refused("--known-validator a --fetch-snapshot true").contains("--checkpoint"));

    assert!(refused("--only-known-rpc").contains("--expected-genesis-hash"));
    assert!(refused("--no-genesis-fetch").contains("genesis.bin"));
    for line in [
        "--only-known-rpc --expected-genesis-hash a",
        "--only-known-rpc --no-genesis-fetch --genesis a",
    ] {
        assert_eq!(accepted(line).settings.fetch_snapshot, Some(false));
    }
}

#[test]
fn refusals_come_together_and_a_wrong_value_names_its_flag() {
    let all = refused("--gossip-validator a b --no-xdp --wait-to-vote-slot 9 --rpc-max-multiple-accounts 0");
    assert_eq!(all.lines().count(), 3, "{all}");

    for line in [
        "--dynamic-port-range 9-8",
        "--dynamic-port-range 8000",
        "--rpc-faucet-address 9900",
        "--full-snapshot-interval-slots x",
        "--rpc-bind-address --no-xdp",
        "--not-a-flag 1",
    ] {
        assert!(
            refused(line).contains(line.split(' ').next().expect("a flag")),
            "{line}"
        );
    }
}

#[test]
fn a_tower_in_another_directory_is_never_overlooked() {
    let directory = tempfile::tempdir().expect("a directory");
    let translate = |ledger: &str| {
        let settings = Settings {
            ledger: Some(directory.path().join(ledger)),
            ..Settings::default()
        };
        Translation::new(&[format!("tower={}", directory.path().display())], settings)
    };
    assert!(translate("ledger").is_ok());

    fs::write(directory.path().join("tower-1_9-a.bin"), "").expect("a file");
    assert!(translate("ledger").is_err() && translate(".").is_ok());
}

#[test]
fn unsupported_gates_are_dropped_from_a_copy_and_expectations_follow_it() {
    let plan = GenesisPlan {
        founders: vec![StakedValidator {
            identity: Keypair::new(),
            vote: Keypair::new(),
            stake: 1,
        }],
        faucet: solana_address::Address::new_from_array([8; 32]),
        slot: Duration::from_millis(400),
        slots_per_epoch: 8_192,
        inflation: InflationKind::None,
        features: serde_json::from_str(r#"{"rules": "4.4"}"#).expect("a choice"),
        hashes_per_tick: None,
        brought: Default::default(),
    };
    let supported = plan.build(Default::default()).expect("a genesis");
    let mut original = supported.clone();
    let active = supported.accounts[&Rules::MARKER].clone();
    for gate in Rules::V4_4.gates() {
        if gate.support == Support::Unsupported || gate.name == "vote_account_initialize_v2" {
            assert!(original.accounts.insert(gate.id, active.clone()).is_none());
        }
    }

    let directory = tempfile::tempdir().expect("a directory");
    let file = directory.path().join("genesis.bin");
    files::write_whole(&file, &original.encode()).expect("a file");
    let expecting = |hash: String| Settings {
        ledger: Some(directory.path().into()),
        expected_genesis_hash: Some(hash),
        expected_shred_version: Some(original.shred_version()),
        ..Settings::default()
    };

    for hash in [original.hash(), supported.hash()] {
        let mut settings = expecting(hash.to_string());
        assert!(
            genesis::drop_unsupported_gates(&mut settings)
                .expect("it is expected")
                .is_some()
        );
        assert_eq!(settings.expected_genesis_hash, Some(supported.hash().to_string()));
        assert_eq!(settings.expected_shred_version, Some(supported.shred_version()));
        assert!(files::read_genesis(settings.genesis.as_deref().expect("a copy")).expect("a genesis") == supported);

        assert_eq!(
            genesis::drop_unsupported_gates(&mut settings).expect("it is supported"),
            None
        );
    }
    assert!(genesis::drop_unsupported_gates(&mut expecting("1".repeat(32))).is_err());
    assert_eq!(files::read_genesis(&file).expect("it is kept").hash(), original.hash());

    // A joiner gets the copy, and knows only what `solana-genesis` printed.
    let restored = |settings: Settings| genesis::original_of(supported.clone(), &settings).map(|found| found.hash());
    assert_eq!(restored(expecting(original.hash().to_string())), Some(original.hash()));
    assert_eq!(
        restored(Settings {
            expected_genesis_hash: None,
            ..expecting(String::new())
        }),
        Some(original.hash())
    );
    assert_eq!(restored(expecting(supported.hash().to_string())), None);

    let omitted = Rules::V4_4
        .gates()
        .iter()
        .find(|gate| gate.support == Support::Unsupported)
        .expect("a gate");
    let mut fewer = original.clone();
    fewer.accounts.remove(&omitted.id);
    assert_eq!(restored(expecting(fewer.hash().to_string())), Some(fewer.hash()));
}
