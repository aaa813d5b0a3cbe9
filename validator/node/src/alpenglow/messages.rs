//! Votes and certificates between this node and its peers (protocol/alpenglow.md#transport).

use super::VoteCheck;
use crate::{Effect, Event, Job, Node};
use bytes::Bytes;
use std::{collections::BTreeMap, net::SocketAddr, sync::Arc, time::Duration};
use sundog_types::{
    Now, Pubkey, Slot,
    alpenglow::{Keypair, Message, Rank, Ranks, Vote},
    peer::Peer,
};
use sundog_votor::{Input, Refusal};

/// The most messages of one peer that wait for verification. Further ones are dropped, and repeats bring them again.
const WAITING_EACH_MAX: usize = 64;
/// A peer that sends an invalid signature is ignored for this long, as in Agave.
const BAN: Duration = Duration::from_secs(10);
/// The most peers without stake that get every message. The others learn of finality from block footers.
const FOLLOWERS_MAX: usize = 64;
/// The most messages for a peer that has just appeared, which is within the burst that Agave allows.
const GREETING_MAX: usize = 24;
/// The most votes that a fault holds back. When full, the oldest is sent after all.
const WITHHELD_MAX: usize = 256;
/// Validators of the next epoch get messages from this many slots before it.
const AHEAD_SLOTS: u64 = 64;

/// What is known of a validator as a sender.
#[derive(Default)]
struct Sender {
    waiting: Vec<Message>,
    banned_until: Option<Now>,
    heard_at: Now,
}

/// Messages on their way in and out. Only validators with a rank are senders, so an epoch has at most 2,000.
#[derive(Default)]
pub(super) struct Mail {
    senders: BTreeMap<Pubkey, Sender>,
    has_waiting: bool,
    /// One batch is verified at a time, so that a busy pool makes the next one larger.
    is_checking: bool,
    /// Each with its address and its start time.
    recipients: BTreeMap<Pubkey, (SocketAddr, u64)>,
    withheld: Vec<Vote>,
}

impl Mail {
    pub(super) fn heard_at(&self, node: &Pubkey) -> Option<Now> {
        self.senders.get(node).map(|sender| sender.heard_at)
    }
}

impl Node {
    /// The validators of a slot, or those of the root if that slot's are unknown.
    pub(super) fn nearest_ranks(&self, slot: Slot) -> Option<&Arc<Ranks>> {
        let votor = &self.alpenglow.votor;
        votor.epoch(slot).or_else(|| votor.epoch(self.slots.root())).map(|epoch| &epoch.ranks)
    }

    pub(super) fn take_message(&mut self, from: Pubkey, bytes: &[u8]) {
        if let Err(why) = self.queue_message(from, bytes) {
            self.drop_message(why);
        }
    }

    fn drop_message(&mut self, why: &'static str) {
        *self.counters.ballots_dropped.entry(why).or_default() += 1;
    }

