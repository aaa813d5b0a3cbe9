//! Crosses every option with every way to start a localnet, and compares what the nodes get.
//!
//! A stand-in for the node records its command line and its genesis, and exits. Each becomes a set of *facts*. Whatever
//! an option changes about them in the foreground, it must also change through every other entrance that takes it.

#[path = "../../../tools/localnet/src/tests/examples.rs"]
mod examples;

use crate::support::{fork_source::mock_source, program};
use base64::{Engine as _, prelude::BASE64_STANDARD};
use examples::{Placeholders, example};
use serde_json::{Value, json};
use solana_sdk_ids::{stake, system_program, vote};
use std::{
    collections::BTreeSet,
    env, fs,
    os::unix::fs::{PermissionsExt as _, symlink},
    path::{Path, PathBuf},
    process::{Command, Stdio},
};
use sundog_localnet::flags::{
    Flag,
    table::{Resume, Value as Kind},
};
use sundog_runtime::genesis::ChainSettings;
use sundog_storage::files;
use tempfile::TempDir;

type Facts = BTreeSet<String>;

/// Records the start of node 0, and claims to know every flag. A call for the version goes to the real program.
const NODE: &str = r#"#!/bin/sh
case "$*" in
    *--help*) exit 0 ;;
    *--log*node-0/validator.log*) ;;
    *--log*validator.log*) exec cat "$RECORDS/never" ;;
    *) exec "$SUNDOG" "$@" ;;
esac
for word; do
    [ "$before" = --genesis ] && cp "$word" "$RECORDS/genesis.bin"
    before=$word
done
echo "$* ${SUNDOG_FORK_SOURCE:+--fork-source}" > "$RECORDS/words"
exit 1
"#;
const ANCHOR: &str = "#!/bin/sh\nshift\nexec solana-test-validator \"$@\"\n";
const PYTHON: &str = "import sys, sundog_localnet; sundog_localnet.Localnet(flags=sys.argv[1:])";
const JAVASCRIPT: &str = "require(process.env.PACKAGE).Localnet.start({ flags: process.argv.slice(1) })";

/// The options that a start can show only once its nodes run, or that the supervisor carries out itself.
const UNSEEN_BY_NODES: [Flag; 6] = [
    Flag::FaucetPort,
    Flag::DashboardPort,
    Flag::DashboardBindAddress,
    Flag::Watch,
    Flag::ForkCache,
    Flag::Rotor,
];

#[derive(Clone, Copy, Debug, PartialEq)]
enum Entrance {
    Foreground,
    Start,
    Wait,
    Test,
    Scenario,
    Python,
    JavaScript,
    TestValidator,
    Anchor,
    Surfpool,
}

const OTHERS: [Entrance; 9] = [
    Entrance::Start,
    Entrance::Wait,
    Entrance::Test,
    Entrance::Scenario,
    Entrance::Python,
    Entrance::JavaScript,
    Entrance::TestValidator,
    Entrance::Anchor,
    Entrance::Surfpool,
];

struct Rig {
    directory: TempDir,
    placeholders: Placeholders,
    surfpool_help: String,
}

impl Rig {
    fn new() -> Self {
        let directory = tempfile::tempdir().unwrap();
        let placeholders = Placeholders::new(directory.path(), |accounts| {
            mock_source(move |_, addresses| {
                let show = |address: &Value| {
                    let account = accounts.get(&address.as_str()?.parse().ok()?)?;
                    let data = [BASE64_STANDARD.encode(&account.data), "base64".to_owned()];
                    let (lamports, owner) = (account.lamports, account.owner.to_string());
                    Some(json!({"lamports": lamports, "owner": owner, "executable": account.executable, "data": data}))
                };
                let found = Vec::from_iter(addresses.as_array()?.iter().map(show));
                Some(json!({"context": {"slot": 400_000_000}, "value": found}))
            })
        });

        let bin = directory.path().join("bin");
        fs::create_dir(&bin).unwrap();
        for (name, script) in [("stand-in", NODE), ("anchor", ANCHOR)] {
            fs::write(bin.join(name), script).unwrap();
            fs::set_permissions(bin.join(name), fs::Permissions::from_mode(0o755)).unwrap();
        }
        for name in ["solana-test-validator", "surfpool"] {
            symlink(program(), directory.path().join(name)).unwrap();
        }

        let help = Command::new(directory.path().join("surfpool"))
            .args(["start", "--help"])
            .output();
        Self {
            surfpool_help: String::from_utf8(help.unwrap().stdout).unwrap(),
            directory,
            placeholders,
        }
    }

    fn file(&self, name: &str) -> PathBuf {
        self.directory.path().join(name)
    }

