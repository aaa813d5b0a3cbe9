//! Makes a node misbehave, by changing what goes into it and what comes out. It stands between the node and whoever
//! drives it, so a fault is the same code on a localnet and in the simulator.
//!
//! The methods that drive the node are in `node/sabotage.rs`. The code in this folder sees only a [`NodeView`] of it.

mod diversions;
mod flood;
mod lag;
mod malformed;
pub(crate) mod omissions;
pub(crate) mod slowdown;
mod tampering;
mod targets;
pub(crate) mod view;

pub(crate) use tampering::BlockTampering;

use crate::{Done, Effect, Input, Job, Replay, ShredJob, Start};
use bytes::Bytes;
use diversions::Diversions;
use flood::Flooder;
use lag::Lag;
use std::time::Duration;
use sundog_faults::{Fault, NodeFaults, Withheld};
use sundog_gulfstream::Gulfstream;
use sundog_turbine::{FecSet, Route, sync};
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

/// Blocks for which it remembers who got the second version. An older one reaches them in the first version too.
const DECEIVED_MAX: usize = 8;

/// Drives a node, and makes it do what a [`NodeFaults`] says. By default that is nothing wrong.
pub struct Saboteur {
    node_faults: NodeFaults,
    targets: Targets,
    /// Our block whose batch was shredded last, and the tampering with it, which lasts from the block's start to its
    /// end.
    block: (Slot, Option<BlockTampering>),
    deceived: BoundedMap<Slot, Vec<Pubkey>>,
    pub(crate) diversions: Diversions,
    flooder: Flooder,
    lag: Lag,
    /// Packets that were sent while some are cut short.
    packets: usize,
}

impl Default for Saboteur {
    fn default() -> Self {
        let (node_faults, targets, block, diversions, flooder, lag, packets) = Default::default();
        let deceived = BoundedMap::new(DECEIVED_MAX, Evict::Lowest);
        Self {
            node_faults,
            targets,
            block,
            deceived,
            diversions,
            flooder,
            lag,
            packets,
        }
    }
}

impl Saboteur {
    /// What the node does wrong.
    #[must_use]
    pub const fn conduct(&self) -> &NodeFaults {
        &self.node_faults
    }

    /// The slot of our newest block, if it was tampered with.
    #[must_use]
    pub fn lied_in(&self) -> Option<Slot> {
        self.block.1.as_ref().map(|tampering| tampering.slot)
    }

    pub(crate) fn set_faults(&mut self, node_faults: NodeFaults, now: Now, slot_time: Duration) {
        self.targets = Targets::of(&node_faults);
        self.lag.set(node_faults.lag().unwrap_or_default(), slot_time);
        self.flooder.set(now, &node_faults);
        self.node_faults = node_faults;
    }

    /// Changes an input before the node sees it. Returns `None` to drop it.
    pub(crate) fn tamper_with_input(
        &mut self,
        node: &NodeView<'_>,
        mut input: Input,
        out: &mut Effects<Effect>,
    ) -> Option<Input> {
        match &mut input {
            Input::Done(Done::Shredded { shredder, sets, .. }) if self.deceived.contains_key(&shredder.slot()) => {
                let others = self
                    .targets
                    .members
                    .iter()
                    .filter(|member| !self.deceived[&shredder.slot()].contains(member));
                self.send_straight(node, &others.copied().collect::<Vec<_>>(), sets, out);
            }
            Input::Done(done) => self.block.1.iter().for_each(|tampering| tampering.spoil(done)),
            Input::Shred { bytes, .. } => self.flooder.see(bytes),
            Input::Sync(sync::Input::Frame { link, .. }) if self.refuses_sync() => {
                out.push(Effect::Sync(sync::Effect::Close { link: *link }));
                return None;
            }
            _ => {}
        }
        Some(input)
    }

    /// Holds an input back if it is diverted or the node lags. Returns the input that the node gets now, if any.
    pub(crate) fn admit(&mut self, now: Now, input: Input, gulfstream: &mut Gulfstream) -> Option<Input> {
        self.lag.admit(now, self.diversions.admit(input, gulfstream)?)
    }

    /// The next input that has been held back long enough.
    pub(crate) fn release(&mut self, now: Now) -> Option<Input> {
        self.lag.release(now).or_else(|| self.diversions.due_bundles.pop())
    }

    /// When a fault next has something to do.
    pub(crate) fn due(&self) -> Option<Now> {
        earliest(self.flooder.due, self.lag.due())
    }

    pub(crate) fn is_burst_due(&self, now: Now) -> bool {
        self.flooder.due.is_some_and(|due| now.reached(due))
    }

