//! Sends transfers to each node in turn, and times each one until that node shows it as confirmed.

use crate::tps::latencies::Latencies;
use anyhow::{anyhow, ensure};
use serde::Serialize;
use solana_keypair::Keypair;
use solana_signer::Signer as _;
use std::{collections::BTreeMap, time::Duration};
use sundog_console::Interrupt;
use sundog_reports::telemetry::NoteKind;
use sundog_scenario::{Level, Sending, Stage};
use sundog_types::{Hash, Signature, payments};

/// How often the client sends, and looks for confirmations.
const STEP: Duration = Duration::from_millis(20);
/// The load runs for this long before it is measured, so that connections are open and know their links.
const WARM_UP: Duration = Duration::from_secs(4);
/// How long the last transfers may take.
const DRAIN: Duration = Duration::from_secs(10);

/// What the client sends.
#[derive(Clone, Copy)]
pub(super) struct Load {
    pub nodes: usize,
    /// Transfers per second.
    pub rate: u32,
    pub time: Duration,
}

/// The results of one run.
#[derive(Clone, Copy, Default, Serialize)]
pub(super) struct Measurement {
    pub sent: usize,
    /// The transfers that were refused, or not confirmed in time.
    pub unconfirmed: usize,
    /// The time to confirmation. `None` if too few transfers were confirmed to tell.
    pub latency_ms_p50: Option<u64>,
    pub latency_ms_p90: Option<u64>,
    /// The slots that the confirmed chain has grown by, and how many of them have no block.
    pub slots: u64,
    pub slots_skipped: u64,
    /// Of all nodes together.
    pub repair_requests: u64,
}

/// What the client knows of one node.
#[derive(Default)]
struct Node {
    height: u64,
    blockhash: Option<Hash>,
    /// The measured transfers that the node has accepted and not confirmed, with when they were sent.
    pending: Vec<(Signature, Duration)>,
}

struct Client<'a> {
    stage: &'a mut dyn Stage,
    interrupt: &'a Interrupt,
    payer: Keypair,
    nodes: Vec<Node>,
    /// The number of transfers that were made, which also tells them apart.
    made: usize,
    latencies: Latencies,
    /// The parent of each block, by slot.
    parents: BTreeMap<u64, u64>,
    confirmed_slot: u64,
}

pub(super) fn measure(stage: &mut dyn Stage, load: Load, interrupt: &Interrupt) -> anyhow::Result<Measurement> {
    let mut client = Client {
        payer: stage.faucet(),
        stage,
        interrupt,
        nodes: (0..load.nodes).map(|_| Node::default()).collect(),
        made: 0,
        latencies: Latencies::default(),
        parents: BTreeMap::new(),
        confirmed_slot: 0,
    };
    client.send_for(WARM_UP, load.rate)?;
    client.nodes.iter_mut().for_each(|node| node.pending.clear());
    client.latencies = Latencies::default();

    let (first_slot, earlier_requests) = (client.confirmed_slot, client.repair_requests());
    let sent = client.send_for(load.time, load.rate)?;
    let (last_slot, repair_requests) = (client.confirmed_slot, client.repair_requests());

    let deadline = client.stage.now() + DRAIN;
    while client.stage.now() < deadline && client.nodes.iter().any(|node| !node.pending.is_empty()) {
        client.step()?;
    }

    // The unconfirmed transfers count as the slowest.
    let percentile = |percent| client.latencies.ms_at_rank(sent * percent / 100);
    let chain = std::iter::successors(Some(last_slot), |slot| client.parents.get(slot).copied());
    let blocks = chain.take_while(|slot| *slot > first_slot).count() as u64;
    Ok(Measurement {
        sent,
        unconfirmed: sent - client.latencies.count(),
        latency_ms_p50: percentile(50),
        latency_ms_p90: percentile(90),
        slots: last_slot - first_slot,
        slots_skipped: last_slot - first_slot - blocks,
        repair_requests: repair_requests.saturating_sub(earlier_requests),
    })
}

impl Client<'_> {
    /// Sends at a rate, and returns the number of transfers.
    fn send_for(&mut self, time: Duration, rate: u32) -> anyhow::Result<usize> {
        let (began, before) = (self.stage.now(), self.made);
        while self.stage.now() < began + time {
            self.step()?;
            let elapsed = (self.stage.now() - began).min(time);
            while self.made - before < (elapsed.as_secs_f64() * f64::from(rate)) as usize {
                self.send();
            }
        }
        Ok(self.made - before)
    }

    fn send(&mut self) {
        self.made += 1;
        let number = self.made % self.nodes.len();
        let Some(blockhash) = self.nodes[number].blockhash else {
            return;
        };

        let transfer = payments::transfer(&self.payer, &self.payer.pubkey(), self.made as u64, blockhash);
        let sent_at = self.stage.now();
        if self
            .stage
            .send(
                number,
                &transfer,
                Sending {
                    skip_preflight: true,
                    retries: None,
                },
            )
            .is_ok()
        {
            self.nodes[number].pending.push((transfer.signatures[0], sent_at));
        }
    }

    /// Lets a step pass, and takes in what has happened.
    fn step(&mut self) -> anyhow::Result<()> {
        ensure!(!self.interrupt.is_asked(), "the run was interrupted");
        for note in self.stage.wait(STEP).map_err(|broken| anyhow!(broken.why))?.notes {
            match note.what {
                NoteKind::Block { key, parent, .. } => {
                    self.parents.insert(key.0, parent.0);
                }
                NoteKind::State(state) => self.confirmed_slot = self.confirmed_slot.max(state.confirmed),
                _ => {}
            }
        }

        for number in 0..self.nodes.len() {
            self.follow(number)?;
        }
        Ok(())
    }

    /// Asks a node about its transfers, if it has confirmed another block.
    fn follow(&mut self, number: usize) -> anyhow::Result<()> {
        let node = &mut self.nodes[number];
        let height = self.stage.height(number).unwrap_or(node.height);
        if height == node.height {
            return Ok(());
        }
        node.height = height;

        let silent = || anyhow!("node-{number} stopped answering");
        let now = self.stage.now();
        let signatures = Vec::from_iter(node.pending.iter().map(|(signature, _)| *signature));
        let levels = self.stage.statuses(number, &signatures).ok_or_else(silent)?;
        for (transfer @ (_, sent_at), level) in std::mem::take(&mut node.pending).into_iter().zip(levels) {
            if level >= Some(Level::Confirmed) {
                self.latencies.add(now - sent_at);
            } else {
                node.pending.push(transfer);
            }
        }

        node.blockhash = Some(self.stage.blockhash(number).ok_or_else(silent)?.0);
        Ok(())
    }

    fn repair_requests(&mut self) -> u64 {
        (0..self.nodes.len())
            .filter_map(|node| self.stage.count(node, "turbine_repair_requests", None))
            .sum()
    }
}
