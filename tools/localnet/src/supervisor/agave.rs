//! Agave's own validators as nodes of a localnet.
//!
//! An Agave node starts from a snapshot of slot 0, which this program makes from the genesis. It has a ledger directory
//! of its own beside that of a Sundog node, so that a node may change its client between two starts.

use anyhow::Context as _;
use serde::{Deserialize, Serialize};
use std::{
    collections::BTreeMap,
    fs::File,
    io::{Read as _, Seek as _, SeekFrom},
    path::{Path, PathBuf},
    process::{Command, Stdio},
    sync::Arc,
};
use sundog_ledger::MemoryStore;
use sundog_runtime::{Bank, RootedAccounts, Rules, genesis::GenesisConfig};
use sundog_storage::{files, snapshots};

/// How much of a log's end is searched for bank hashes: some thousand slots.
const LOG_BYTES: u64 = 1 << 20;
/// Causes in Agave's log for which the user can do something.
const REMEDIES: [(&str, &str); 3] = [
    (
        "unable to increase the nofile limit",
        "Agave requires a limit of 1,000,000 open files, which is more than this system allows; run `sudo prlimit \
         --pid $$ --nofile=1000000:1000000` in this shell and try again",
    ),
    (
        "Unable to increase the maximum memory lock limit",
        "Agave needs to lock more memory than this system allows; run `sudo prlimit --pid $$ --memlock=unlimited` in \
         this shell and try again",
    ),
    (
        "Illegal instruction",
        "this Agave binary was built for a different CPU; build it on this machine",
    ),
];

/// Which validators are Agave's.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Agave {
    /// Its `agave-validator`.
    pub program: PathBuf,
    /// How many: the last ones.
    pub nodes: usize,
}

/// Reads `PATH` or `PATH=N`.
pub fn parse(text: &str) -> Result<Agave, String> {
    let counted = text
        .rsplit_once('=')
        .and_then(|(path, count)| Some((path, count.trim().parse::<usize>().ok()?)));
    let (path, nodes) = counted.unwrap_or((text, 1));
    if nodes == 0 {
        return Err("the number of nodes must be at least 1; omit it to use the default".into());
    }
    let path = PathBuf::from(path.trim());
    // Agave's own archives have the program in a directory with others.
    let inside = path.join("agave-validator");
    let program = if path.is_dir() { inside } else { path };
    if !program.is_file() {
        return Err(format!(
            "{} does not exist; pass the path of agave-validator from an Agave release",
            program.display()
        ));
    }
    let program = program.canonicalize().map_err(|error| error.to_string())?;
    Ok(Agave { program, nodes })
}

impl Agave {
    /// The rules of the program's release.
    pub fn rules(&self) -> anyhow::Result<Rules> {
        let program = self.program.display();
        let output = Command::new(&self.program)
            .arg("--version")
            .stdin(Stdio::null())
            .output();
        let output = output.with_context(|| format!("cannot run {program}; pass the path of agave-validator"))?;
        rules_of(&String::from_utf8_lossy(&output.stdout)).with_context(|| {
            format!("`{program} --version` names neither Agave 3.1 nor 4.4; use one of those, or choose with --rules")
        })
    }

    /// Whether one of this many validators is Agave's.
    pub const fn runs(&self, node: usize, validators: usize) -> bool {
        node < validators && node + self.nodes >= validators
    }
}

/// Reads a line such as `agave-validator 4.4.0 (src:00000000; feat:3722100051, client:Agave)`. Older releases, and
/// wrapper scripts that print no version, get the 3.1 rules.
fn rules_of(line: &str) -> Option<Rules> {
    let version = line.split_whitespace().nth(1).unwrap_or_default();
    let major = version.split('.').next().and_then(|major| major.parse::<u16>().ok());
    if major >= Some(4) {
        version.parse().ok()
    } else {
        Some(Rules::V3_1)
    }
}

/// The ports of an Agave node: gossip, JSON-RPC, and a range for all others.
pub struct AgavePorts {
    pub gossip: u16,
    pub rpc: u16,
    pub others: (u16, u16),
}

/// Makes a ledger directory from which Agave starts at slot 0, unless there is one.
pub(crate) fn make_ledger(genesis: &Path, ledger: &Path) -> anyhow::Result<()> {
    let copy = ledger.join("genesis.bin");
    if copy.exists() {
        return Ok(());
    }
    files::make_directory(ledger)?;
    let genesis: GenesisConfig = files::read_genesis(genesis)?;
    let accounts = Arc::new(RootedAccounts::new(Arc::new(MemoryStore::new())));
    let bank = Bank::genesis_block(&genesis, accounts)?;
    snapshots::write(&bank, ledger)?;
    // Agave serves this file to others, but does not make it.
    files::write_whole(
        &ledger.join("genesis.tar.bz2"),
        &snapshots::pack_genesis(&genesis.encode())?,
    )?;
    Ok(files::write_whole(&copy, &genesis.encode())?)
}

