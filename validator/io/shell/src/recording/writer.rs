//! Writes a recording, on the node's thread.

use super::{
    format::{Record, codec, digest, inputs, start::Start},
    header::{self, Build},
    reads::{self, Remembering},
};
use crate::run::threads::round::{Driven, Round};
use anyhow::Context as _;
use bincode::Options as _;
use bytes::Bytes;
use std::{
    fs::{self, File},
    io::{Seek as _, Write as _},
    net::SocketAddr,
    path::{Path, PathBuf},
    sync::Arc,
};
use sundog_faults::Diversion;
use sundog_node::{Boot, Done, Effect, Input, Job, Timing};
use sundog_storage::disk;
use sundog_types::{Now, compact::CompactSort, store::Space};

/// The directory of the recordings, in that of the ledger.
const DIRECTORY: &str = "recordings";
/// The starts whose recordings are kept. The oldest goes.
const STARTS_MAX: usize = 4;

/// The recordings in a ledger directory with the numbers of their starts, oldest first.
#[must_use]
pub fn recordings(ledger: &Path) -> Vec<(u32, PathBuf)> {
    let numbered = |path: PathBuf| Some((path.file_name()?.to_str()?.strip_suffix(".inputs")?.parse().ok()?, path));
    let entries = fs::read_dir(ledger.join(DIRECTORY)).into_iter().flatten().flatten();
    let mut found: Vec<_> = entries.filter_map(|entry| numbered(entry.path())).collect();
    found.compact_sort();
    found
}

/// Records a node from its start. If the recording is full or cannot be written, it ends and the node goes on.
#[derive(Default)]
pub struct Writer {
    file: Option<zstd::Encoder<'static, File>>,
    bytes_max: u64,
    jobs: u64,
}

impl Writer {
    /// Begins a recording of at most so many mebibytes with what the node starts from; with 0, none.
    ///
    /// # Errors
    /// If the file cannot be made, or the ledger cannot be read.
    pub fn begin(ledger: &Path, mib: u32, build: &Build, boot: &mut Boot, now: Now) -> anyhow::Result<Self> {
        if mib == 0 {
            return Ok(Self::default());
        }
        let file =
            create(ledger, build).with_context(|| format!("cannot create a recording in {}", ledger.display()))?;
        let mut writer = Self {
            file: Some(file),
            bytes_max: u64::from(mib) << 20,
            jobs: 0,
        };
        for space in Space::ALL {
            boot.store.scan(space, &mut |key, value| {
                writer.write(&Record::Row(
                    space.into(),
                    Bytes::copy_from_slice(key),
                    Bytes::copy_from_slice(value),
                ));
                writer.file.is_some()
            })?;
        }
        writer.write(&Record::Start(Box::new(Start::of(boot, now))));
        boot.store = Arc::new(Remembering(Arc::clone(&boot.store)));
        Ok(writer)
    }

    pub(crate) const fn is_active(&self) -> bool {
        self.file.is_some()
    }

    fn write(&mut self, record: &Record) {
        let Some(file) = &mut self.file else { return };
        let mut write = || {
            let is_full =
                !matches!(record, Record::Outcome { .. }) && file.get_mut().stream_position()? >= self.bytes_max;
            file.write_all(&codec().serialize(if is_full { &Record::Full } else { record })?)?;
            if is_full || matches!(record, Record::Round { .. }) {
                file.flush()?;
            }
            anyhow::ensure!(!is_full, "it is full; restart the node to begin a new one");
            Ok(())
        };
        if let Err(why) = write() {
            tracing::warn!(%why, "recording stopped");
            self.file = None;
        }
    }

    /// The job as it is handed out.
    pub fn number(&mut self, job: Job) -> Job {
        self.jobs += 1;
        if self.file.is_some() {
            Job::Numbered(self.jobs, Box::new(job))
        } else {
            job
        }
    }

