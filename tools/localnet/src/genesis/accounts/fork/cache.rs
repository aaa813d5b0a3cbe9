//! A fork's cache: a file of JSON lines that only grows during a run.
//!
//! A pinned cache keeps the first line of each key, and several localnets may append to it at once. The default cache
//! belongs to one localnet, and keeps the last line.

use super::SourceFacts;
use anyhow::{Context as _, bail};
use serde::{Deserialize, Serialize};
use serde_json::{Map, json};
use sha2::{Digest as _, Sha256};
use solana_address::Address;
use std::{
    collections::BTreeMap,
    fs::File,
    io::{self, BufRead as _, BufReader, BufWriter, Read as _, Seek as _, Write as _},
    os::unix::fs::FileExt as _,
    path::{Path, PathBuf},
};
use sundog_cheats::{ACCOUNT_BYTES_MAX, to_hex};
use sundog_client::fork::{Fetched, Forked};
use sundog_console::events::{Code, Problem};
use sundog_rpc::fork::{Scan, Selection};
use sundog_runtime::genesis::MAX_FIRST_SLOT;
use sundog_storage::disk;

/// The longest line: the largest account in base64.
const LINE_BYTES_MAX: u64 = 16 << 20;
/// Entries in a cache, about 200 MB of index, and its size. What does not fit is fetched each time that a node asks.
const ENTRIES_MAX: usize = 1 << 20;
const FILE_BYTES_MAX: u64 = 1 << 30;
/// A larger file is refused. Users may concatenate full ones.
const READ_BYTES_MAX: u64 = 4 * FILE_BYTES_MAX;
/// How each kind of line begins.
const ACCOUNT_PREFIX: &[u8] = br#"{"address":""#;
const PREFIXES: [&[u8]; 3] = [ACCOUNT_PREFIX, br#"{"scan":""#, br#"{"source":{"#];

/// What an entry is about.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Key {
    Account(Address),
    /// The hash of a scan's call, in hex.
    Scan(String),
}

impl Key {
    pub(crate) fn of_scan(scan: &Scan) -> Self {
        Self::Scan(to_hex(Sha256::digest(json!(scan.to_call(Map::new())).to_string())))
    }
}

/// A line of the file.
#[derive(Serialize, Deserialize)]
#[serde(untagged)]
pub(crate) enum Line {
    /// An address that the source lacks has no account.
    Account {
        address: String,
        account: Option<Forked>,
        #[serde(default)]
        slot: u64,
    },
    Scan {
        scan: String,
        addresses: Vec<String>,
    },
    Source {
        source: SourceFacts,
    },
}

impl Line {
    pub(crate) fn account(address: &Address, fetched: &Fetched) -> Self {
        Self::Account {
            address: address.to_string(),
            account: fetched.account.clone(),
            slot: fetched.slot,
        }
    }

    pub(crate) fn scan(key: &Key, addresses: &[Address]) -> Self {
        let Key::Scan(hash) = key else {
            unreachable!("only a scan has a list of addresses")
        };
        Self::Scan {
            scan: hash.clone(),
            addresses: addresses.iter().map(ToString::to_string).collect(),
        }
    }

    /// Parses a line, unless any part of it is damaged.
    fn parse(text: &[u8]) -> Option<Self> {
        let line = serde_json::from_slice(text).ok()?;
        let is_address = |text: &String| text.parse::<Address>().is_ok();
        let fits = |account: &Forked| {
            account
                .decode()
                .is_some_and(|(_, data)| data.len() <= ACCOUNT_BYTES_MAX)
        };
        let is_valid = match &line {
            Self::Account { address, account, slot } => {
                is_address(address) && account.as_ref().is_none_or(fits) && *slot <= MAX_FIRST_SLOT
            }
            Self::Scan { addresses, .. } => addresses.iter().all(is_address),
            Self::Source { source } => source.active_gates.iter().all(is_address),
        };
        is_valid.then_some(line)
    }

    fn key(&self) -> Option<Key> {
        match self {
            Self::Account { address, .. } => address.parse().ok().map(Key::Account),
            Self::Scan { scan, .. } => Some(Key::Scan(scan.clone())),
            Self::Source { .. } => None,
        }
    }

    fn owner(&self) -> Option<Address> {
        let Self::Account { account, .. } = self else {
            return None;
        };
        account.as_ref()?.owner.parse().ok()
    }

    fn has_content_of(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Account { account: ours, .. }, Self::Account { account: theirs, .. }) => ours == theirs,
            (Self::Scan { addresses: ours, .. }, Self::Scan { addresses: theirs, .. }) => ours == theirs,
            _ => false,
        }
    }
}

