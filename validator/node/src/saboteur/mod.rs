//! Makes a node misbehave, by changing what goes into it and what comes out. It stands between the node and whoever
//! drives it, so a fault is the same code on a localnet and in the simulator.
//!
//! The methods that drive the node are in `driver.rs`. The other files see only a [`NodeView`] of it.

mod congestion;
mod diversions;
mod driver;
mod flood;
mod lag;
mod malformed;
mod tampering;
mod targets;
mod view;
mod withheld_votes;

pub(crate) use tampering::BlockTampering;

use crate::{Done, Effect, Input, Job, Replay, ShredJob, Start};
use bytes::Bytes;
use congestion::Congester;
use diversions::Diversions;
use flood::Flooder;
use lag::Lag;
use std::time::Duration;
use sundog_faults::{Fault, NodeFaults, Withheld};
use sundog_turbine::{FecSet, MirrorKind, Route, sync};
use sundog_types::{
    Effects, HardForks, Now, Pubkey, Slot,
    alpenglow::Marker,
    bounded::{BoundedMap, Evict},
    machine::earliest,
    peer::Socket,
    shred::View as ShredView,
};
use targets::Targets;
use view::{Moment, NodeView};
use withheld_votes::WithheldVotes;

/// The most duplicate blocks whose recipients are remembered. For older slots, they get the original block too.
const EQUIVOCATIONS_MAX: usize = 8;

/// Drives a node, and makes it do what a [`NodeFaults`] says. By default that is nothing wrong.
pub struct Saboteur {
    node_faults: NodeFaults,
    targets: Targets,
    /// The slot of our block whose batch was shredded last.
    block_slot: Slot,
    /// The tampering with that block. It is chosen at the first batch and lasts to the end, even if the faults change.
    tampering: Option<BlockTampering>,
    /// For each slot in which we equivocated, the peers that get the duplicate block instead of the original.
    duplicate_recipients: BoundedMap<Slot, Vec<Pubkey>>,
    diversions: Diversions,
    flooder: Flooder,
    congester: Congester,
    lag: Lag,
    withheld_votes: WithheldVotes,
    /// The packets that were sent under a truncation fault.
    packets: usize,
}

impl Default for Saboteur {
    fn default() -> Self {
        Self {
            node_faults: NodeFaults::default(),
            targets: Targets::default(),
            block_slot: Slot::default(),
            tampering: None,
            duplicate_recipients: BoundedMap::new(EQUIVOCATIONS_MAX, Evict::Lowest),
            diversions: Diversions::default(),
            flooder: Flooder::default(),
            congester: Congester::default(),
            lag: Lag::default(),
            withheld_votes: WithheldVotes::default(),
            packets: 0,
        }
    }
}

impl Saboteur {
    /// What the node does wrong.
    #[must_use]
    pub const fn node_faults(&self) -> &NodeFaults {
        &self.node_faults
    }

    /// The slot of our newest block, if it was tampered with.
    #[must_use]
    pub fn tampered_slot(&self) -> Option<Slot> {
        self.tampering.as_ref().map(|tampering| tampering.slot)
    }

    fn set_faults(&mut self, node_faults: NodeFaults, now: Now, slot_time: Duration) {
        self.targets = Targets::of(&node_faults);
        self.lag.set(node_faults.lag().unwrap_or_default(), slot_time);
        self.flooder.set(now, &node_faults);
        self.congester.set(now, &node_faults);
        self.withheld_votes.is_on = node_faults.has(&Fault::Withhold { what: Withheld::Votes });
        self.node_faults = node_faults;
    }

    /// Changes an input before the node sees it. Returns `None` to drop it.
    fn tamper_with_input(&mut self, node: &NodeView<'_>, mut input: Input, out: &mut Effects<Effect>) -> Option<Input> {
        match &mut input {
            // The members that did not get the duplicate block get the original.
            Input::Done(Done::Shredded { shredder, sets, .. })
                if let Some(recipients) = self.duplicate_recipients.get(&shredder.slot()) =>
            {
                let members = self.targets.members.iter().copied();
                let others: Vec<Pubkey> = members.filter(|member| !recipients.contains(member)).collect();
                self.send_directly(node, &others, sets, out);
            }
            Input::Done(done) => {
                if let Some(tampering) = &self.tampering {
                    tampering.corrupt_last_fec_set(done);
                }
            }
            Input::Shred { bytes, .. } => self.flooder.remember_shred(bytes),
            Input::Sync(sync::Input::Frame { link, .. }) if self.refuses_sync() => {
                out.push(Effect::Sync(sync::Effect::Close { link: *link }));
                return None;
            }
            _ => {}
        }
        Some(input)
    }