    /// The words for an option at an entrance, or `None` if the entrance does not take it.
    fn spelling(&self, entrance: Entrance, flag: Flag) -> Option<String> {
        let [value, needs, _] = example(flag);
        let as_typed = format!("{needs} {flag} {value}");
        let renamed = |name| Some(format!("{name} {value}"));
        match (entrance, flag) {
            (Entrance::Test, _) => flag.row().from_user.is_passed().then_some(as_typed),

            (Entrance::Scenario, Flag::Stakes) => Some(format!("stakes=[{value}]")),
            (Entrance::Scenario, Flag::Validators) => Some(format!("nodes={value}")),
            (Entrance::Scenario, Flag::SlotMs | Flag::SlotsPerEpoch) => Some(format!("{}={value}", flag.row().name)),
            (Entrance::Scenario, Flag::Instant) => Some("instant=true".to_owned()),
            (Entrance::Scenario, _) => None,

            // The packages have an option of their own for it.
            (Entrance::Python | Entrance::JavaScript, Flag::RpcPort) => None,

            (Entrance::Surfpool, Flag::Watch) => None,
            (Entrance::Surfpool, Flag::RpcPort) => renamed("--port"),
            (Entrance::Surfpool, Flag::WebsocketPort) => renamed("--ws-port"),
            (Entrance::Surfpool, Flag::BindAddress) => renamed("--host"),
            (Entrance::Surfpool, Flag::SlotMs) => renamed("--slot-time"),
            (Entrance::Surfpool, Flag::ActivateFeature) => renamed("--feature"),
            (Entrance::Surfpool, Flag::DeactivateFeature) => renamed("--disable-feature"),
            (Entrance::Surfpool, Flag::LogMessagesBytesLimit) => renamed("--log-bytes-limit"),
            (Entrance::Surfpool, Flag::AirdropLamports) => Some(format!("{needs} --airdrop-amount {value}")),
            (Entrance::Surfpool, _) => {
                let name = flag.to_string();
                let rows = self
                    .surfpool_help
                    .lines()
                    .filter(|line| line.trim_start().starts_with('-'));
                let is_listed = rows
                    .flat_map(|row| row.split_whitespace().take(2))
                    .any(|word| word == name);
                is_listed.then(|| format!("{flag} {value}"))
            }
            _ => Some(as_typed),
        }
    }

    fn command(&self, entrance: Entrance, line: &str, work: &Path) -> Command {
        let words = Vec::from_iter(line.split_whitespace().map(|word| self.placeholders.fill(word)));
        let has_port = words.iter().any(|word| word == "--rpc-port" || word == "--port");
        let (sundog, none) = (PathBuf::from(program()), "");
        let (file, before, port_flag, after) = match entrance {
            Entrance::Foreground => (sundog, "localnet", "--rpc-port", none),
            Entrance::Start => (sundog, "localnet start", "--rpc-port", none),
            Entrance::Wait => (sundog, "localnet", "--rpc-port", "--wait"),
            Entrance::Test => (sundog, "test", "--rpc-port", "-- true"),
            Entrance::TestValidator => (self.file("solana-test-validator"), none, "--rpc-port", none),
            Entrance::Anchor => (sundog, "anchor test", "--rpc-port", none),
            Entrance::Surfpool => (self.file("surfpool"), "start --offline --no-tui", "--port", none),
            Entrance::Scenario => {
                let scenario = format!("[cluster]\n{}\n[[step]]\nafter = \"1 slots\"", words.join("\n"));
                fs::write(work.join("case.toml"), scenario).unwrap();
                let mut command = Command::new(sundog);
                command.args(["scenario", "run", "case.toml", "--on", "localnet"]);
                return command;
            }
            Entrance::Python => {
                let mut command = Command::new("python3");
                command.args(["-B", "-c", PYTHON]).args(words);
                return command;
            }
            Entrance::JavaScript => {
                let mut command = Command::new("node");
                command.args(["-e", JAVASCRIPT, "--"]).args(words);
                return command;
            }
        };

        let mut command = Command::new(file);
        command.args(before.split_whitespace());
        if !has_port {
            command.args([port_flag, "0"]);
        }
        command.args(words).args(after.split_whitespace());
        command
    }

    /// What node 0 gets from a start, or else what the start printed.
    fn facts(&self, entrance: Entrance, line: &str) -> Result<Facts, String> {
        let work = tempfile::tempdir().unwrap();
        let work = work.path();
        if entrance == Entrance::Anchor {
            fs::write(work.join("Anchor.toml"), "").unwrap();
        }
        // The other nodes block on this, until the supervisor ends them.
        assert!(
            Command::new("mkfifo")
                .arg(work.join("never"))
                .status()
                .unwrap()
                .success()
        );

        let clients = Path::new(env!("CARGO_MANIFEST_DIR")).join("../clients");
        let path = format!("{}:{}", self.file("bin").display(), env::var("PATH").unwrap());
        let mut command = self.command(entrance, line, work);
        command.current_dir(work).stdin(Stdio::null());
        command.env("PATH", path).env("HOME", work).env("RECORDS", work);
        command.env("SUNDOG", program()).env("SUNDOG_PROGRAM", program());
        command.env("SUNDOG_NODE_BINARY", self.file("bin/stand-in"));
        command
            .env("PYTHONPATH", clients.join("python/src"))
            .env("PACKAGE", clients.join("npm"));
        let output = command.output().unwrap();

        let Ok(words) = fs::read_to_string(work.join("words")) else {
            return Err(String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned());
        };
        let mut facts = self.facts_of_words(&words.replace(work.to_str().unwrap(), ""));
        if line.contains("--dynamic-port-range") {
            // Which service gets the first port of the range is left open.
            let port = self.placeholders.fill("-port $PORT");
            facts = Facts::from_iter(
                facts
                    .into_iter()
                    .map(|fact| if fact.ends_with(&port) { port.clone() } else { fact }),
            );
        }
        facts.extend(self.facts_of_genesis(&work.join("genesis.bin")));
        // Each start measures the machine, unless an option gives the number.
        if !line.contains("--hashes-per-tick") && !line.contains("--like") {
            facts.retain(|fact| !fact.starts_with("hashes_per_tick"));
        }
        Ok(facts)
    }