/// What a user can do about the cause in an Agave node's log.
pub fn remedy(log: &str) -> Option<&'static str> {
    REMEDIES
        .iter()
        .find(|(cause, _)| log.contains(cause))
        .map(|(_, remedy)| *remedy)
}

/// The bank hashes in the log of an Agave node, by slot.
pub fn hashes(log: &Path) -> BTreeMap<u64, String> {
    let read = || {
        let mut file = File::open(log)?;
        let length = file.metadata()?.len();
        file.seek(SeekFrom::Start(length.saturating_sub(LOG_BYTES)))?;
        let mut bytes = Vec::new();
        file.take(LOG_BYTES).read_to_end(&mut bytes)?;
        std::io::Result::Ok(bytes)
    };
    let bytes = read().unwrap_or_default();
    String::from_utf8_lossy(&bytes).lines().filter_map(frozen).collect()
}

/// The slot and the bank hash in a line such as `… bank frozen: 12 hash: 4vJ9… signature_count: 2 …`.
fn frozen(line: &str) -> Option<(u64, String)> {
    let (slot, rest) = line.split_once("bank frozen: ")?.1.split_once(" hash: ")?;
    Some((slot.parse().ok()?, rest.split_whitespace().next()?.to_owned()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::genesis::{
        accounts::Brought,
        plan::{make_genesis, tests::plan},
    };
    use sundog_console::Layout;

    #[test]
    fn the_last_validators_are_agaves_and_a_program_that_is_not_there_is_named() {
        let directory = tempfile::tempdir().expect("a directory");
        let program = directory.path().join("agave-validator");
        std::fs::write(&program, "").expect("written");
        let [whole, inside] = [&program, &directory.path().to_owned()].map(|path| path.display().to_string());
        let two = parse(&format!("{whole}=2")).expect("it is there");
        assert_eq!(two.nodes, 2);
        assert_eq!(
            [0, 1, 2, 3, 4].map(|node| two.runs(node, 4)),
            [false, false, true, true, false]
        );
        assert_eq!(parse(&inside).map(|agave| agave.nodes), Ok(1));
        assert!(parse("/nowhere=2").is_err_and(|why| why.contains("agave-validator")));
        assert!(parse(&format!("{whole}=0")).is_err_and(|why| why.contains("at least 1")));
    }

    #[test]
    fn the_rules_are_those_of_the_version_that_agave_prints() {
        assert_eq!(
            rules_of("agave-validator 4.4.0 (src:00000000; feat:3722100051, client:Agave)"),
            Some(Rules::V4_4)
        );
        assert_eq!(rules_of("agave-validator 3.1.12 (src:00000000)\n"), Some(Rules::V3_1));
        assert_eq!(
            [rules_of("agave-validator 4.5.0"), rules_of("")],
            [None, Some(Rules::V3_1)]
        );
    }

    #[test]
    fn bank_hashes_are_read_from_the_log_and_so_is_what_to_do() {
        let line = "[2026-12-24T09:00:00Z INFO  solana_runtime::bank] bank frozen: 12 hash: 4vJ9 signature_count: 2";
        assert_eq!(frozen(line), Some((12, "4vJ9".to_owned())));
        assert_eq!(frozen("bank frozen: x hash: y"), None);
        let log = "ERROR unable to increase the nofile limit to 1000000 from 1024; setrlimit() error: -1";
        assert!(remedy(log).is_some_and(|what| what.contains("prlimit")));
        assert_eq!(remedy("all is well"), None);
    }

    #[test]
    fn a_ledger_for_agave_has_the_genesis_and_a_snapshot_of_slot_0() {
        let directory = tempfile::tempdir().expect("a directory");
        let layout = Layout::new(directory.path());
        let plan = plan(&["--validators", "1"], None);
        make_genesis(&layout, &plan, Brought::default()).expect("a genesis");
        let ledger = directory.path().join("agave");
        make_ledger(&layout.genesis(), &ledger).expect("a ledger");
        let [name] = snapshots::Name::all_in(&ledger)[..] else {
            panic!("one snapshot")
        };
        assert_eq!(name.slot, 0);
        assert!(ledger.join("genesis.bin").exists());
    }
}
