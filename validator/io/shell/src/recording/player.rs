//! Steps a node through a recording: on one thread, without network, clock or disk.

use super::{
    format::{MAGIC, Record, codec, digest, version_of},
    reads::{self, Remembering},
};
use crate::run::threads::round::{Driven, Round};
use anyhow::{Context as _, bail};
use bincode::Options as _;
use serde::Serialize;
use std::{
    collections::BTreeMap,
    fs::File,
    io::{self, BufReader, Read},
    path::Path,
    sync::Arc,
};
use sundog_ledger::MemoryStore;
use sundog_node::{Done, Effect, Event, transactions_batch};
use sundog_types::{
    Slot,
    sign::Verifier,
    store::{Batch, Store as _, Write},
};

/// Why a replay ended.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Ending {
    /// There are no more inputs.
    #[default]
    End,
    /// The recording had reached its limit, and the node went on.
    Full,
    /// The node did something else than when it was recorded.
    Differs,
}

/// Where a replay has come.
#[derive(Clone, Debug, Default, Serialize)]
pub struct Played {
    pub inputs: usize,
    pub blocks: u64,
    /// The block that was executed last.
    pub slot: Slot,
    pub bank_hash: String,
    pub last_vote: Option<Slot>,
    pub root: Slot,
    pub ending: Ending,
}

/// Stands in for the world around the node.
#[derive(Default)]
struct Player {
    store: Arc<MemoryStore>,
    verifier: Verifier,
    jobs: u64,
    /// The answers that the node has not got yet: as many as it had jobs under way.
    answers: BTreeMap<u64, Done>,
    played: Played,
}

/// Where a debugger stops.
#[inline(never)]
fn replay_breakpoint(slot: Slot) {
    tracing::warn!(%slot, "the replay is at its breakpoint");
}

/// Replays a recording. Once the node's clock is in the slot `break_at`, `replay_breakpoint` is called.
///
/// # Errors
/// If the file is not a recording, or is damaged.
pub fn play(path: &Path, mut break_at: Option<Slot>) -> anyhow::Result<Played> {
    let (mut file, mut magic) = (File::open(path)?, [0; MAGIC.len()]);
    let version = file.read_exact(&mut magic).ok().and_then(|()| version_of(&magic));
    let version = version.context("it is not a recording of this version")?;
    let (mut file, mut player) = (BufReader::new(zstd::Decoder::new(file)?), Player::default());
    let start = loop {
        match next(&mut file)? {
            Some(Record::Row(space, key, value)) => {
                player.store.commit(&Batch { writes: vec![Write::Put(space, key, value)] }, true)?
            }
            Some(Record::Start(start)) => break start,
            Some(Record::Full) => bail!("the ledger alone filled it; record with a higher limit"),
            _ => return Ok(player.played),
        }
    };
    let (now, store) = (start.now, Remembering(Arc::<MemoryStore>::clone(&player.store)));
    let (node, mut effects) = start.boot(Arc::new(store))?.start_replay(version, now)?;
    player.played.root = node.slots().root();
    player.verifier = Verifier::default().with_cheat_authority(node.slots().root_bank().cheat_authority());
    let mut driven = Driven::new(node);
    let ending = loop {
        effects.drain(..).try_for_each(|effect| player.carry_out(effect))?;
        let (now, conduct, inputs) = match next(&mut file)? {
            Some(Record::Round { now, conduct, inputs }) => (now, conduct, inputs),
            Some(Record::Diversion(diversion)) => {
                driven.saboteur.divert(&mut driven.node, diversion);
                continue;
            }
            Some(Record::Pause) => {
                driven.node.note_pause();
                continue;
            }
            Some(Record::Entrypoints(addresses)) => {
                driven.node.set_entrypoints(&addresses);
                continue;
            }
            Some(Record::Timing(timing)) => {
                driven.node.set_timing(timing, &mut effects);
                continue;
            }
            Some(Record::Full) => break Ending::Full,
            Some(_) => bail!("it is damaged"),
            None => break Ending::End,
        };
        break_at.take_if(|slot| driven.node.clock_slot(now) >= *slot).into_iter().for_each(replay_breakpoint);
        player.played.inputs += inputs.len();
        let inputs = inputs.into_iter().map(|kept| kept.input(|number| player.answers.remove(&number)));
        let Some(inputs) = inputs.collect() else { break Ending::Differs };
        // The last round of a node that died has no outcome.
        let (reads, expected) = match next(&mut file)? {
            Some(Record::Outcome { reads, digest }) => (reads, Some(digest)),
            _ => (Vec::new(), None),
        };
        reads::during(reads, || driven.step(&mut Round { now, conduct, inputs }, &mut effects));
        if expected.is_some_and(|expected| expected != digest(&effects)) {
            break Ending::Differs;
        }
    };
    Ok(Played { ending, ..player.played })
}

/// The next record. The file of a node that was killed, or still runs, may end anywhere.
fn next(file: &mut impl Read) -> anyhow::Result<Option<Record>> {
    match codec().deserialize_from(file).map_err(|error| *error) {
        Err(bincode::ErrorKind::Io(error)) if error.kind() == io::ErrorKind::UnexpectedEof => Ok(None),
        read => read.map(Some).context("it is damaged"),
    }
}

impl Player {
    fn carry_out(&mut self, effect: Effect) -> anyhow::Result<()> {
        match effect {
            Effect::Run(job) => {
                self.jobs += 1;
                self.answers.insert(self.jobs, job.run(&self.verifier));
            }
            Effect::Write { batch, .. } => self.store.commit(&batch, true)?,
            Effect::WriteTransactions(block) => self.store.commit(&transactions_batch(&block), true)?,
            Effect::Event(event) => self.played.note(&event),
            _ => {}
        }
        Ok(())
    }
}

impl Played {
    fn note(&mut self, event: &Event) {
        event.log();
        match event {
            Event::BlockComplete { slot, bank_hash, .. } => {
                (self.blocks, self.slot, self.bank_hash) = (self.blocks + 1, *slot, bank_hash.to_string());
            }
            Event::Voted { slot, .. } => self.last_vote = Some(*slot),
            Event::Rooted { slot } => self.root = *slot,
            _ => {}
        }
    }
}