/// Where a key's line is.
struct Entry {
    offset: u64,
    length: usize,
    /// `None` for a scan, and for an address that the source lacks.
    owner: Option<Address>,
    /// Whether it is served without asking the source.
    is_current: bool,
}

pub(crate) struct Cache {
    path: PathBuf,
    is_pinned: bool,
    file: Option<File>,
    is_writable: bool,
    /// Whether the file may end in the middle of a line.
    is_torn: bool,
    bytes: u64,
    entries_max: usize,
    index: BTreeMap<Key, Entry>,
    /// The line number of each damaged account that has no intact line.
    damaged: BTreeMap<Address, u64>,
    /// The first damaged line that names no account.
    illegible: Option<u64>,
    source: Option<SourceFacts>,
    newest_slot: u64,
}

impl Cache {
    /// Indexes a file, which need not exist, and leaves it unchanged.
    pub(crate) fn read(path: &Path, is_pinned: bool) -> anyhow::Result<Self> {
        let mut cache = Self::empty(path, is_pinned);
        match File::open(path) {
            Ok(file) => {
                cache.index_lines(&file).with_context(|| cache.unusable())?;
                cache.file = Some(file);
            }
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            Err(error) => return Err(error).context(cache.unusable()),
        }
        Ok(cache)
    }

    fn empty(path: &Path, is_pinned: bool) -> Self {
        Self {
            path: path.to_owned(),
            is_pinned,
            file: None,
            is_writable: false,
            is_torn: false,
            bytes: 0,
            entries_max: ENTRIES_MAX,
            index: BTreeMap::new(),
            damaged: BTreeMap::new(),
            illegible: None,
            source: None,
            newest_slot: 0,
        }
    }

    fn unusable(&self) -> Problem {
        let cause = format!(
            "{} cannot be used as a fork's cache; pass another ",
            self.path.display()
        );
        Problem::new(Code::InvalidArgument)
            .text(cause)
            .flag("--fork-cache")
            .fixes_it()
    }

    fn index_lines(&mut self, file: &File) -> anyhow::Result<()> {
        if file.metadata()?.len() > READ_BYTES_MAX {
            bail!("it is larger than {} GiB", READ_BYTES_MAX >> 30);
        }

        let mut reader = BufReader::new(file);
        let mut buffer = Vec::new();
        let mut number = 0;
        let mut is_ours = false;
        while (&mut reader).take(LINE_BYTES_MAX).read_until(b'\n', &mut buffer)? > 0 {
            number += 1;
            // The index needs offsets in the file, so the line is not decoded.
            let mark_bytes = encoding_rs::Encoding::for_bom(&buffer).map_or(0, |(_, length)| length);
            let (text, offset) = (&buffer[mark_bytes..], self.bytes + mark_bytes as u64);
            self.is_torn = !buffer.ends_with(b"\n");
            self.bytes += buffer.len() as u64;
            if self.is_torn && (is_ours || begins_as_ours(text)) {
                self.bytes += reader.skip_until(b'\n')? as u64;
            }
            match Line::parse(text) {
                Some(line) => self.note(line, offset, text.len()),
                None if text.trim_ascii().is_empty() => {}
                // Another kind of file must not be appended to.
                None if !is_ours && !begins_as_ours(text) => bail!("it holds other data, or is not UTF-8"),
                None => self.note_damage(text, number),
            }
            is_ours |= !text.trim_ascii().is_empty();
            buffer.clear();
        }
        Ok(())
    }

    fn note(&mut self, line: Line, offset: u64, length: usize) {
        let Some(key) = line.key() else {
            let Line::Source { source } = line else {
                unreachable!("a parsed line has a valid address")
            };
            self.source = Some(source);
            return;
        };
        let is_kept = if self.has(&key) {
            !self.is_pinned
        } else {
            self.has_room()
        };
        if !is_kept {
            return;
        }
        if let Key::Account(address) = &key {
            self.damaged.remove(address);
        }
        // Each run adds the absence of its new keypairs, which must not move a pinned slot.
        if let Line::Account {
            account: Some(_), slot, ..
        } = &line
        {
            self.newest_slot = self.newest_slot.max(*slot);
        }
        self.index.insert(
            key,
            Entry {
                offset,
                length,
                owner: line.owner(),
                is_current: self.is_pinned,
            },
        );
    }

