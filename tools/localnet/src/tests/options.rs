//! Holds every row of the table to what it says.

use super::{
    cloning::{lookup, provider},
    examples::{Placeholders, example},
    *,
};
use crate::{
    flags::{
        Flag, conceal,
        table::{Resume, Value as Kind},
    },
    ports::Ports,
    spec::unmet,
    supervisor::{
        launcher::{Boot, Launcher},
        registry::Registry,
    },
};
use std::{fs, process::Command};
use sundog_runtime::Rules;
use sundog_storage::files;
use tempfile::TempDir;

fn is_unused(flag: &Flag) -> bool {
    matches!(flag.row().value, Kind::Unused(..))
}

/// A localnet's directory, beside everything that the examples refer to.
struct Rig {
    directory: TempDir,
    environment: Environment,
    placeholders: Placeholders,
    run: Option<RunSpec>,
    /// The warnings or the error of the last start.
    said: String,
}

impl Rig {
    fn new() -> Self {
        let directory = tempfile::tempdir().unwrap();
        let placeholders = Placeholders::new(directory.path(), |accounts| {
            provider(move |_, call| match call["method"].as_str() {
                Some("getMultipleAccounts") => lookup(&accounts, call),
                Some("getSlot") => ("200 OK", json!({"result": 77})),
                _ => (
                    "200 OK",
                    json!({"error": {"code": -32_601, "message": "Method not found"}}),
                ),
            })
        });
        Self {
            directory,
            environment: Environment::default(),
            placeholders,
            run: None,
            said: String::new(),
        }
    }

    fn fill(&self, text: &str) -> String {
        self.placeholders.fill(text)
    }

    fn args(&self, line: &str) -> StartArgs {
        let mut args: StartArgs =
            sundog_terminal::invocation::parse(line.split_whitespace().map(|word| self.fill(word))).expect(line);
        args.dir.get_or_insert(self.directory.path().join("net"));
        if !args.given.sets(Flag::RpcPort) {
            args.rpc_port = 0;
        }
        args
    }

    /// Takes a start as far as node 0's command line. Returns that, the stored genesis and the supervisor's settings.
    fn start(&mut self, line: &str) -> anyhow::Result<String> {
        let args = self.args(line);
        let waits = args.wait;
        let LocalnetSpec { chain, fork, run } = LocalnetSpec::resolve(args, &self.environment, &Interrupt::default())?;
        self.said = [&run.warnings[..], &run.notices].concat().join("\n");

        let claim = directory::claim(&run.layout, &Interrupt::default())?;
        let mut registry = Registry::open(&run, directory::prepare(&claim, chain, &|_| ())?)?;
        let mut launcher = Launcher::new(&run, &claim, Ports::reserve(&run.ports, &run.layout.dir)?, fork)?;
        launcher.ports.assign(0)?;
        registry.mark_tried();
        drop(claim);

        let mut genesis = files::read_genesis(&run.layout.genesis())?;
        let mut shown = format!(
            "rules {} {} rent {} ",
            Rules::of(&genesis),
            genesis.consensus(),
            genesis.rent.minimum_balance(0)
        );
        for (address, account) in std::mem::take(&mut genesis.accounts) {
            shown += &format!("{address}={} ", account.lamports);
        }
        shown += &format!(
            "{:?}",
            (
                genesis,
                registry.settings,
                &registry.cluster,
                registry.cluster.chain.lines()
            )
        );
        shown += &format!(
            "{:?}",
            (launcher.command(&registry, 0, Boot::Normal)?, &launcher.fork_cache)
        );
        shown += &format!(
            "dashboard {} waits {waits:?}",
            launcher.ports.dashboard()?.local_addr()?
        );
        shown += &format!("streams {}", run.streams_log);
        shown += &format!("{:?}", (run.output, run.time_limit, &run.ports, &run.watched));
        self.run = Some(run);
        Ok(shown.replace('"', ""))
    }

    /// Whether a start shows the effect of an option's example.
    fn shows(&mut self, flag: Flag, line: &str) -> bool {
        let shown = self.start(line).unwrap_or_else(|error| {
            self.said = format!("error: {error:#}");
            self.said.clone()
        });
        let [.., effect] = example(flag);
        match effect.strip_prefix('!') {
            Some(absent) => !shown.contains(&self.fill(absent)) && !shown.starts_with("error"),
            None => shown.contains(&self.fill(effect)),
        }
    }
}

fn line_with(flag: Flag) -> String {
    let [value, needs, _] = example(flag);
    format!("{needs} {flag} {value}")
}

/// The options that outlast their command. `--rotor` is always refused.
fn lasting() -> impl Iterator<Item = Flag> {
    Flag::all().filter(|flag| flag.row().resume != Resume::Command && *flag != Flag::Rotor)
}

#[test]
fn every_row_is_an_argument() {
    let mut flags = Vec::from_iter(StartArgs::arguments().into_iter().map(|(flag, _)| flag));
    flags.sort();
    assert_eq!(flags, Vec::from_iter(Flag::all()));
}

