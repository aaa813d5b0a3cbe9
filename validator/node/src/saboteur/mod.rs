//! Makes a node misbehave, by changing what goes into it and what comes out. It stands between the node and whoever
//! drives it, so a fault is the same code on a localnet and in the simulator.

mod diversions;
mod flood;
mod lag;
mod lie;
mod malformed;
pub(crate) mod omissions;

pub use lie::Lie;

use crate::{Done, Effect, Input, Job, Node, Replay, ShredJob, Socket, Start};
use bytes::Bytes;
use diversions::Diversions;
use flood::Flooder;
use lag::Lag;
use sundog_faults::{Conduct, Diversion, Fault, Withheld};
use sundog_turbine::{FecSet, Route, sync};
use sundog_types::{
    Effects, HardForks, Machine as _, Now, Pubkey, Slot,
    alpenglow::Marker,
    bounded::{BoundedMap, Evict},
    machine::earliest,
    peer::Peer,
    shred::View as ShredView,
};

/// Blocks for which it remembers who got the second version. An older one reaches them in the first version too.
const DECEIVED_MAX: usize = 8;

/// Drives a node, and makes it do what a [`Conduct`] says. By default that is nothing wrong.
pub struct Saboteur {
    conduct: Conduct,
    /// The cluster's nodes, by their numbers.
    members: Vec<Pubkey>,
    /// The own block whose batch was shredded last, and the lie in it. A lie begins with a block and lasts to its end.
    block: (Slot, Option<Lie>),
    deceived: BoundedMap<Slot, Vec<Pubkey>>,
    diversions: Diversions,
    flooder: Flooder,
    lag: Lag,
    /// Packets that were sent while some are cut short.
    packets: usize,
}

impl Default for Saboteur {
    fn default() -> Self {
        let (conduct, members, block, diversions, flooder, lag, packets) = Default::default();
        let deceived = BoundedMap::new(DECEIVED_MAX, Evict::Lowest);
        Self { conduct, members, block, deceived, diversions, flooder, lag, packets }
    }
}

impl Saboteur {
    /// What the node does wrong.
    #[must_use]
    pub const fn conduct(&self) -> &Conduct {
        &self.conduct
    }

    /// The slot of the newest own block, if there is a lie in it.
    #[must_use]
    pub fn lied_in(&self) -> Option<Slot> {
        self.block.1.as_ref().map(|lie| lie.slot)
    }

    /// Replaces what the node does wrong. Its clock and its disk are the driver's to change.
    pub fn set(&mut self, node: &mut Node, conduct: Conduct) {
        node.producer.is_disabled = conduct.has(&Fault::Skip) || conduct.lag().is_some();
        node.omissions.votes = conduct.has(&Fault::Withhold { what: Withheld::Votes });
        node.omissions.block_ids = conduct.has(&Fault::Downgrade);
        self.members = conduct.identities.iter().map(|identity| identity.parse().unwrap_or_default()).collect();
        self.lag.delay = node.consensus.slot_time() * conduct.lag().unwrap_or_default();
        self.flooder.set(node.now, &conduct);
        self.conduct = conduct;
    }

    /// Loses or delays one transaction. The next [`Self::handle_timeout`] sends what this order delivers.
    pub fn divert(&mut self, node: &mut Node, diversion: Diversion) {
        self.diversions.obey(diversion, &mut node.gulfstream);
    }

    /// Gives the node an input.
    pub fn handle(&mut self, node: &mut Node, now: Now, mut input: Input, out: &mut Effects<Effect>) {
        match &mut input {
            Input::Done(Done::Shredded { shredder, sets, .. }) if self.deceived.contains_key(&shredder.slot()) => {
                let others = self.members.iter().filter(|member| !self.deceived[&shredder.slot()].contains(member));
                self.send_straight(node, &others.copied().collect::<Vec<_>>(), sets, out);
            }
            Input::Done(done) => self.block.1.iter().for_each(|lie| lie.spoil(done)),
            Input::Shred { bytes, .. } => self.flooder.see(bytes),
            Input::Sync(sync::Input::Frame { link, .. }) if self.refuses_sync() => {
                return out.push(Effect::Sync(sync::Effect::Close { link: *link }));
            }
            _ => {}
        }
        let from = out.len();
        if let Some(input) = self.diversions.admit(input, &mut node.gulfstream)
            && let Some(input) = self.lag.admit(now, input)
        {
            node.handle(now, input, out);
        }
        self.tamper(node, from, out);
    }

    /// Does what is due, if anything is.
    pub fn handle_timeout(&mut self, node: &mut Node, now: Now, out: &mut Effects<Effect>) {
        let from = out.len();
        while let Some(input) = self.lag.release(now).or_else(|| self.diversions.due_bundles.pop()) {
            node.handle(now, input, out);
        }
        if node.poll_timeout().is_some_and(|due| now.reached(due)) {
            node.handle_timeout(now, out);
        }
        self.tamper(node, from, out);
        self.diversions.deliver(out);
        if self.flooder.due.is_some_and(|due| now.reached(due)) {
            self.flooder.burst(node, now, &peers(node, &self.members), out);
        }
    }

    /// When there is something to do.
    #[must_use]
    pub fn poll_timeout(&self, node: &Node) -> Option<Now> {
        earliest(node.poll_timeout(), earliest(self.flooder.due, self.lag.due()))
    }

