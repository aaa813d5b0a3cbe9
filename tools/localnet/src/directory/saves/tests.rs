//! Fails `save` and `restore` at every step, and checks what is left on disk.

use super::{
    Store,
    disk::{BLOCK_BYTES, Disk, Step},
    manifest::Manifest,
    name,
};
use crate::genesis::plan::tests::plan;
use std::{
    cell::Cell,
    collections::BTreeMap,
    fs, io,
    path::{Path, PathBuf},
};
use sundog_console::Layout;
use sundog_storage::{files, store::FjallStore, tower_file::TowerFile};
use sundog_types::{
    Pubkey, Slot,
    store::{Batch, Store as _},
};

/// Every directory and file below a directory, with each file's bytes.
type Tree = BTreeMap<PathBuf, Option<Vec<u8>>>;

fn tree(top: &Path) -> Tree {
    let mut found = Tree::new();
    for entry in fs::read_dir(top).into_iter().flatten() {
        let entry = entry.unwrap();
        let name = PathBuf::from(entry.file_name());
        found.extend(
            tree(&entry.path())
                .into_iter()
                .map(|(path, bytes)| (name.join(path), bytes)),
        );
        found.insert(name, fs::read(entry.path()).ok());
    }
    found
}

/// A localnet's directory with the save `funded` of two nodes. Since then, the chain went on, had a hard fork and got
/// a third node.
struct Fixture {
    layout: Layout,
    _directory: tempfile::TempDir,
}

impl Fixture {
    fn new() -> Self {
        let directory = tempfile::tempdir().unwrap();
        let fixture = Self {
            layout: Layout::new(directory.path()),
            _directory: directory,
        };
        fixture.write_chain(2, "saved", &[]);
        fixture.save(Disk::REAL).unwrap();
        fixture.write_chain(3, "live", &[7]);
        fixture
    }

    fn write_chain(&self, nodes: usize, text: &str, hard_forks: &[u64]) {
        for node in 0..nodes {
            crate::directory::node_files::claim_node(&self.layout, node).unwrap();
            let ledger = self.layout.of_node(node, "ledger");
            fs::create_dir_all(ledger.join("keyspaces/empty")).unwrap();
            for file in ["0.jnl", "keyspaces/table"] {
                fs::write(ledger.join(file), format!("{text} {file} of {node}")).unwrap();
            }
        }
        let mut plan = plan(&["--validators", "2"], None);
        plan.hard_forks = hard_forks.to_vec();
        files::write_json(&self.layout.plan(), &plan).unwrap();
    }

    fn save(&self, disk: Disk<'_>) -> anyhow::Result<()> {
        let store = Store {
            layout: &self.layout,
            disk,
        };
        store.commit_save("funded", Manifest::default())?;
        store.clean_up()
    }

    fn restore(&self, disk: Disk<'_>) -> anyhow::Result<()> {
        let store = Store {
            layout: &self.layout,
            disk,
        };
        store.commit_restore(
            "funded",
            &store.manifest("funded")?,
            &plan(&["--validators", "2"], None),
        )?;
        store.recover()
    }

    fn saved(&self, path: &str) -> PathBuf {
        self.layout.saves().join("funded").join(path)
    }

    fn tree(&self) -> Tree {
        tree(&self.layout.dir)
    }

    /// Checks that a restore is refused with these words, and changes nothing.
    #[track_caller]
    fn assert_refused(&self, words: &str) {
        let before = self.tree();
        let error = self.restore(Disk::REAL).unwrap_err().to_string();
        assert!(error.contains("is damaged") && error.contains(words), "{error}");
        assert!(self.tree() == before, "{error}");
    }
}