    /// Sends the next burst of each flood.
    pub(crate) fn flood(&mut self, node: &NodeView<'_>, moment: Moment, out: &mut Effects<Effect>) {
        let peers = self
            .targets
            .among(node.peers, node.config.identity, &self.targets.members);
        self.flooder.burst(node, moment, &peers, out);
    }

    fn withholds_shreds(&self) -> bool {
        self.node_faults.has(&Fault::Withhold { what: Withheld::Shreds })
    }

    fn refuses_sync(&self) -> bool {
        self.withholds_shreds() || self.node_faults.has(&Fault::Downgrade) || self.node_faults.lag().is_some()
    }

    /// Changes or drops the effects from index `from` on.
    pub(crate) fn tamper_with_effects(&mut self, node: &NodeView<'_>, from: usize, out: &mut Effects<Effect>) {
        let mut more = Vec::new();
        let is_dropped = |effect: &mut Effect| {
            match effect {
                Effect::Run(Job::Shred(batch)) => self.tamper_with_block(node, batch, None, &mut more),
                Effect::Run(Job::ShredMarker { batch, marker }) => {
                    self.tamper_with_block(node, batch, Some(marker), &mut more)
                }
                Effect::Run(Job::Replay(replay)) if self.node_faults.has(&Fault::Diverge) => diverge(replay),
                Effect::SendShred { .. }
                | Effect::SendUdp {
                    socket: Socket::ServeRepair,
                    ..
                } if self.withholds_shreds() => {
                    return true;
                }
                Effect::SendShred { to, shred, .. } if self.is_deceived(to, shred) => return true,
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
        out.append(&mut more);
    }

    fn is_deceived(&self, peer: &Pubkey, shred: &[u8]) -> bool {
        let deceived = || self.deceived.get(&ShredView::read(shred).ok()?.slot());
        self.block.1.is_some() && deceived().is_some_and(|deceived| deceived.contains(peer))
    }

    fn truncate(&mut self, bytes: &mut Bytes) {
        for fault in &self.node_faults.faults {
            let Fault::Truncate { percent } = fault else { continue };
            self.packets += 1;
            // Steps of 37 visit each of a hundred numbers, and spread the cuts evenly.
            if self.packets % 100 * 37 % 100 < usize::from(*percent) {
                bytes.truncate(self.packets % bytes.len().max(1));
            }
        }
    }

    fn tamper_with_block(
        &mut self,
        node: &NodeView<'_>,
        batch: &mut ShredJob,
        marker: Option<&Marker>,
        out: &mut Effects<Effect>,
    ) {
        let slot = batch.shredder.slot();
        if self.block.0 != slot {
            self.block = (slot, self.begin_tampering(node, batch));
        }
        let tell = |tampering: &mut BlockTampering| match marker {
            Some(marker) => tampering.tell_marker(batch, marker).pop(),
            None => tampering.tell(batch).pop(),
        };
        let Some(sets) = self.block.1.as_mut().and_then(tell) else {
            return;
        };
        self.send_straight(
            node,
            self.deceived.get(&slot).map_or(&[], |deceived| deceived),
            &sets,
            out,
        );
        if node.config.policies.network.broadcasts_shreds_directly {
            // Nobody retransmits, so the others get the glimpse of it that a tree would give them.
            let glimpse = |set: &FecSet| FecSet {
                root: set.root,
                data: Vec::new(),
                code: set.code[..1].to_vec(),
            };
            self.send_straight(
                node,
                &self.targets.members,
                &sets.iter().map(glimpse).collect::<Vec<_>>(),
                out,
            );
        }
    }

    /// Each version goes straight to those who are to get it: a tree would mix them at once.
    fn send_straight(&self, node: &NodeView<'_>, to: &[Pubkey], sets: &[FecSet], out: &mut Effects<Effect>) {
        for peer in self
            .targets
            .among(node.peers, node.config.identity, to)
            .into_iter()
            .filter(|_| !self.withholds_shreds())
        {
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

    fn begin_tampering(&mut self, node: &NodeView<'_>, batch: &ShredJob) -> Option<BlockTampering> {
        self.node_faults.faults.iter().find_map(|fault| match fault {
            Fault::Spoil { how } => Some(BlockTampering::begin(node.forks, batch, Some(*how))),
            Fault::Equivocate { to } => {
                let deceived = if to.is_empty() {
                    self.targets
                        .members
                        .iter()
                        .filter(|member| **member != node.config.identity)
                        .step_by(2)
                        .copied()
                        .collect()
                } else {
                    to.iter()
                        .filter_map(|number| self.targets.members.get(*number))
                        .copied()
                        .collect()
                };
                let mut tampering = BlockTampering::begin(node.forks, batch, None);
                tampering.add_version(batch, node.config.key.insecure_clone(), node.config.identity);
                self.deceived.insert(tampering.slot, deceived);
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
