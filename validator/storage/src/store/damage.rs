//! A ledger that a node wrote, damaged in every way that we could think of: it opens as it was, or it is refused and
//! left alone.

use super::{tests::everything, *};
use crate::ledger_files::renew::renew;
use rand::{Rng as _, SeedableRng as _};
use rand_chacha::ChaCha8Rng;
use solana_signer::Signer as _;
use std::{
    collections::BTreeMap,
    fs,
    sync::{LazyLock, mpsc},
};
use sundog_sim::{World, WorldConfig};
use sundog_types::payments::numbered_transfer;
use xxhash_rust::xxh3::xxh3_64;

type Files = BTreeMap<PathBuf, Vec<u8>>;
type Rows = BTreeMap<(Space, Bytes), Bytes>;

fn rows(store: &dyn Store) -> Rows {
    let spaces = everything(store).into_iter();
    spaces
        .flat_map(|(space, rows)| rows.into_iter().map(move |(key, value)| ((space, key), value)))
        .collect()
}

fn digest(rows: &Rows) -> u64 {
    let mut hashes = Vec::new();
    for ((space, key), value) in rows {
        hashes.extend([*space as u64, xxh3_64(key), xxh3_64(value)].map(u64::to_le_bytes));
    }
    xxh3_64(hashes.as_flattened())
}

fn change(from: &Rows, to: &Rows) -> Batch {
    let mut batch = Batch::default();
    for ((space, key), _) in from.iter().filter(|(row, _)| !to.contains_key(row)) {
        batch.delete(*space, key.clone());
    }
    for ((space, key), value) in to.iter().filter(|(row, value)| from.get(row) != Some(value)) {
        batch.put(*space, key.clone(), value.clone());
    }
    batch
}

/// What a simulated node had in its store, moment by moment: blocks with payments, roots, accounts.
fn history() -> Vec<Rows> {
    let seed = 73;
    let mut world = World::new(WorldConfig {
        seed,
        ..WorldConfig::default()
    });
    let (faucet, mut moments) = (World::faucet(seed), Vec::new());
    for number in 0..60 {
        if let Some(view) = world.hosts[0].observed.view.clone() {
            let to = solana_keypair::Keypair::new_from_array([number; 32]).pubkey();
            let payment = numbered_transfer(
                &faucet,
                &to,
                1_000_000_000,
                (view.confirmed.last_blockhash(), u32::from(number)),
            );
            world.submit(0, vec![bincode::serialize(&payment).expect("it serialises").into()]);
        }
        world.run_until(Duration::from_millis(700), |_| false);
        moments.push(rows(&*world.hosts[0].store));
    }
    moments
}

/// Writes the moments one after the other. The last `lazy` ones are not durable, and after some of the others, a few
/// spaces are written to tables. Returns what the store held after each.
fn written(directory: &Path, lazy: usize, random: &mut ChaCha8Rng) -> Vec<u64> {
    let store = FjallStore::open(directory).expect("a directory");
    static HISTORY: LazyLock<Vec<Rows>> = LazyLock::new(history);
    let (history, mut before) = (HISTORY.clone(), Rows::new());
    let moments = history.len();
    let mut held = vec![digest(&before)];
    for (number, moment) in history.into_iter().enumerate() {
        let durable = number + lazy < moments;
        store.commit(&change(&before, &moment), durable).expect("written");
        held.push(digest(&moment));
        before = moment;
        if durable && number % 7 == 3 {
            for _ in 0..3 {
                let space = &store.keyspaces[random.gen_range(0..Space::ALL.len())];
                space.rotate_memtable_and_wait().expect("a table");
            }
        }
    }
    held
}