type Command = fn(&Fixture, Disk<'_>) -> anyhow::Result<()>;

/// Runs a command on a disk that refuses the steps that `fails` selects, after the first `allowed` steps.
fn run_failing(fixture: &Fixture, command: Command, allowed: usize, fails: fn(Step) -> bool) -> anyhow::Result<()> {
    let steps = Cell::new(0);
    let fault_point = |step| {
        steps.set(steps.get() + 1);
        if steps.get() > allowed && fails(step) {
            Err(io::ErrorKind::StorageFull.into())
        } else {
            Ok(())
        }
    };
    command(
        fixture,
        Disk {
            fault_point: &fault_point,
        },
    )
}

/// The directory before and after a command that succeeds.
fn before_and_after(command: Command) -> (Tree, Tree) {
    let fixture = Fixture::new();
    let before = fixture.tree();
    command(&fixture, Disk::REAL).unwrap();
    let after = fixture.tree();
    assert!(before != after);
    (before, after)
}

fn assert_survives_kills(command: Command) {
    let (old, new) = before_and_after(command);
    let recover: Command = |fixture, disk| {
        Store {
            layout: &fixture.layout,
            disk,
        }
        .recover()
    };
    let mut outcomes = Vec::new();
    for allowed in 0.. {
        let fixture = Fixture::new();
        if run_failing(&fixture, command, allowed, |_| true).is_ok() {
            break;
        }
        // The recovery is killed too, after each of its steps.
        assert!(
            (0..100).any(|_| run_failing(&fixture, recover, 1, |_| true).is_ok()),
            "step {allowed}"
        );
        let left = fixture.tree();
        assert!(left == old || left == new, "step {allowed}: {:#?}", left.keys());
        outcomes.push(left == new);
    }
    assert!(
        outcomes.is_sorted() && outcomes.contains(&false) && outcomes.contains(&true),
        "{outcomes:?}"
    );
}

fn assert_survives_a_full_disk(command: Command) {
    let (old, new) = before_and_after(command);
    for allowed in 0.. {
        let fixture = Fixture::new();
        let Err(error) = run_failing(&fixture, command, allowed, |step| step == Step::Write) else {
            assert!(fixture.tree() == new && allowed > 10);
            break;
        };
        let error = error.to_string();
        assert!(
            error.contains("nothing was changed") && error.contains("free some disk space"),
            "{error}"
        );
        assert!(fixture.tree() == old, "step {allowed}: {:#?}", fixture.tree().keys());
    }
}

#[test]
fn a_save_that_is_killed_at_any_step_leaves_the_old_save_or_the_new_one_and_no_draft() {
    assert_survives_kills(Fixture::save);
}

#[test]
fn a_restore_that_is_killed_at_any_step_leaves_all_live_ledgers_or_all_saved_ones_and_no_draft() {
    assert_survives_kills(Fixture::restore);
}

#[test]
fn a_disk_that_fills_at_any_step_changes_nothing_and_gets_its_space_back() {
    assert_survives_a_full_disk(Fixture::save);
    assert_survives_a_full_disk(Fixture::restore);
}

#[test]
fn a_restore_brings_back_exactly_the_saved_files_and_hard_forks() {
    let fixture = Fixture::new();
    let saved = [
        tree(&fixture.saved("node-0")),
        tree(&fixture.saved("node-1")),
        Tree::new(),
    ];
    fs::write(fixture.saved("node-0/keyspaces/.DS_Store"), "added by a file browser").unwrap();
    fixture.restore(Disk::REAL).unwrap();
    assert_eq!(
        [0, 1, 2].map(|node| tree(&fixture.layout.of_node(node, "ledger"))),
        saved
    );
    assert!(saved[0].contains_key(Path::new("keyspaces/empty")));
    let plan: serde_json::Value = serde_json::from_slice(&fs::read(fixture.layout.plan()).unwrap()).unwrap();
    assert_eq!(plan["hard_forks"], serde_json::json!([]));
}

#[test]
fn a_save_with_any_file_missing_or_changed_is_refused() {
    for file in [
        "save.json",
        "node-0/0.jnl",
        "node-0/keyspaces/table",
        "node-1/0.jnl",
        "node-1/keyspaces/table",
    ] {
        let fixture = Fixture::new();
        let path = fixture.saved(file);
        let mut bytes = fs::read(&path).unwrap();
        fs::write(&path, &bytes[..bytes.len() - 1]).unwrap();
        fixture.assert_refused(file);
        bytes[0] ^= 1;
        fs::write(&path, bytes).unwrap();
        fixture.assert_refused(file);
        fs::remove_file(&path).unwrap();
        fixture.assert_refused(&format!("{file} is missing"));
    }
}

#[test]
fn a_manifest_cannot_name_a_file_outside_of_the_save() {
    let fixture = Fixture::new();
    let path = fixture.saved("save.json");
    fs::write(&path, fs::read_to_string(&path).unwrap().replace("0.jnl", "../0.jnl")).unwrap();
    fixture.assert_refused("outside of the save");
}

#[test]
fn a_save_without_checksums_restores_only_if_its_ledgers_are_whole() {
    let fixture = Fixture::new();
    fs::remove_dir_all(fixture.saved("")).unwrap();
    for node in ["node-0", "node-1"] {
        let mut batch = Batch::default();
        sundog_ledger::set_root(&mut batch, Slot::new(9), &[]);
        FjallStore::open(&fixture.saved(node))
            .unwrap()
            .commit(&batch, true)
            .unwrap();
        TowerFile::new(&fixture.saved(node), &Pubkey::default())
            .save(b"tower")
            .unwrap();
    }
    fs::write(
        fixture.saved("save.json"),
        r#"{"genesis_hash":"","hard_forks":[],"confirmed":9,"finalized":9}"#,
    )
    .unwrap();
    fixture.restore(Disk::REAL).unwrap();
    assert!(tree(&fixture.layout.of_node(1, "ledger")) == tree(&fixture.saved("node-1")));

    fs::remove_file(fixture.saved("node-1/0.jnl")).unwrap();
    fixture.assert_refused("node-1");
    fs::remove_dir_all(fixture.saved("node-1")).unwrap();
    fixture.assert_refused("node-1 is missing");
}

#[test]
fn a_mistyped_name_lists_the_saves_with_the_closest_first() {
    let fixture = Fixture::new();
    let store = Store::new(&fixture.layout);
    let error = || store.manifest("fundde").unwrap_err().to_string();
    store.commit_save("empty", Manifest::default()).unwrap();
    assert_eq!(error(), "there is no save named fundde; choose one of: funded, empty");
    for number in 0..20 {
        store
            .commit_save(&format!("save-{number}"), Manifest::default())
            .unwrap();
    }
    assert!(
        error().contains("one of: funded, ") && error().ends_with(" and 2 more"),
        "{}",
        error()
    );
    fs::remove_dir_all(fixture.layout.saves()).unwrap();
    assert!(
        error().contains("`sundog localnet save fundde` creates it"),
        "{}",
        error()
    );
}

#[test]
fn a_name_cannot_leave_the_directory_of_saves() {
    assert!(["funded", "after_init-2"].iter().all(|text| name(text).is_ok()));
    assert!(
        ["", "..", "a/b", "a.new", "/", &"x".repeat(65)]
            .iter()
            .all(|text| name(text).is_err())
    );
}

#[test]
fn a_copy_has_the_same_bytes_around_and_after_runs_of_zeros() {
    let directory = tempfile::tempdir().unwrap();
    let [from, to] = ["from", "to"].map(|name| directory.path().join(name));
    let bytes = [&[1][..], &vec![0; 3 * BLOCK_BYTES], &[2], &vec![0; 2 * BLOCK_BYTES]].concat();
    fs::write(&from, &bytes).unwrap();
    let checksum = Disk::REAL.copy(&from, &to).unwrap();
    assert!(fs::read(to).unwrap() == bytes);
    assert_eq!(
        (checksum.bytes, checksum.xxh3),
        (bytes.len() as u64, xxhash_rust::xxh3::xxh3_64(&bytes))
    );
}

#[test]
fn a_signal_ends_a_save_and_leaves_the_directory_as_it_was() {
    let (fixture, interrupt) = (Fixture::new(), sundog_console::Interrupt::default());
    let before = tree(&fixture.layout.dir);
    interrupt.ask();
    let error = fixture
        .save(Disk {
            fault_point: &super::stop_on(interrupt),
        })
        .unwrap_err()
        .to_string();
    assert!(
        error.contains("nothing was changed: the localnet is stopping"),
        "{error}"
    );
    assert!(tree(&fixture.layout.dir) == before);
}

#[test]
fn a_save_leaves_out_the_control_token() {
    let fixture = Fixture::new();
    fs::write(fixture.layout.of_node(0, "ledger").join("admin.json"), "a token").unwrap();
    fixture.save(Disk::REAL).unwrap();
    assert!(fixture.saved("node-0/0.jnl").exists() && !fixture.saved("node-0/admin.json").exists());
    fixture.restore(Disk::REAL).unwrap();
}