    /// The same for a thread that pays for each wake-up. It leaves out the repair ticks that would do nothing.
    #[must_use]
    pub fn poll_wakeup(&self, node: &Node) -> Option<Now> {
        let node = earliest(node.turbine.poll_wakeup(), node.poll_other_timeouts());
        earliest(node, earliest(self.flooder.due, self.lag.due()))
    }

    fn withholds_shreds(&self) -> bool {
        self.conduct.has(&Fault::Withhold { what: Withheld::Shreds })
    }

    fn refuses_sync(&self) -> bool {
        self.withholds_shreds() || self.conduct.has(&Fault::Downgrade) || self.conduct.lag().is_some()
    }

    /// Changes the effects from this place on.
    fn tamper(&mut self, node: &Node, from: usize, out: &mut Effects<Effect>) {
        let mut more = Vec::new();
        let is_dropped = |effect: &mut Effect| {
            match effect {
                Effect::Run(Job::Shred(batch)) => self.lie_in(node, batch, None, &mut more),
                Effect::Run(Job::ShredMarker { batch, marker }) => self.lie_in(node, batch, Some(marker), &mut more),
                Effect::Run(Job::Replay(replay)) if self.conduct.has(&Fault::Diverge) => diverge(replay),
                Effect::SendShred { .. } | Effect::SendUdp { socket: Socket::ServeRepair, .. }
                    if self.withholds_shreds() =>
                {
                    return true;
                }
                Effect::SendShred { to, shred, .. } if self.is_deceived(to, shred) => return true,
                Effect::SendShred { shred: bytes, .. }
                | Effect::SendUdp { bytes, .. }
                | Effect::SendVote { bytes, .. } => self.truncate(bytes),
                Effect::SendTransactions { to, address, transactions } => {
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
        for fault in &self.conduct.faults {
            let Fault::Truncate { percent } = fault else { continue };
            self.packets += 1;
            // Steps of 37 visit each of a hundred numbers, and spread the cuts evenly.
            if self.packets % 100 * 37 % 100 < usize::from(*percent) {
                bytes.truncate(self.packets % bytes.len().max(1));
            }
        }
    }

    fn lie_in(&mut self, node: &Node, batch: &mut ShredJob, marker: Option<&Marker>, out: &mut Effects<Effect>) {
        let slot = batch.shredder.slot();
        if self.block.0 != slot {
            self.block = (slot, self.begin_lie(node, batch));
        }
        let tell = |lie: &mut Lie| match marker {
            Some(marker) => lie.tell_marker(batch, marker).pop(),
            None => lie.tell(batch).pop(),
        };
        let Some(sets) = self.block.1.as_mut().and_then(tell) else { return };
        self.send_straight(node, self.deceived.get(&slot).map_or(&[], |deceived| deceived), &sets, out);
        if node.config.policies.network.broadcasts_shreds_directly {
            // Nobody retransmits, so the others get the glimpse of it that a tree would give them.
            let glimpse = |set: &FecSet| FecSet { root: set.root, data: Vec::new(), code: set.code[..1].to_vec() };
            self.send_straight(node, &self.members, &sets.iter().map(glimpse).collect::<Vec<_>>(), out);
        }
    }

    /// Each version goes straight to those who are to get it: a tree would mix them at once.
    fn send_straight(&self, node: &Node, to: &[Pubkey], sets: &[FecSet], out: &mut Effects<Effect>) {
        for peer in peers(node, to).into_iter().filter(|_| !self.withholds_shreds()) {
            let Some(addresses) = Route::of(&peer.addresses) else { continue };
            let shreds = sets.iter().flat_map(|set| set.data.iter().chain(&set.code));
            out.extend(shreds.map(|shred| Effect::SendShred {
                to: peer.identity,
                addresses,
                shred: shred.payload().clone(),
            }));
        }
    }

    fn begin_lie(&mut self, node: &Node, batch: &ShredJob) -> Option<Lie> {
        self.conduct.faults.iter().find_map(|fault| match fault {
            Fault::Spoil { how } => Some(Lie::new(node, batch, Some(*how))),
            Fault::Equivocate { to } => {
                let deceived = if to.is_empty() {
                    self.members.iter().filter(|member| **member != node.identity()).step_by(2).copied().collect()
                } else {
                    to.iter().filter_map(|number| self.members.get(*number)).copied().collect()
                };
                let mut lie = Lie::new(node, batch, None);
                lie.add_version(batch, node.config.key.insecure_clone(), node.identity());
                self.deceived.insert(lie.slot, deceived);
                Some(lie)
            }
            _ => None,
        })
    }
}

/// The other nodes with these identities, as far as they run on this machine.
fn peers<'a>(node: &'a Node, identities: &[Pubkey]) -> Vec<&'a Peer> {
    let host = |peer: &Peer| peer.addresses.gossip.map(|address| address.ip());
    let here = node.cluster.peers.iter().find(|peer| peer.identity == node.identity()).and_then(host);
    let named = node
        .cluster
        .peers
        .iter()
        .filter(|peer| peer.identity != node.identity() && identities.contains(&peer.identity));
    named.filter(|peer| host(peer).is_some_and(|host| host.is_loopback() || Some(host) == here)).collect()
}

/// Gives a block a hard fork that nobody else knows of. That changes its bank hash, and no account.
fn diverge(replay: &mut Replay) {
    if let Start::Child { parent, leader } = &replay.start {
        let (mut bank, chain) = Start::child(parent, replay.slot, *leader);
        bank.set_hard_forks(HardForks::new(&[replay.slot]));
        replay.start = Start::Bank { bank, chain };
    }
}