#[test]
fn a_list_survives_being_passed_on() {
    for (flag, argument) in StartArgs::arguments() {
        assert_eq!(flag.takes_list(), argument.get_value_delimiter().is_some(), "{flag}");
    }

    let words = [
        "--regions=tokyo,london",
        "--shred-receiver-address=localhost:7,localhost:8",
    ]
    .map(String::from);
    assert_eq!(crate::FlagLine::parse(&words).unwrap().words(), words);
}

#[test]
fn every_option_has_an_effect() {
    for flag in Flag::all().filter(|flag| !is_unused(flag)) {
        for (line, has_it) in [(example(flag)[1], false), (&line_with(flag), true)] {
            let mut rig = Rig::new();
            rig.environment.can_show_live_view = flag == Flag::NoTui;
            if matches!(flag, Flag::Reset | Flag::Forget) {
                rig.start("--faults").unwrap();
            }
            assert_eq!(rig.shows(flag, line), has_it, "{flag} in `{line}`: {}", rig.said);
        }
    }
}

#[test]
fn every_other_option_says_that_it_has_none() {
    let mut rig = Rig::new();
    let mut lines = Vec::from(
        [
            "--dynamic-port-range 100",
            "--url $SOURCE",
            "--config $DIR/config.yml --mint $KEY",
            "--log --awaited",
        ]
        .map(String::from),
    );
    for flag in Flag::all() {
        if let Kind::Unused(fewest, ..) = flag.row().value {
            lines.push(format!("{flag}{}", " 1".repeat(fewest)));
        }
    }
    for line in lines {
        rig.start(&line).expect(&line);
        assert!(
            rig.said
                .starts_with(&format!("{} has no effect", line.split(' ').next().unwrap())),
            "{line}: {}",
            rig.said
        );
    }
}

#[test]
fn a_resume_keeps_an_option_or_names_it_as_left_out() {
    for flag in lasting() {
        let mut rig = Rig::new();
        rig.start(&line_with(flag)).unwrap();
        let is_left_out = matches!(flag.row().resume, Resume::OneRun(_));
        assert_eq!(rig.shows(flag, ""), !is_left_out, "{flag}: {}", rig.said);
        assert_eq!(
            rig.said.contains(&format!("resuming without {flag} ")),
            is_left_out,
            "{flag}: {}",
            rig.said
        );

        if flag.can_be_forgotten() {
            assert!(rig.said.contains(&flag.setting().to_string()), "{flag}: {}", rig.said);
            rig.start(&format!("--forget {}", flag.row().name)).unwrap();
            assert!(!rig.shows(flag, ""), "{flag}");
        }
    }
}

#[test]
fn an_existing_localnet_applies_a_new_option_or_says_what_it_takes() {
    for flag in lasting() {
        let mut rig = Rig::new();
        rig.start(example(flag)[1]).unwrap();
        let needs_reset = matches!(flag.row().resume, Resume::Genesis | Resume::Fingerprint);

        let run = rig.run.take().unwrap();
        pretend_running(&run);
        let refusal = unmet::check_running(&rig.args(&line_with(flag)), &rig.environment)
            .unwrap_err()
            .to_string();
        let name = if flag == Flag::AirdropLamports {
            Flag::Airdrop
        } else {
            flag
        };
        assert!(
            refusal.contains(&format!("{name};")) && refusal.contains("--reset") == needs_reset,
            "{flag}: {refusal}"
        );
        directory::forget(&run.layout);

        let applies = rig.shows(flag, &line_with(flag)) && !rig.said.starts_with("error");
        assert_eq!(
            (applies, rig.said.contains("--reset")),
            (!needs_reset, needs_reset),
            "{flag}: {}",
            rig.said
        );
    }
}

#[test]
fn a_variable_acts_as_its_flag_and_a_bad_one_is_named_before_anything_is_written() {
    for (flag, variable) in Flag::all().filter_map(|flag| Some((flag, flag.row().variable?))) {
        let mut rig = Rig::new();
        rig.environment.variables.insert(variable.into(), "many".into());
        assert!(
            rig.start("").is_err_and(|why| why.to_string().contains(variable)),
            "{variable}"
        );
        assert!(!rig.directory.path().join("net").exists());
        assert!(rig.shows(flag, &line_with(flag)), "the flag wins over {variable}");

        rig.environment
            .variables
            .insert(variable.into(), example(flag)[0].into());
        assert!(rig.shows(flag, "--reset"), "{variable}");
        rig.environment.variables.clear();
        assert_eq!(rig.shows(flag, ""), flag.can_be_forgotten(), "{variable}");
        assert!(rig.said.contains(&flag.to_string()), "{variable}: {}", rig.said);
    }
}

#[test]
fn a_resume_keeps_the_retention_of_a_settings_file() {
    let mut rig = Rig::new();
    let file = rig.fill("$DIR/validator.toml");
    fs::write(&file, "\u{feff}ledger-slots = 900_000\r\n").unwrap();
    rig.environment.variables.insert("SUNDOG_CONFIG".into(), file);
    rig.start("").unwrap();
    rig.environment.variables.clear();
    assert!(rig.start("").unwrap().contains(
        "resumed, with 400 ms slots; mode: default, history: each node keeps up to 900,000 slots (100.0 hours)"
    ));
}