/// All files of a ledger, by their paths in it.
fn files(directory: &Path) -> Files {
    let mut found = BTreeMap::new();
    let mut left = vec![directory.to_owned()];
    while let Some(next) = left.pop() {
        for entry in fs::read_dir(next).expect("a directory").flatten() {
            match entry.path() {
                path if path.is_dir() => left.push(path),
                path => {
                    let name = path.strip_prefix(directory).expect("inside").to_owned();
                    let mut bytes = fs::read(&path).expect("a file");
                    // Journals end with millions of zeros.
                    if name.extension().is_some_and(|end| end == "jnl") {
                        while bytes.ends_with(&[0; 4_096]) {
                            bytes.truncate(bytes.len() - 4_096);
                        }
                        while bytes.pop_if(|byte| *byte == 0).is_some() {}
                    }
                    found.insert(name, bytes);
                }
            }
        }
    }
    found
}

fn lay_out(files: &Files, directory: &Path) {
    for (name, bytes) in files {
        let path = directory.join(name);
        fs::create_dir_all(path.parent().expect("inside")).expect("made");
        fs::write(path, bytes).expect("written");
    }
    for keyspace in 0..=Space::ALL.len() {
        let _ = fs::create_dir(directory.join(format!("keyspaces/{keyspace}/tables")));
    }
}

/// Every damage, with its name.
fn damages(whole: &Files, random: &mut ChaCha8Rng) -> Vec<(String, Files)> {
    let mut damaged = Vec::new();
    let names: Vec<&PathBuf> = whole.keys().filter(|name| !name.ends_with("lock")).collect();
    for (place, name) in names.iter().enumerate() {
        let bytes = &whole[*name];
        let mut with = |what: String, change: &mut dyn FnMut(&mut Files)| {
            let mut files = whole.clone();
            change(&mut files);
            damaged.push((format!("{} {what}", name.display()), files));
        };
        let at = random.gen_range(0..bytes.len().max(1));
        if !bytes.is_empty() {
            let bit = 1 << random.gen_range(0..8);
            with(format!("flipped at {at}"), &mut |files| {
                files.get_mut(*name).expect("there")[at] ^= bit
            });
            with(format!("cut at {at}"), &mut |files| {
                files.get_mut(*name).expect("there").truncate(at)
            });
            let end = bytes.len().min(at + 512);
            with(format!("blank from {at}"), &mut |files| {
                files.get_mut(*name).expect("there")[at..end].fill(0)
            });
        }
        with("empty".into(), &mut |files| {
            files.get_mut(*name).expect("there").clear()
        });
        with("removed".into(), &mut |files| drop(files.remove(*name)));
        let other = names[(place + random.gen_range(1..names.len())) % names.len()];
        with(format!("in the place of {}", other.display()), &mut |files| {
            files.insert((*name).clone(), whole[other].clone());
            files.insert(other.clone(), bytes.clone());
        });
    }
    let directories = (0..=Space::ALL.len()).map(|keyspace| format!("keyspaces/{keyspace}"));
    for directory in directories.chain(["keyspaces".into()]) {
        let files = whole.iter().filter(|(name, _)| !name.starts_with(&directory));
        damaged.push((
            format!("{directory} removed"),
            files.map(|(n, b)| (n.clone(), b.clone())).collect(),
        ));
    }
    damaged
}

#[test]
fn a_damaged_ledger_opens_as_it_was_or_is_refused_with_what_to_do_and_left_alone() {
    let (directory, mut random) = (tempfile::tempdir().expect("a directory"), ChaCha8Rng::seed_from_u64(73));
    let held = written(directory.path(), 0, &mut random);
    let whole = files(directory.path());
    let (mut refused, mut opened) = (0, 0);
    for (what, damaged) in damages(&whole, &mut random) {
        let copy = tempfile::tempdir().expect("a directory");
        lay_out(&damaged, copy.path());
        if what.starts_with("keyspaces") && what.ends_with("removed") && !what.contains("current") {
            let name = copy.path().join(what.trim_end_matches(" removed"));
            let _ = fs::remove_dir_all(name);
        }
        let before = files(copy.path());
        match FjallStore::open(copy.path()) {
            Ok(store) => {
                assert_eq!(
                    Some(&digest(&rows(&store))),
                    held.last(),
                    "{what}: something else is served"
                );
                opened += 1;
            }
            Err(error) => {
                let (error, remedy) = (
                    error.to_string(),
                    format!("sundog ledger renew {}", copy.path().display()),
                );
                assert!(error.contains(&remedy), "{what}: {error}");
                assert!(
                    files(copy.path())
                        .iter()
                        .all(|(name, bytes)| name.ends_with("lock") || before.get(name) == Some(bytes))
                );
                let removed: Vec<_> = before.keys().filter(|name| !copy.path().join(name).exists()).collect();
                assert!(removed.is_empty(), "{what}: {removed:?} was removed; {error}");
                refused += 1;
            }
        }
    }
    assert!(refused >= 73, "{refused} refused, {opened} opened");
}