    /// Holds an input back if it is diverted or the node lags. Returns the input that the node gets now, if any.
    fn admit(&mut self, now: Now, input: Input) -> Option<Input> {
        let input = self.diversions.admit(input)?;
        self.lag.admit(now, input)
    }

    /// The next input that has been held back long enough.
    fn release(&mut self, now: Now) -> Option<Input> {
        self.lag.release(now).or_else(|| self.diversions.due_bundles.pop())
    }

    /// When a fault next has something to do.
    fn due(&self) -> Option<Now> {
        earliest(earliest(self.flooder.due, self.congester.due), self.lag.due())
    }

    fn is_burst_due(&self, now: Now) -> bool {
        self.flooder.due.is_some_and(|due| now.reached(due))
    }

    /// Sends the next burst of each flood.
    fn flood(&mut self, node: &NodeView<'_>, moment: Moment, out: &mut Effects<Effect>) {
        let peers = self
            .targets
            .among(node.peers, node.config.identity, &self.targets.members);
        self.flooder.burst(node, moment, &peers, out);
    }

    /// Sends the fillers that are due to their leaders, and returns those for our own slots.
    fn congest(&mut self, node: &NodeView<'_>, moment: Moment, out: &mut Effects<Effect>) -> Vec<Bytes> {
        let mut own = Vec::new();
        for (leader, transactions) in self.congester.take_due(node, moment) {
            if leader == node.config.identity {
                own.extend(transactions);
            } else if self.targets.members.contains(&leader)
                && let [peer] = self.targets.among(node.peers, node.config.identity, &[leader])[..]
                && let Some(address) = peer.addresses.tpu_quic
            {
                out.push(Effect::SendTransactions {
                    to: leader,
                    address,
                    transactions,
                });
            }
        }
        own
    }

    fn withholds_shreds(&self) -> bool {
        self.node_faults.has(&Fault::Withhold { what: Withheld::Shreds })
    }

    fn refuses_sync(&self) -> bool {
        self.withholds_shreds() || self.node_faults.has(&Fault::Downgrade) || self.node_faults.lag().is_some()
    }

    /// Changes or drops the effects from index `from` on.
    fn tamper_with_effects(&mut self, node: &NodeView<'_>, from: usize, out: &mut Effects<Effect>) {
        let mut added = Vec::new();
        let is_dropped = |effect: &mut Effect| {
            match effect {
                Effect::Run(Job::Shred(batch)) => self.tamper_with_block(node, batch, None, &mut added),
                Effect::Run(Job::ShredMarker { batch, marker }) => {
                    self.tamper_with_block(node, batch, Some(marker), &mut added)
                }
                Effect::Run(Job::Replay(replay)) if self.node_faults.has(&Fault::Diverge) => diverge(replay),
                Effect::SendShred { .. }
                | Effect::MirrorShred { .. }
                | Effect::SendUdp {
                    socket: Socket::ServeRepair,
                    ..
                } if self.withholds_shreds() => {
                    return true;
                }
                Effect::SendShred { to, shred, .. } if self.gets_duplicate_instead(to, shred) => return true,
                Effect::SendShred { shred: bytes, .. }
                | Effect::SendUdp { bytes, .. }
                | Effect::SendVote { bytes, .. } => self.truncate(bytes),
                Effect::SendTransactions {
                    to,
                    address,
                    transactions,
                } => {
                    self.diversions.intercept(*to, *address, transactions);
                    return transactions.is_empty();
                }
                _ => {}
            }
            false
        };
        out.extract_if(from.., is_dropped).for_each(drop);
        out.append(&mut added);
        self.withheld_votes.apply(from, out);
    }

    fn gets_duplicate_instead(&self, peer: &Pubkey, shred: &[u8]) -> bool {
        if self.tampering.is_none() {
            return false;
        }
        let Ok(shred) = ShredView::read(shred) else {
            return false;
        };
        let recipients = self.duplicate_recipients.get(&shred.slot());
        recipients.is_some_and(|recipients| recipients.contains(peer))
    }