    fn note_damage(&mut self, text: &[u8], number: u64) {
        let name = text
            .strip_prefix(ACCOUNT_PREFIX)
            .and_then(|rest| rest.split(|byte| *byte == b'"').next());
        match name.and_then(|name| str::from_utf8(name).ok()?.parse().ok()) {
            Some(address) if self.has(&Key::Account(address)) => {}
            Some(address) if self.damaged.len() < self.entries_max => drop(self.damaged.insert(address, number)),
            _ => self.illegible = self.illegible.or(Some(number)),
        }
    }

    fn has_room(&self) -> bool {
        self.index.len() < self.entries_max
    }

    pub(crate) fn path(&self) -> &Path {
        &self.path
    }

    pub(crate) const fn is_pinned(&self) -> bool {
        self.is_pinned
    }

    /// Whether no earlier run has reached the source.
    pub(crate) fn is_empty(&self) -> bool {
        self.index.is_empty() && self.damaged.is_empty() && self.source.is_none()
    }

    /// A notice about the first damaged line.
    pub(crate) fn damage(&self) -> Option<String> {
        self.damaged
            .values()
            .copied()
            .chain(self.illegible)
            .min()
            .map(|number| self.damaged_line(number))
    }

    fn damaged_line(&self, number: u64) -> String {
        let file = self.path.display();
        format!(
            "line {number} of the fork's cache {file} is damaged; a reachable source replaces it, or delete the line"
        )
    }

    /// The recorded source, at the newest slot of any cached account.
    pub(crate) fn source(&self) -> SourceFacts {
        let mut source = self.source.clone().unwrap_or_default();
        source.slot = source.slot.map(|slot| slot.max(self.newest_slot));
        source
    }

    /// Drops the entries of another cluster. The file is replaced when writing starts.
    pub(crate) fn discard(&mut self) {
        assert!(!self.is_pinned, "a pinned cache belongs to the user");
        *self = Self::empty(&self.path, false);
    }

    /// Records the source, and accepts new entries from now on.
    pub(crate) fn start_writing(&mut self, live: SourceFacts) -> anyhow::Result<()> {
        self.open_to_append().with_context(|| self.unusable())?;
        let source = match self.source.clone() {
            Some(pinned) if self.is_pinned && pinned.genesis_hash.is_some() => pinned.completed_by(&live),
            _ => live,
        };
        if source != SourceFacts::default() && self.source.as_ref() != Some(&source) {
            self.append(&Line::Source { source: source.clone() })
                .with_context(|| self.unusable())?;
            self.source = Some(source);
        }
        // The first line identifies the file as a cache, so a power cut must not tear it.
        disk::flush_trees(&[&self.path]).with_context(|| self.unusable())?;
        self.is_writable = true;
        Ok(())
    }

    fn open_to_append(&mut self) -> io::Result<()> {
        self.path.parent().map(disk::create_dir_all).transpose()?;
        let is_worth_keeping = |key: &Key, entry: &Entry| entry.owner.is_some() || matches!(key, Key::Scan(_));
        let kept = self.index.iter().filter(|(key, entry)| is_worth_keeping(key, entry));
        let kept_bytes: u64 = kept.map(|(_, entry)| entry.length as u64).sum();
        if !self.is_pinned && (self.file.is_none() || self.damage().is_some() || self.bytes > 2 * kept_bytes) {
            // Each run adds changed accounts and its tests' new keypairs, which no later run needs.
            self.index.retain(|key, entry| is_worth_keeping(key, entry));
            self.compact()?;
        }
        self.file = Some(File::options().read(true).append(true).create(true).open(&self.path)?);
        Ok(())
    }

    /// Replaces the file with the indexed lines. A kill or a full disk leaves the old file.
    fn compact(&mut self) -> io::Result<()> {
        disk::replace(&self.path, &|file| self.copy_to(file))?;
        *self = Self::read(&self.path, false).map_err(io::Error::other)?;
        Ok(())
    }

    fn copy_to(&self, file: &mut File) -> io::Result<()> {
        let mut writer = BufWriter::new(file);
        if let Some(source) = self.source.clone() {
            serde_json::to_writer(&mut writer, &Line::Source { source })?;
            writer.write_all(b"\n")?;
        }
        for entry in self.index.values() {
            writer.write_all(self.text_of(entry)?.trim_ascii_end())?;
            writer.write_all(b"\n")?;
        }
        writer.flush()
    }

    /// Appends a line, and returns its offset and length.
    fn append(&mut self, line: &Line) -> io::Result<(u64, usize)> {
        let mut file = self.file.as_ref().expect("the file is open for writing");
        let mut text = Vec::from_iter(self.is_torn.then_some(b'\n'));
        serde_json::to_writer(&mut text, line)?;
        text.push(b'\n');
        // A full disk can cut the line short.
        self.is_torn = true;
        file.write_all(&text)?;
        self.is_torn = false;
        self.bytes = file.stream_position()?;
        Ok((self.bytes - text.len() as u64, text.len()))
    }