#[test]
fn a_journal_torn_behind_what_was_on_disk_opens_as_of_the_last_whole_batch() {
    let (directory, mut random) = (tempfile::tempdir().expect("a directory"), ChaCha8Rng::seed_from_u64(74));
    let lazy = 20;
    let held = written(directory.path(), lazy, &mut random);
    let whole = files(directory.path());
    let journal = PathBuf::from("0.jnl");
    let length = whole[&journal].len();
    let (mut opened, mut refused) = (0, 0);
    for number in 0..24 {
        let mut torn = whole.clone();
        let bytes = torn.get_mut(&journal).expect("a journal");
        // The batches that are not durable are a small part of the journal, so some tears aim at its end.
        let from = if number < 18 { length / 3 } else { length - length / 50 };
        let at = random.gen_range(from..length);
        match number % 2 {
            0 => bytes.truncate(at),
            // A power cut may leave later pages of what was written last, and not earlier ones.
            _ => bytes[at..length.min(at + 4_096)].fill(0),
        }
        let copy = tempfile::tempdir().expect("a directory");
        lay_out(&torn, copy.path());
        match FjallStore::open(copy.path()) {
            Ok(store) => {
                let digest = digest(&rows(&store));
                let moment = held.iter().rposition(|held| *held == digest);
                assert!(
                    moment >= Some(held.len() - 1 - lazy),
                    "torn at {at} of {length}: as of {moment:?}"
                );
                opened += 1;
            }
            Err(OpenError::Damaged { .. }) => refused += 1,
            Err(error) => panic!("torn at {at} of {length}: {error}"),
        }
    }
    assert!(opened >= 3 && refused >= 3, "{opened} opened, {refused} refused");
}

#[test]
fn without_the_older_of_two_journals_a_ledger_is_refused_though_all_its_parts_were_changed_since() {
    let (directory, mut random) = (tempfile::tempdir().expect("a directory"), ChaCha8Rng::seed_from_u64(77));
    written(directory.path(), 0, &mut random);
    let older = files(directory.path());
    let newer = PathBuf::from("1.jnl");
    fs::write(directory.path().join(&newer), vec![0; 9_000]).expect("written");
    let store = FjallStore::open(directory.path()).expect("a new journal follows");
    let mut batch = Batch::default();
    Space::ALL
        .iter()
        .for_each(|space| batch.put(*space, vec![0xfe; 9], vec![1]));
    store.commit(&batch, true).expect("written");
    let held = digest(&rows(&store));
    drop(store);
    let mut both = older;
    both.insert(
        newer.clone(),
        files(directory.path()).remove(&newer).expect("a journal"),
    );
    let opened = |files: &Files| {
        let copy = tempfile::tempdir().expect("a directory");
        lay_out(files, copy.path());
        FjallStore::open(copy.path()).map(|store| digest(&rows(&store)))
    };
    assert_eq!(opened(&both).expect("both are there"), held);
    both.remove(Path::new("0.jnl"));
    assert!(matches!(
        opened(&both),
        Err(OpenError::Damaged {
            damage: Damage::Mixed,
            ..
        })
    ));
}