#[test]
fn a_secret_reaches_no_message_file_or_command_line() {
    for flag in Flag::all().filter(|flag| flag.row().value == Kind::Secret) {
        let mut rig = Rig::new();
        let line = line_with(flag) + "/SECRET";
        let given = rig.args(&line).given;
        let mut child = Command::new("sundog");
        conceal::pass(&mut child, given.words().into_iter().map(Into::into));

        let shown = rig.start(&line).unwrap();
        let plan = fs::read_to_string(rig.fill("$DIR/net/plan.json")).unwrap();
        let all = format!("{:?}", (shown, plan, rig.said, given.shown(), given, child.get_args()));
        assert!(!all.contains("SECRET"), "{flag}");
    }
}

#[test]
fn nodes_are_told_that_they_share_a_machine_unless_the_chain_is_like_mainnet() {
    assert!(Rig::new().start("").unwrap().contains("--shared-machine=true"));
    assert!(
        Rig::new()
            .start("--like mainnet")
            .unwrap()
            .contains("--shared-machine=false")
    );
}

#[test]
fn a_container_is_told_how_to_publish_its_ports() {
    let environment = Environment {
        is_container: true,
        ..Environment::default()
    };
    let notices = |persona, line: &[&str]| {
        let args = StartArgs {
            persona,
            ..in_directory(Path::new("absent"), line).unwrap()
        };
        LocalnetSpec::resolve(args, &environment, &Interrupt::default())
            .unwrap()
            .run
            .notices
            .concat()
    };
    assert!(notices(Persona::TestValidator, &[]).ends_with("pass --bind-address 0.0.0.0"));
    assert!(notices(Persona::TestValidator, &["--quiet"]).ends_with("pass --bind-address 0.0.0.0"));
    assert!(notices(Persona::Surfpool, &[]).ends_with("pass --host 0.0.0.0"));
    assert!(notices(Persona::Sundog, &["--bind-address=0.0.0.0"]).ends_with("pass --dashboard-bind-address 0.0.0.0"));
    assert_eq!(
        notices(
            Persona::Sundog,
            &["--bind-address=0.0.0.0", "--dashboard-bind-address=0.0.0.0"]
        ),
        ""
    );
}

#[test]
fn a_notice_says_when_localhost_stops_responding() {
    for (address, is_told) in [
        ("192.168.0.7", true),
        ("127.0.0.2", true),
        ("127.0.0.1", false),
        ("0.0.0.0", false),
    ] {
        let args = in_directory(Path::new("absent"), &["--bind-address", address]).unwrap();
        let spec = LocalnetSpec::resolve(args, &Environment::default(), &Interrupt::default()).unwrap();
        assert_eq!(
            spec.run.notices.concat().ends_with("pass --bind-address 0.0.0.0"),
            is_told,
            "{address}"
        );
    }
}

/// What a start resolves to, without its messages.
fn resolved(rig: &Rig, persona: Persona, line: &str) -> String {
    let args = StartArgs {
        persona,
        ..rig.args(line)
    };
    let LocalnetSpec { chain, run, .. } =
        LocalnetSpec::resolve(args, &rig.environment, &Interrupt::default()).expect(line);
    let brought = chain.genesis.expect("a new chain");
    let switches = [
        run.has_faults,
        run.hides_forks,
        run.signs_any_airdrop,
        run.streams_log,
        chain.starts_over,
    ];
    let settings = (
        json!(chain.plan),
        brought.faucet_lamports,
        brought.inflation,
        brought.accounts,
    );
    format!(
        "{:?}",
        (
            settings,
            switches,
            run.output,
            run.ports,
            run.time_limit,
            run.fingerprints
        )
    )
}

proptest::proptest! {
    #![proptest_config(proptest::test_runner::Config::with_cases(8))]

    #[test]
    fn an_option_without_an_effect_changes_nothing_that_is_resolved(
        persona in proptest::sample::select(vec![Persona::Sundog, Persona::TestValidator]),
        others in proptest::sample::subsequence(
            vec!["--reset", "--quiet", "--faults", "--fast", "--rpc-port 9100", "--bind-address 0.0.0.0", "--faucet-sol 7"],
            0..=7,
        ),
    ) {
        let (rig, line) = (Rig::new(), others.join(" "));
        let without = resolved(&rig, persona, &line);
        for flag in Flag::all() {
            if let Kind::Unused(fewest, ..) = flag.row().value {
                let line = format!("{line} {flag}{}", " 1".repeat(fewest));
                proptest::prop_assert_eq!(&resolved(&rig, persona, &line), &without, "{}", line);
            }
        }
    }
}

#[test]
fn a_wrong_value_names_its_flag_and_leaves_out_the_usage() {
    let error = sundog_terminal::invocation::parse::<StartArgs>(["--validators=99"])
        .err()
        .unwrap();
    let problem = sundog_console::events::Problem::of_arguments(error);
    assert_eq!(json!(problem)["parts"][1]["flag"], "--validators");
    assert_eq!(problem.to_string().lines().count(), 1, "{problem}");
}