    /// Diverts a transaction from the next round on, and records that.
    pub(crate) fn divert(&mut self, driven: &mut Driven, diversion: Diversion) {
        self.write(&Record::Diversion(diversion.into()));
        driven.saboteur.divert(&mut driven.node, diversion);
    }

    /// Tells the node that the user has paused it, and records that.
    pub(crate) fn note_pause(&mut self, driven: &mut Driven) {
        self.write(&Record::Pause);
        driven.node.note_pause();
    }

    /// Gives the node new entrypoints, and records that.
    pub(crate) fn set_entrypoints(&mut self, driven: &mut Driven, addresses: Vec<SocketAddr>) {
        driven.node.set_entrypoints(&addresses);
        self.write(&Record::Entrypoints(addresses));
    }

    /// Tells a new node about its machine and whether it leads without a vote, and records that.
    pub(crate) fn configure(
        &mut self,
        driven: &mut Driven,
        timing: Timing,
        leads_without_vote: bool,
        effects: &mut Vec<Effect>,
    ) {
        if leads_without_vote {
            self.write(&Record::LeadWithoutVote);
            driven.node.lead_without_vote();
        }
        self.write(&Record::Timing(timing.into()));
        driven.node.set_timing(timing, effects);
    }

    /// Takes a node through a round, and records it. There are no `effects` before.
    pub fn step(&mut self, driven: &mut Driven, round: &mut Round, effects: &mut Vec<Effect>) {
        if self.file.is_none() {
            return driven.step(round, effects);
        }
        let inputs = round.inputs.iter().filter_map(inputs::Input::of).collect();
        self.write(&Record::Round {
            now: round.now.into(),
            faults: round.conduct.clone().map(Into::into),
            inputs,
        });
        let bare = |input| {
            if let Input::Done(Done::Numbered(_, done)) = input {
                Input::Done(*done)
            } else {
                input
            }
        };
        round.inputs = round.inputs.drain(..).map(bare).collect();
        let reads = reads::during(Vec::new(), || driven.step(round, effects));
        self.write(&Record::Outcome {
            reads,
            digest: digest(effects),
        });
    }
}

impl Drop for Writer {
    fn drop(&mut self) {
        // Without its end, a recording is read like that of a node that was killed.
        let _ = self.file.take().map(|file| file.finish()?.sync_all());
    }
}

fn create(ledger: &Path, build: &Build) -> std::io::Result<zstd::Encoder<'static, File>> {
    let earlier = recordings(ledger);
    earlier
        .iter()
        .rev()
        .skip(STARTS_MAX - 1)
        .try_for_each(|(_, path)| fs::remove_file(path))?;
    disk::create_dir_all(&ledger.join(DIRECTORY))?;
    let mut options = File::options();
    #[cfg(unix)]
    std::os::unix::fs::OpenOptionsExt::mode(&mut options, 0o600);
    let name = format!(
        "{}.inputs",
        earlier.last().map_or(1, |(number, _)| number.saturating_add(1))
    );
    let path = ledger.join(DIRECTORY).join(name);
    let mut file = options.write(true).create_new(true).open(&path)?;
    disk::flush_name(&path)?;
    header::write(&mut file, build)?;
    zstd::Encoder::new(file, 1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_recording_ends_at_its_limit_and_only_those_of_the_last_starts_are_kept() {
        let ledger = tempfile::tempdir().unwrap();
        for _ in 0..STARTS_MAX + 2 {
            let mut writer = Writer {
                file: create(ledger.path(), &Build::default()).ok(),
                bytes_max: 500,
                jobs: 0,
            };
            (0..500).for_each(|_| {
                writer.write(&Record::Round {
                    now: Now::default().into(),
                    faults: None,
                    inputs: Vec::new(),
                })
            });
        }
        let (numbers, paths): (Vec<_>, Vec<_>) = recordings(ledger.path()).into_iter().unzip();
        assert_eq!(numbers, [3, 4, 5, 6]);
        assert!((500..550).contains(&paths[0].metadata().unwrap().len()));
    }
}