    fn facts_of_words(&self, words: &str) -> Facts {
        let port = self.placeholders.fill("$PORT");
        let mut facts = Facts::new();
        for flag in words.trim().split(" --") {
            // Each entrance picks free ports in its own way.
            let is_free_port = flag.contains("-port ") && !flag.ends_with(&port);
            if !is_free_port && !flag.starts_with("entrypoint") {
                facts.insert(format!("--{flag}"));
            }
        }
        facts
    }

    fn facts_of_genesis(&self, file: &Path) -> Facts {
        let mut genesis = files::read_genesis(file).unwrap();
        let mut accounts = std::mem::take(&mut genesis.accounts);
        let settings = accounts
            .remove(&ChainSettings::ADDRESS)
            .map(solana_account::AccountSharedData::from);
        let slot_time = format!("slots of {:?}", genesis.slot_duration());
        let fields = format!("{:?}", (ChainSettings::decode(settings.as_ref()), genesis));
        let mut facts = Facts::from_iter(fields.split([',', '{', '}']).map(|field| field.trim().to_owned()));

        // These follow from the time of the start, and from the slot time, which some entrances choose themselves.
        let derived = ["creation_time", "target_tick_duration", "leader_schedule_slot_offset"];
        facts.retain(|fact| !derived.iter().any(|field| fact.starts_with(field)));
        let validators = accounts.values().filter(|account| account.owner == vote::ID).count();
        facts.extend([slot_time, format!("{validators} validators")]);

        // The default stakes depend on the name under which the program runs.
        accounts.retain(|_, account| ![vote::ID, stake::ID].contains(&account.owner));
        let key = self.placeholders.fill("$KEY");
        for (address, account) in accounts {
            // The validators and the faucet have new keys in every chain. Rent depends on other options.
            let has_new_key = account.owner == system_program::ID;
            facts.insert(match (address.to_string() == key, has_new_key) {
                (true, true) => format!("{address} has {}", account.lamports),
                (false, true) => format!("an account of {} has {}", account.owner, account.lamports),
                (_, false) => format!("{address} of {}", account.owner),
            });
        }
        facts
    }

    /// The facts of two starts in the foreground: those that both have, and those that either has.
    fn reference(&self, line: &str) -> Option<(Facts, Facts)> {
        let first = self.facts(Entrance::Foreground, line).ok()?;
        let second = self.facts(Entrance::Foreground, line).ok()?;
        Some((&first & &second, &first | &second))
    }
}

#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn every_option_reaches_the_nodes_through_every_entrance() {
    let rig = Rig::new();
    let plain = rig.reference("").expect("a start without options");
    let mut unseen = Vec::new();
    let mut problems = Vec::new();

    let concerns_nodes =
        |flag: &Flag| flag.row().resume != Resume::Command && !matches!(flag.row().value, Kind::Unused(..));
    for flag in Flag::all().filter(concerns_nodes) {
        let without = match example(flag)[1] {
            "" => Some(plain.clone()),
            needs => rig.reference(needs),
        };
        let with = rig.reference(&rig.spelling(Entrance::Foreground, flag).unwrap());
        let (added, removed) = match with.zip(without) {
            Some(((always, ever), (always_before, ever_before))) => (&always - &ever_before, &always_before - &ever),
            None => Default::default(),
        };
        if added.is_empty() && removed.is_empty() {
            unseen.push(flag);
            continue;
        }

        for entrance in OTHERS {
            let Some(line) = rig.spelling(entrance, flag) else {
                continue;
            };
            match rig.facts(entrance, &line) {
                Ok(facts) if added.is_subset(&facts) && removed.is_disjoint(&facts) => {}
                Ok(facts) => problems.push(format!(
                    "{entrance:?} with `{line}` lacks {:?}, and still has {:?}",
                    &added - &facts,
                    &removed & &facts
                )),
                Err(said) => problems.push(format!("{entrance:?} with `{line}` started no node: {said}")),
            }
        }
    }

    assert!(problems.is_empty(), "{}\nunseen: {unseen:?}", problems.join("\n"));
    assert!(unseen.iter().all(|flag| UNSEEN_BY_NODES.contains(flag)), "{unseen:?}");
}