    fn truncate(&mut self, bytes: &mut Bytes) {
        for fault in &self.node_faults.faults {
            let Fault::Truncate { percent } = fault else { continue };
            self.packets += 1;
            // 37 is coprime to 100, so this truncates exactly `percent` of every 100 packets, spread evenly.
            if self.packets % 100 * 37 % 100 < usize::from(*percent) {
                bytes.truncate(self.packets % bytes.len().max(1));
            }
        }
    }

    /// Changes a batch of our block before it is shredded, and sends the same batch of any duplicate block.
    fn tamper_with_block(
        &mut self,
        node: &NodeView<'_>,
        batch: &mut ShredJob,
        marker: Option<&Marker>,
        out: &mut Effects<Effect>,
    ) {
        let slot = batch.shredder.slot();
        if self.block_slot != slot {
            self.tampering = self.begin_tampering(node, batch);
            self.block_slot = slot;
        }
        let Some(tampering) = &mut self.tampering else { return };

        let mut duplicates = match marker {
            Some(marker) => tampering.shred_marker(batch, marker),
            None => tampering.tamper_with_batch(batch),
        };
        let Some(sets) = duplicates.pop() else { return };
        let recipients = self.duplicate_recipients.get(&slot).map_or(&[][..], Vec::as_slice);
        self.send_directly(node, recipients, &sets, out);

        // A shred feed gets both versions.
        if !self.withholds_shreds() {
            let shreds = sets.iter().flat_map(|set| set.data.iter().chain(&set.code));
            out.extend(shreds.map(|shred| Effect::MirrorShred {
                shred: shred.payload().clone(),
                kind: MirrorKind::Own,
            }));
        }

        // Without retransmission, the other members would never see the duplicate block. One coding shred of each FEC
        // set stands in for what a Turbine tree would bring them.
        if node.config.policies.network.broadcasts_shreds_directly {
            let one_coding_shred = |set: &FecSet| FecSet {
                root: set.root,
                data: Vec::new(),
                code: set.code[..1].to_vec(),
            };
            let samples: Vec<FecSet> = sets.iter().map(one_coding_shred).collect();
            self.send_directly(node, &self.targets.members, &samples, out);
        }
    }

    /// Sends one version of a block straight to its recipients, because a Turbine tree would mix the versions.
    fn send_directly(&self, node: &NodeView<'_>, to: &[Pubkey], sets: &[FecSet], out: &mut Effects<Effect>) {
        if self.withholds_shreds() {
            return;
        }
        for peer in self.targets.among(node.peers, node.config.identity, to) {
            let Some(addresses) = Route::of(&peer.addresses) else {
                continue;
            };
            let shreds = sets.iter().flat_map(|set| set.data.iter().chain(&set.code));
            out.extend(shreds.map(|shred| Effect::SendShred {
                to: peer.identity,
                addresses,
                shred: shred.payload().clone(),
                priority: sundog_turbine::backlog::Priority::Normal,
            }));
        }
    }

    /// Chooses how to tamper with the block that `batch` begins, by the first fault that concerns blocks.
    fn begin_tampering(&mut self, node: &NodeView<'_>, batch: &ShredJob) -> Option<BlockTampering> {
        self.node_faults.faults.iter().find_map(|fault| match fault {
            Fault::Spoil { how } => Some(BlockTampering::begin(node.forks, batch, Some(*how))),
            Fault::Equivocate { to } => {
                let members = &self.targets.members;
                let recipients = if to.is_empty() {
                    // By default, every second peer gets the duplicate block.
                    let peers = members.iter().filter(|member| **member != node.config.identity);
                    peers.step_by(2).copied().collect()
                } else {
                    to.iter().filter_map(|number| members.get(*number)).copied().collect()
                };

                let mut tampering = BlockTampering::begin(node.forks, batch, None);
                tampering.add_duplicate(batch, node.config.key.insecure_clone(), node.config.identity);
                self.duplicate_recipients.insert(tampering.slot, recipients);
                Some(tampering)
            }
            _ => None,
        })
    }
}

/// Gives a block a hard fork that nobody else knows of. That changes its bank hash, and no account.
fn diverge(replay: &mut Replay) {
    if let Start::Child { parent, leader } = &replay.start {
        let (mut bank, chain) = Start::child(parent, replay.slot, *leader);
        bank.set_hard_forks(HardForks::new(&[replay.slot]));
        replay.start = Start::Bank { bank, chain };
    }
}