    /// Stores what the source has just returned. A pinned entry is never replaced.
    pub(crate) fn put(&mut self, line: &Line) -> Result<(), String> {
        let key = line.key().expect("only accounts and scans are entries");
        let is_unchanged = self
            .get(&key)
            .ok()
            .flatten()
            .is_some_and(|known| known.has_content_of(line));
        let may_write = match self.index.get_mut(&key) {
            Some(entry) if is_unchanged => {
                entry.is_current = true;
                false
            }
            Some(_) => !self.is_pinned,
            None => self.has_room(),
        };
        if may_write && self.is_writable && self.bytes < FILE_BYTES_MAX {
            let written = self.append(line);
            let (offset, length) = written.map_err(|why| {
                format!(
                    "The fork's cache {} cannot be written ({why}); free some disk space",
                    self.path.display()
                )
            })?;
            if let Key::Account(address) = &key {
                self.damaged.remove(address);
            }
            self.index.insert(
                key,
                Entry {
                    offset,
                    length,
                    owner: line.owner(),
                    is_current: true,
                },
            );
        }
        Ok(())
    }

    fn has(&self, key: &Key) -> bool {
        self.index.contains_key(key)
    }

    pub(crate) fn is_current(&self, key: &Key) -> bool {
        self.index.get(key).is_some_and(|entry| entry.is_current)
    }

    /// Makes the next request for these accounts ask the source. Selecting a program's accounts also renews scans and
    /// absent addresses, since the program may have created accounts.
    pub(crate) fn outdate(&mut self, selection: Selection) {
        if let Some(entry) = self.index.get_mut(&Key::Account(selection.address)) {
            entry.is_current = false;
        }
        if selection.includes_owned {
            for entry in self.index.values_mut() {
                entry.is_current &= entry.owner.is_some_and(|owner| owner != selection.address);
            }
        }
    }

    /// Treats every entry as a new run would.
    pub(crate) fn start_over(&mut self) {
        for entry in self.index.values_mut() {
            entry.is_current = self.is_pinned;
        }
    }

    /// What the source had at an address, if the cache knows that.
    pub(crate) fn account(&self, address: &Address) -> Result<Option<Fetched>, String> {
        if let Some(number) = self.damaged.get(address) {
            return Err(format!(
                "Account {address} cannot be imported: {}",
                self.damaged_line(*number)
            ));
        }
        match self.get(&Key::Account(*address))? {
            Some(Line::Account { account, slot, .. }) => Ok(Some(Fetched::new(slot, account))),
            _ => Ok(None),
        }
    }

    /// The addresses of the accounts that these programs own.
    pub(crate) fn owned_by(&self, programs: &[Address]) -> Result<Vec<Address>, String> {
        // The owner of a damaged account is unknown.
        if let Some(number) = self.damaged.values().min() {
            return Err(format!("The scan cannot be served: {}", self.damaged_line(*number)));
        }

        let mut addresses = Vec::new();
        for (key, entry) in &self.index {
            if let Key::Account(address) = key
                && entry.owner.is_some_and(|owner| programs.contains(&owner))
            {
                addresses.push(*address);
            }
        }
        Ok(addresses)
    }

    /// The result of a scan, if the cache knows it.
    pub(crate) fn addresses(&self, key: &Key) -> Result<Option<Vec<Address>>, String> {
        let Some(Line::Scan { addresses, .. }) = self.get(key)? else {
            return Ok(None);
        };
        Ok(Some(addresses.iter().filter_map(|text| text.parse().ok()).collect()))
    }

    fn get(&self, key: &Key) -> Result<Option<Line>, String> {
        let Some(entry) = self.index.get(key) else {
            return Ok(None);
        };
        let line = self
            .text_of(entry)
            .ok()
            .and_then(|text| serde_json::from_slice::<Line>(&text).ok());
        match line {
            Some(line) if line.key().as_ref() == Some(key) => Ok(Some(line)),
            _ => Err(format!(
                "The fork's cache {} was damaged during this run; restart",
                self.path.display()
            )),
        }
    }

    fn text_of(&self, entry: &Entry) -> io::Result<Vec<u8>> {
        let mut text = vec![0; entry.length];
        self.file
            .as_ref()
            .expect("entries come from a file")
            .read_exact_at(&mut text, entry.offset)?;
        Ok(text)
    }
}