#[test]
fn a_part_that_becomes_unreadable_while_a_node_runs_is_told_and_nobody_hears_that_it_is_not_there() {
    let (directory, mut random) = (tempfile::tempdir().expect("a directory"), ChaCha8Rng::seed_from_u64(75));
    written(directory.path(), 0, &mut random);
    let store = std::sync::Arc::new(FjallStore::open(directory.path()).expect("a ledger"));
    let accounts = store.keyspace(Space::Accounts);
    accounts.rotate_memtable_and_wait().expect("a table");
    accounts.major_compact().expect("one table");
    let tables = accounts.path().join("tables");
    for table in fs::read_dir(tables).expect("a directory").flatten() {
        let mut bytes = fs::read(table.path()).expect("a table");
        let half = bytes.len() / 2;
        bytes[..half].fill(7);
        fs::write(table.path(), bytes).expect("written");
    }
    let (tell, told) = mpsc::sync_channel(9);
    store.on_failure(move |why| drop(tell.send(why.to_owned())));
    let (answer, answered) = mpsc::sync_channel::<()>(1);
    let reader = std::sync::Arc::clone(&store);
    std::thread::spawn(move || {
        let _ = reader.range(Space::Accounts, &[], &[0xff; 33], usize::MAX);
        let _ = answer.send(());
    });
    let why = told.recv_timeout(Duration::from_secs(20)).expect("somebody is told");
    assert!(
        why.contains("cannot be read") && why.contains("sundog ledger renew"),
        "{why}"
    );
    assert!(store.has_failed() && answered.try_recv().is_err());
}

#[test]
fn a_ledger_that_is_set_aside_begins_anew_or_as_a_copy_and_the_tower_stays() {
    let (directory, mut random) = (tempfile::tempdir().expect("a directory"), ChaCha8Rng::seed_from_u64(76));
    let [ours, other] = ["ours", "other"].map(|name| directory.path().join(name));
    let held = written(&other, 0, &mut random);
    fs::create_dir(&ours).expect("made");
    assert!(renew(&ours, None).is_err_and(|error| error.to_string().contains("contains no ledger")));
    let running = FjallStore::open(&ours).expect("a ledger");
    assert!(renew(&ours, None).is_err_and(|error| error.to_string().contains("in use")));
    running
        .commit(
            &change(&Rows::new(), &rows(&FjallStore::open(&other).expect("a ledger"))),
            true,
        )
        .expect("written");
    drop(running);
    fs::write(ours.join("tower-1_9-x.bin"), b"promises").expect("written");
    fs::remove_file(ours.join("version")).expect("removed");
    assert!(matches!(FjallStore::open(&ours), Err(OpenError::Damaged { .. })));
    let aside = renew(&ours, None).expect("set aside");
    assert!(aside.join("0.jnl").exists());
    assert_eq!(rows(&FjallStore::open(&ours).expect("a new one")), Rows::new());
    // A file that cannot be read stands in for a disk that fills during the copy.
    std::os::unix::fs::symlink("nowhere", other.join("keyspaces/0/unreadable")).expect("linked");
    assert!(renew(&ours, Some(&other)).is_err());
    assert!(FjallStore::is_at(&ours) && !ours.join("aside-2").exists() && !ours.join("incoming").exists());
    fs::remove_file(other.join("keyspaces/0/unreadable")).expect("removed");
    renew(&ours, Some(&other)).expect("copied");
    assert_eq!(
        Some(&digest(&rows(&FjallStore::open(&ours).expect("a copy")))),
        held.last()
    );
    assert_eq!(fs::read(ours.join("tower-1_9-x.bin")).expect("it stays"), b"promises");
}

#[test]
fn what_an_interrupted_start_left_is_no_damage() {
    let directory = tempfile::tempdir().expect("a directory");
    let blank = |name: &str| fs::write(directory.path().join(name), vec![0; 9_000]).expect("written");
    // Every start creates the lock first.
    fs::write(directory.path().join("lock"), "").expect("written");
    blank("0.jnl");
    fs::create_dir(directory.path().join("keyspaces")).expect("made");
    drop(FjallStore::open(directory.path()).expect("made anew"));
    // It ended before its first batch: some keyspaces are there.
    fs::remove_dir_all(directory.path().join("keyspaces/8")).expect("removed");
    let store = FjallStore::open(directory.path()).expect("made whole");
    assert_eq!(rows(&store), Rows::new());
}
