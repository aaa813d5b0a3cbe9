//! Writes a recording, on the node's thread.

use super::{
    format::{Record, codec, digest, inputs, start::Start},
    header::{self, Build},
    reads::{self, MemoizingStore},
};
use crate::run::threads::round::{Round, WrappedNode};
use anyhow::Context as _;
use bincode::Options as _;
use bytes::Bytes;
use std::{
    fs::{self, File},
    io::{Seek as _, Write as _},
    path::{Path, PathBuf},
    sync::Arc,
};
use sundog_gulfstream::TpuRules;
use sundog_node::{Boot, Done, Effect, Input, Job, Notice};
use sundog_storage::disk;
use sundog_types::{Now, compact::CompactSort, store::Space};

/// The subdirectory of the ledger that holds the recordings.
const DIRECTORY: &str = "recordings";
/// How many recordings are kept, one for each start of the node. The oldest is removed first.
const RECORDINGS_MAX: usize = 4;
/// A fast level, because the node's thread does the compressing.
const ZSTD_LEVEL: i32 = 1;

/// The recordings in a ledger directory with the numbers of their starts, oldest first.
#[must_use]
pub fn recordings(ledger: &Path) -> Vec<(u32, PathBuf)> {
    let numbered = |path: PathBuf| {
        let name = path.file_name()?.to_str()?;
        let number = name.strip_suffix(".inputs")?.parse().ok()?;
        Some((number, path))
    };
    let entries = fs::read_dir(ledger.join(DIRECTORY)).into_iter().flatten().flatten();
    let mut found: Vec<_> = entries.filter_map(|entry| numbered(entry.path())).collect();
    found.compact_sort();
    found
}

/// Records a node from its start. If the recording is full or cannot be written, it ends and the node goes on.
#[derive(Default)]
pub struct Writer {
    /// `None` if nothing is being recorded.
    file: Option<zstd::Encoder<'static, File>>,
    bytes_max: u64,
    /// How many jobs the node has started.
    jobs: u64,
}

impl Writer {
    /// Begins a recording of at most `mib` MiB with the node's ledger and boot settings. Records nothing if `mib` is 0.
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
                // Stop the scan once the recording has ended.
                writer.is_active()
            })?;
        }
        writer.write(&Record::Start(Box::new(Start::of(boot, now))));
        if boot.leads_without_vote {
            writer.write(&Record::LeadWithoutVote);
        }
        if let TpuRules::Agave { relays_staked } = boot.tpu_rules {
            writer.write(&Record::AgaveTpu { relays_staked });
        }
        if !boot.tpu_peers.addresses.is_empty() {
            writer.write(&Record::TpuPeers {
                addresses: boot.tpu_peers.addresses.clone(),
                also_leaders: boot.tpu_peers.also_leaders,
            });
        }
        writer.write(&Record::Timing(boot.timing.into()));
        boot.store = Arc::new(MemoizingStore(Arc::clone(&boot.store)));
        Ok(writer)
    }

    pub(crate) const fn is_active(&self) -> bool {
        self.file.is_some()
    }

    fn write(&mut self, record: &Record) {
        let Some(file) = &mut self.file else { return };
        let mut write = || {
            // The limit never separates a round from its outcome.
            let is_outcome = matches!(record, Record::Outcome { .. });
            let is_full = !is_outcome && file.get_mut().stream_position()? >= self.bytes_max;
            let record = if is_full { &Record::Full } else { record };
            file.write_all(&codec().serialize(record)?)?;

            // A round is flushed before it runs, so that the file has the input that crashes a node.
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

    /// Tags a job with its number while recording, so that its result can be recorded by that number alone.
    pub fn number(&mut self, job: Job) -> Job {
        self.jobs += 1;
        if self.file.is_some() {
            Job::Numbered(self.jobs, Box::new(job))
        } else {
            job
        }
    }

    /// Takes a node through a round, and records it. `effects` must be empty.
    pub fn step(&mut self, wrapped: &mut WrappedNode, round: &mut Round, effects: &mut Vec<Effect>) {
        if self.file.is_none() {
            return wrapped.step(round, effects);
        }

        for notice in &round.notices {
            match notice {
                Notice::Paused => self.write(&Record::Pause),
                Notice::ClockStopped(time) => self.write(&Record::ClockStopped(*time)),
                Notice::Entrypoints(addresses) => self.write(&Record::Entrypoints(addresses.clone())),
                // A replay parses the shreds itself, and derives the remaining notices from the recorded faults.
                _ => {}
            }
        }
        for &diversion in &round.diversions {
            self.write(&Record::Diversion(diversion.into()));
        }

        let inputs = round.inputs.iter().filter_map(inputs::Input::of).collect();
        self.write(&Record::Round {
            now: round.now.into(),
            faults: round.node_faults.clone().map(Into::into),
            inputs,
        });

        // A replay delivers results without the tags of `number`, so the live node gets the same.
        let untag = |input| match input {
            Input::Done(Done::Numbered(_, done)) => Input::Done(*done),
            input => input,
        };
        round.inputs = round.inputs.drain(..).map(untag).collect();

        let reads = reads::track(Vec::new(), || wrapped.step(round, effects));
        self.write(&Record::Outcome {
            reads,
            digest: digest(effects),
        });
    }
}

impl Drop for Writer {
    fn drop(&mut self) {
        // Without its end, a recording is read like that of a node that was killed.
        if let Some(encoder) = self.file.take()
            && let Ok(file) = encoder.finish()
        {
            let _ = file.sync_all();
        }
    }
}

fn create(ledger: &Path, build: &Build) -> std::io::Result<zstd::Encoder<'static, File>> {
    let earlier = recordings(ledger);
    for (_, path) in earlier.iter().rev().skip(RECORDINGS_MAX - 1) {
        fs::remove_file(path)?;
    }

    disk::create_dir_all(&ledger.join(DIRECTORY))?;
    let number = earlier.last().map_or(1, |(last, _)| last.saturating_add(1));
    let path = ledger.join(DIRECTORY).join(format!("{number}.inputs"));

    // A recording contains the node's secret keys, so only its owner may read it.
    let mut options = File::options();
    #[cfg(unix)]
    std::os::unix::fs::OpenOptionsExt::mode(&mut options, 0o600);
    let mut file = options.write(true).create_new(true).open(&path)?;
    disk::flush_name(&path)?;

    header::write(&mut file, build)?;
    zstd::Encoder::new(file, ZSTD_LEVEL)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_recording_stops_at_its_limit_and_only_the_newest_recordings_are_kept() {
        let ledger = tempfile::tempdir().unwrap();
        for _ in 0..RECORDINGS_MAX + 2 {
            let mut writer = Writer {
                file: create(ledger.path(), &Build::default()).ok(),
                bytes_max: 500,
                jobs: 0,
            };
            for _ in 0..500 {
                writer.write(&Record::Round {
                    now: Now::default().into(),
                    faults: None,
                    inputs: Vec::new(),
                });
            }
        }
        let (numbers, paths): (Vec<_>, Vec<_>) = recordings(ledger.path()).into_iter().unzip();
        assert_eq!(numbers, [3, 4, 5, 6]);
        assert!((500..550).contains(&paths[0].metadata().unwrap().len()));
    }
}