/// Whether a line that does not parse begins as ours do.
fn begins_as_ours(line: &[u8]) -> bool {
    PREFIXES
        .iter()
        .any(|prefix| line.trim_ascii_end().iter().zip(*prefix).all(|(a, b)| a == b))
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::fs;

    fn address(number: u8) -> Address {
        Address::new_from_array([number; 32])
    }

    fn holding(lamports: u64) -> Fetched {
        Fetched::new(7, Some(Forked::new(lamports, &address(9), false, b"data")))
    }

    fn open(path: &Path, is_pinned: bool) -> Cache {
        let mut cache = Cache::read(path, is_pinned).expect("a cache");
        cache.start_writing(SourceFacts::default()).expect("it is writable");
        cache
    }

    fn put(cache: &mut Cache, number: u8, fetched: &Fetched) {
        cache.put(&Line::account(&address(number), fetched)).expect("written");
    }

    #[test]
    fn a_cache_survives_a_torn_line_and_an_editor_stops_growing_when_full_and_refuses_other_files() {
        let directory = tempfile::tempdir().expect("a directory");
        let path = directory.path().join("new/cache.jsonl");
        let mut cache = open(&path, true);
        put(&mut cache, 1, &holding(5));
        put(&mut cache, 2, &Fetched::default());
        let text = fs::read_to_string(&path).expect("text");
        fs::write(&path, format!("\u{feff}{}{}", text.replace('\n', "\r\n"), &text[..20])).expect("a file");

        let mut cache = open(&path, true);
        cache.entries_max = 3;
        put(&mut cache, 3, &holding(5));
        put(&mut cache, 4, &holding(5));
        let cache = open(&path, true);
        assert_eq!(
            [1, 2, 3, 4].map(|number| cache.has(&Key::Account(address(number)))),
            [true, true, true, false]
        );
        assert_eq!(
            [1, 3].map(|number| cache.account(&address(number))),
            [Ok(Some(holding(5))), Ok(Some(holding(5)))]
        );

        let mut cache = Cache {
            bytes: FILE_BYTES_MAX,
            ..cache
        };
        put(&mut cache, 4, &holding(5));
        assert!(!cache.has(&Key::Account(address(4))), "the file is full");

        fs::write(&path, "[1, 2, 3]").expect("a file");
        assert!(Cache::read(&path, true).is_err_and(|why| why.to_string().contains("--fork-cache")));
        assert_eq!(fs::read(&path).expect("it stays"), b"[1, 2, 3]");
    }

    #[test]
    fn a_damaged_line_is_named_and_fails_only_its_own_account_until_it_is_replaced() {
        let directory = tempfile::tempdir().expect("a directory");
        let path = directory.path().join("cache.jsonl");
        let line = |number, data: &str| {
            let account = json!({"lamports": 5, "owner": address(9).to_string(), "executable": false, "data": data});
            format!("{{\"address\":\"{}\",\"account\":{account}}}\n", address(number))
        };
        let oversized = "A".repeat(LINE_BYTES_MAX as usize);
        fs::write(
            &path,
            [
                line(1, "?"),
                line(2, &oversized),
                "junk\n".to_owned(),
                line(3, "ZGF0YQ=="),
            ]
            .concat(),
        )
        .expect("a file");
        let mut cache = open(&path, true);
        assert!(cache.damage().is_some_and(|notice| notice.starts_with("line 1 of")));
        assert!(
            cache
                .account(&address(2))
                .is_err_and(|why| why.contains("line 2 of") && why.contains("damaged"))
        );
        assert_eq!(
            cache
                .account(&address(3))
                .map(|found| found.and_then(|found| found.account)),
            Ok(holding(5).account)
        );
        put(&mut cache, 1, &holding(6));
        assert_eq!(
            Cache::read(&path, true).expect("a cache").account(&address(1)),
            Ok(Some(holding(6)))
        );
    }

    #[test]
    fn the_default_cache_keeps_the_last_state_and_does_not_grow_with_each_run() {
        let directory = tempfile::tempdir().expect("a directory");
        let path = directory.path().join("cache.jsonl");
        for run in 10..30 {
            let mut cache = open(&path, false);
            put(&mut cache, 1, &holding(run.into()));
            put(&mut cache, run, &Fetched::default());
        }
        assert_eq!(
            Cache::read(&path, false).expect("a cache").account(&address(1)),
            Ok(Some(holding(29)))
        );
        assert_eq!(fs::read_to_string(&path).expect("text").lines().count(), 3);
    }
}