    fn queue_message(&mut self, from: Pubkey, bytes: &[u8]) -> Result<(), &'static str> {
        let message = Message::decode(bytes, self.config.shred_version).or(Err("malformed"))?;
        let is_ranked = self.nearest_ranks(message.slot()).is_some_and(|ranks| ranks.of_node(&from).is_some());
        if !is_ranked || from == self.config.identity {
            return Err("unstaked");
        }
        let sender = self.alpenglow.mail.senders.entry(from).or_default();
        if sender.banned_until.is_some_and(|until| !self.now.reached(until)) {
            return Err("banned");
        }
        sender.heard_at = self.now;
        if let Message::Vote(vote, _) = message {
            self.note_vote(from, vote);
        }
        self.wants(&from, &message)?;
        let waiting = &mut self.alpenglow.mail.senders.entry(from).or_default().waiting;
        if waiting.contains(&message) {
            return Err("duplicate");
        }
        if waiting.len() >= WAITING_EACH_MAX {
            return Err("queue_full");
        }
        waiting.push(message);
        self.alpenglow.mail.has_waiting = true;
        Ok(())
    }

    /// Notes how far a validator has come. Its connection vouches for that, so it counts even in an epoch whose keys
    /// this node does not know yet, which is how a node finds out that it must catch up.
    pub(super) fn note_vote(&mut self, voter: Pubkey, vote: Vote) {
        let Vote::Notarize(block) = vote else { return };
        let member = self.nearest_ranks(block.slot).and_then(|ranks| ranks.get(ranks.of_node(&voter)?));
        let Some(account) = member.map(|member| member.vote_account) else { return };
        let newest = self.cluster.newest_votes.entry(account).or_default();
        *newest = block.slot.max(*newest);
        self.cluster.highest_seen = self.cluster.highest_seen.max(self.voted_beyond(1).unwrap_or_default());
        if self.lacks(block.slot) && self.turbine.slot_status(block.slot).is_none() {
            self.alpenglow.versions.look_at(self.now);
        }
    }

    /// The validators of a message's slot, if it is worth verifying.
    fn wants(&self, from: &Pubkey, message: &Message) -> Result<Arc<Ranks>, &'static str> {
        let votor = &self.alpenglow.votor;
        let Some(epoch) = votor.epoch(message.slot()) else {
            return Err(if message.slot() <= self.slots.root() { "stale" } else { "early" });
        };
        let wanted = match message {
            Message::Vote(vote, _) => votor.wants_vote(epoch.ranks.of_node(from).ok_or("unstaked")?, *vote),
            Message::Certificate(certificate) => votor.wants_certificate(certificate.claim),
        };
        wanted.map(|()| Arc::clone(&epoch.ranks)).map_err(|why| match why {
            Refusal::Stale => "stale",
            Refusal::Early => "early",
            Refusal::Duplicate => "duplicate",
            Refusal::Conflict => "conflict",
        })
    }

    /// Hands out the waiting messages that still matter.
    pub(super) fn check_messages(&mut self) {
        let mail = &mut self.alpenglow.mail;
        if mail.is_checking || !std::mem::take(&mut mail.has_waiting) {
            return;
        }
        let senders = mail.senders.iter_mut();
        let waiting: Vec<_> =
            senders.flat_map(|(from, sender)| sender.waiting.drain(..).map(|each| (*from, each))).collect();
        let mut messages = Vec::new();
        for (from, message) in waiting {
            match self.wants(&from, &message) {
                Ok(ranks) => messages.push((from, message, ranks)),
                Err(why) => self.drop_message(why),
            }
        }
        if !messages.is_empty() {
            self.alpenglow.mail.is_checking = true;
            let check = VoteCheck { messages, shred_version: self.config.shred_version };
            self.out.push(Effect::Run(Job::CheckBallots(check)));
        }
    }

    pub(super) fn messages_checked(&mut self, checked: Vec<(Pubkey, Message, bool)>) {
        self.alpenglow.mail.is_checking = false;
        for (from, message, is_valid) in checked {
            let rank = self.alpenglow.votor.epoch(message.slot()).and_then(|epoch| epoch.ranks.of_node(&from));
            match (message, rank) {
                _ if !is_valid => {
                    let sender = self.alpenglow.mail.senders.entry(from).or_default();
                    sender.banned_until = Some(self.now.after(BAN));
                    sender.waiting.clear();
                    self.drop_message("bad_signature");
                }
                (Message::Vote(vote, signature), Some(rank)) => {
                    self.out.push(Effect::Event(Event::Ballot { voter: from, vote, mine: false }));
                    self.votor(Input::Vote { rank, vote, signature });
                }
                (Message::Vote(..), None) => self.drop_message("stale"),
                (Message::Certificate(certificate), _) => self.votor(Input::Certificate { certificate, relay: true }),
            }
        }
        self.view.touch();
    }

    /// The key of a rank, if it is that of this node's vote account.
    pub(super) fn key_of(&self, ranks: &Ranks, rank: Rank) -> Option<&Arc<Keypair>> {
        let member = ranks.get(rank).filter(|member| Some(member.vote_account) == self.account())?;
        self.alpenglow.keys.iter().find(|key| *key.key() == member.key)
    }

    pub(super) fn sign(&mut self, vote: Vote) {
        let is_new = vote.slot() > self.alpenglow.start.last_saved;
        self.alpenglow.start.is_unproven &= !is_new;
        if let Vote::Notarize(block) = vote
            && self.holds_block(block)
        {
            self.alpenglow.tip = block.slot;
            self.view.touch();
        }
        if self.config.omits.votes {
            let withheld = &mut self.alpenglow.mail.withheld;
            withheld.push(vote);
            if withheld.len() > WITHHELD_MAX {
                let oldest = withheld.remove(0);
                self.sign_now(oldest);
            }
        } else {
            self.sign_now(vote);
        }
    }

    fn sign_now(&mut self, vote: Vote) {
        let epoch = self.alpenglow.votor.epoch(vote.slot());
        if let Some(key) = epoch.and_then(|epoch| self.key_of(&epoch.ranks, epoch.own?)).cloned() {
            self.out.push(Effect::Run(Job::SignVote { vote, key, shred_version: self.config.shred_version }));
        }
    }

    /// Casts the votes that a fault held back, once it has ended. The cluster may be waiting for them.
    pub(super) fn sign_withheld(&mut self) {
        if !self.config.omits.votes {
            std::mem::take(&mut self.alpenglow.mail.withheld).into_iter().for_each(|vote| self.sign_now(vote));
        }
    }

    /// The datagram of a message, if peers would take it from this node.
    fn datagram(&self, message: &Message) -> Option<Bytes> {
        self.nearest_ranks(message.slot())?.of_node(&self.config.identity)?;
        Some(message.encode(self.config.shred_version).into())
    }

    pub(super) fn send_message(&mut self, message: &Message) {
        let Some(bytes) = self.datagram(message) else { return };
        for (to, (address, _)) in &self.alpenglow.mail.recipients {
            self.out.push(Effect::SendVote { to: *to, address: *address, bytes: bytes.clone() });
        }
    }

    /// Updates who gets this node's messages, and brings peers that are new or have restarted up to date.
    pub(super) fn choose_recipients(&mut self) {
        let current = self.alpenglow.votor.current();
        let epochs = [current, current.saturating_add(AHEAD_SLOTS)].map(|slot| self.nearest_ranks(slot).cloned());
        let is_ranked = |node: &Pubkey| epochs.iter().flatten().any(|ranks| ranks.of_node(node).is_some());
        let others = self.cluster.peers.iter().filter(|peer| peer.identity != self.config.identity);
        let route =
            |peer: &Peer| Some((peer.identity, (self.gossip.alpenglow_socket(&peer.identity)?, peer.outset_us)));
        let (validators, followers): (Vec<_>, Vec<_>) = others.filter_map(route).partition(|(node, _)| is_ranked(node));
        let recipients: BTreeMap<_, _> =
            validators.into_iter().chain(followers.into_iter().take(FOLLOWERS_MAX)).collect();
        for (to, route) in
            recipients.iter().filter(|(to, route)| self.alpenglow.mail.recipients.get(*to) != Some(*route))
        {
            let recent = self.alpenglow.votor.recent().take(GREETING_MAX);
            let greeting: Vec<Bytes> = recent.filter_map(|message| self.datagram(&message)).collect();
            self.out.extend(greeting.into_iter().map(|bytes| Effect::SendVote { to: *to, address: route.0, bytes }));
        }
        self.alpenglow.mail.recipients = recipients;
        self.alpenglow.mail.senders.retain(|node, _| is_ranked(node));
    }
}
