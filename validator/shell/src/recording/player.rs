//! Steps a node through a recording: on one thread, without network, clock or disk.

use super::{
    format::{Record, digest},
    header::Build,
    reader::Reader,
    reads::{self, MemoizingStore},
};
use crate::run::threads::round::{Round, WrappedNode};
use anyhow::bail;
use serde::Serialize;
use std::{
    collections::BTreeMap,
    panic::{AssertUnwindSafe, catch_unwind},
    path::Path,
    sync::Arc,
};
use sundog_gulfstream::TpuRules;
use sundog_ledger::MemoryStore;
use sundog_node::{Done, Effect, Event, Notice, transactions_batch};
use sundog_types::{
    Now, Slot,
    sign::Verifier,
    store::{Batch, Store as _},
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
    /// The node's effects diverged from the recorded ones.
    Differs,
}

/// How far a replay got.
#[derive(Clone, Debug, Default, Serialize)]
pub struct PlaybackSummary {
    /// The build that made the recording.
    pub build: Build,
    pub inputs: usize,
    pub blocks: u64,
    /// The block that was executed last.
    pub slot: Slot,
    pub bank_hash: String,
    pub last_vote: Option<Slot>,
    pub root: Slot,
    /// The slot that the node's clock was in during the last round.
    pub clock_slot: Slot,
    pub ending: Ending,
}

/// Carries out the node's effects in place of its threads and its disk.
#[derive(Default)]
struct Player {
    store: Arc<MemoryStore>,
    verifier: Verifier,
    /// How many jobs the node has started. They are numbered from 1, as in the recording.
    jobs: u64,
    /// The results that the node has not received yet, by job number. There is one for each job in flight.
    results: BTreeMap<u64, Done>,
    summary: PlaybackSummary,
    /// Whether another build made the recording.
    is_from_other_build: bool,
}

/// Where a debugger stops.
#[inline(never)]
fn replay_breakpoint(slot: Slot) {
    tracing::warn!(%slot, "the replay is at its breakpoint");
}

/// Replays a recording with the node of `this_build`. Once the node's clock is in the slot `break_at`,
/// `replay_breakpoint` is called.
///
/// # Errors
/// If the file is not a recording, or is damaged.
pub fn play(path: &Path, this_build: &Build, mut break_at: Option<Slot>) -> anyhow::Result<PlaybackSummary> {
    let mut reader = Reader::open(path)?;
    let mut player = Player {
        is_from_other_build: reader.build != *this_build,
        ..Player::default()
    };
    player.summary.build = reader.build.clone();

    let start = reader.read_start(|row| Ok(player.store.commit(&Batch { writes: vec![row] }, true)?))?;
    let Some(start) = start else { return Ok(player.summary) };

    let started_at = start.now.into();
    let mut boot = start.boot(Arc::new(MemoizingStore(Arc::<MemoryStore>::clone(&player.store))))?;

    // Further boot settings may follow the start, each in a record of its own.
    let mut record = reader.read()?;
    loop {
        match record {
            Some(Record::Timing(timing)) => boot.timing = timing.into(),
            Some(Record::LeadWithoutVote) => boot.leads_without_vote = true,
            Some(Record::AgaveTpu { relays_staked }) => boot.tpu_rules = TpuRules::Agave { relays_staked },
            Some(Record::TpuPeers {
                addresses,
                also_leaders,
            }) => {
                boot.tpu_peers = sundog_node::TpuPeers {
                    addresses,
                    also_leaders,
                }
            }
            _ => break,
        }
        record = reader.read()?;
    }

    let signer = boot.signer();
    let (node, mut effects) = boot.start(signer, started_at)?;
    player.summary.root = node.bank_forks().root();
    player.verifier = Verifier::default().with_cheat_authority(node.bank_forks().root_bank().cheat_authority());

    let mut wrapped = WrappedNode::new(node);
    let mut round = Round::default();
    let ending = loop {
        for effect in effects.drain(..) {
            player.carry_out(effect)?;
        }

        match record {
            Some(Record::Round { now, faults, inputs }) => {
                let now = Now::from(now);
                player.summary.clock_slot = wrapped.node.clock_slot(now);
                player.summary.inputs += inputs.len();
                if let Some(slot) = break_at.take_if(|slot| player.summary.clock_slot >= *slot) {
                    replay_breakpoint(slot);
                }

                let inputs = inputs
                    .into_iter()
                    .map(|input| input.into_live(|job| player.results.remove(&job)));
                let Some(inputs) = inputs.collect() else {
                    // The recording has the result of a job that this node did not start.
                    break Ending::Differs;
                };
                round.now = now;
                round.node_faults = faults.map(Into::into);
                round.inputs = inputs;
                let outcome = reader.read()?;
                if !player.step(&mut wrapped, &mut round, outcome, &mut effects) {
                    break Ending::Differs;
                }
            }
            Some(Record::Diversion(diversion)) => round.diversions.push(diversion.into()),
            Some(Record::Pause) => round.notices.push(Notice::Paused),
            Some(Record::ClockStopped(time)) => round.notices.push(Notice::ClockStopped(time)),
            Some(Record::Entrypoints(addresses)) => round.notices.push(Notice::Entrypoints(addresses)),
            Some(Record::Full) => break Ending::Full,
            Some(_) => bail!("it is damaged"),
            None => break Ending::End,
        }
        record = reader.read()?;
    };
    Ok(PlaybackSummary {
        ending,
        ..player.summary
    })
}

impl Player {
    /// Takes the node through a round, and returns whether its effects match the recorded `outcome`.
    fn step(
        &self,
        wrapped: &mut WrappedNode,
        round: &mut Round,
        outcome: Option<Record>,
        effects: &mut Vec<Effect>,
    ) -> bool {
        let step = || wrapped.step(round, effects);
        let Some(Record::Outcome {
            reads,
            digest: expected,
        }) = outcome
        else {
            // The last round of a node that died has no outcome.
            reads::track(Vec::new(), step);
            return true;
        };

        if !self.is_from_other_build {
            reads::track(reads, step);
        } else if catch_unwind(AssertUnwindSafe(|| reads::track(reads, step))).is_err() {
            // Another build's inputs can answer requests that this node never made, which breaks its assertions.
            return false;
        }
        digest(effects) == expected
    }

    fn carry_out(&mut self, effect: Effect) -> anyhow::Result<()> {
        match effect {
            Effect::Run(job) => {
                self.jobs += 1;
                self.results.insert(self.jobs, job.run(&self.verifier));
            }
            Effect::Write { batch, .. } => self.store.commit(&batch, true)?,
            Effect::WriteTransactions(block) => self.store.commit(&transactions_batch(&block), true)?,
            Effect::Event(event) => self.summary.observe(&event),
            _ => {}
        }
        Ok(())
    }
}

impl PlaybackSummary {
    fn observe(&mut self, event: &Event) {
        event.log();
        match event {
            Event::BlockComplete { slot, bank_hash, .. } => {
                self.blocks += 1;
                self.slot = *slot;
                self.bank_hash = bank_hash.to_string();
            }
            Event::Voted { slot, .. } => self.last_vote = Some(*slot),
            Event::Rooted { slot } => self.root = *slot,
            _ => {}
        }
    }
}
