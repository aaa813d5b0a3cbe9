//! Votes and certificates between this node and its peers (protocol/alpenglow.md#transport).

use super::step::AlpenglowStep;
use crate::{
    consensus::{
        chain_view::ChainView,
        ports::{self, Out, Step},
    },
    job::{Job, vote_check::VoteCheck},
    ports::{Effect, Event},
};
use bytes::Bytes;
use std::{cmp::Reverse, collections::BTreeMap, net::SocketAddr, sync::Arc, time::Duration};
use sundog_types::{
    Now, Pubkey, Slot,
    alpenglow::{FAST_FINALIZE_PERCENT, Message, Ranks, Vote},
};
use sundog_votor::{Input, Refusal, Votor};

/// The most messages of one peer that wait for verification. Further ones are dropped, and repeats bring them again.
const WAITING_EACH_MAX: usize = 64;
/// A peer that sends an invalid signature is ignored for this long, as in Agave.
const BAN: Duration = Duration::from_secs(10);
/// The most unstaked peers that get every message. The others learn of finality from block footers.
const FOLLOWERS_MAX: usize = 64;
/// The most messages for a peer that has just appeared, which is within the burst that Agave allows.
const GREETING_MAX: usize = 24;
/// Validators of the next epoch get messages from this many slots before it.
const AHEAD_SLOTS: u64 = 64;
/// When the fast path is verified first, other messages wait this long. Most are stale by then.
const DEFERRAL: Duration = Duration::from_millis(5);

/// A message with its sender, and the validators of its slot.
type Waiting = (Pubkey, Message, Arc<Ranks>);

sundog_types::reasons! {
    /// Why a vote or a certificate was not counted. Some mirror a [`Refusal`].
    pub enum DropReason {
        Malformed = "malformed",
        Unstaked = "unstaked",
        Banned = "banned",
        Stale = "stale",
        Early = "early",
        Duplicate = "duplicate",
        Conflict = "conflict",
        QueueFull = "queue_full",
        BadSignature = "bad_signature",
    }
}

impl DropReason {
    pub(super) fn count(self, out: &mut Out) {
        *out.counters().ballots_dropped.entry(self.name()).or_default() += 1;
    }
}

#[derive(Default)]
struct Sender {
    waiting: Vec<Message>,
    banned_until: Option<Now>,
    heard_at: Now,
}

#[derive(Default)]
pub(super) struct Transport {
    /// Only validators with a rank, so an epoch has at most 2,000.
    senders: BTreeMap<Pubkey, Sender>,
    has_waiting: bool,
    /// One batch is verified at a time, so that a busy pool makes the next one larger.
    is_verifying: bool,
    /// When the deferred messages are verified.
    deferred_until: Option<Now>,
    /// Each with its address and its start time.
    recipients: BTreeMap<Pubkey, (SocketAddr, u64)>,
}

impl Transport {
    pub(super) fn heard_at(&self, node: &Pubkey) -> Option<Now> {
        self.senders.get(node).map(|sender| sender.heard_at)
    }

    /// Decodes a datagram, if its sender is a validator in good standing.
    pub(super) fn decode(
        &mut self,
        from: Pubkey,
        bytes: &[u8],
        votor: &Votor,
        chain: &ChainView<'_>,
    ) -> Result<Message, DropReason> {
        let message = Message::decode(bytes, chain.config.shred_version).or(Err(DropReason::Malformed))?;
        let is_ranked = nearest_ranks(votor, message.slot(), chain).is_some_and(|ranks| ranks.of_node(&from).is_some());
        if !is_ranked || from == chain.config.identity {
            return Err(DropReason::Unstaked);
        }
        let sender = self.senders.entry(from).or_default();
        if sender.banned_until.is_some_and(|until| !chain.now.reached(until)) {
            return Err(DropReason::Banned);
        }
        sender.heard_at = chain.now;
        Ok(message)
    }

    pub(super) fn enqueue(
        &mut self,
        from: Pubkey,
        message: Message,
        votor: &Votor,
        chain: &ChainView<'_>,
    ) -> Result<(), DropReason> {
        ranks_if_wanted(&from, &message, votor, chain)?;
        let waiting = &mut self.senders.entry(from).or_default().waiting;
        if waiting.contains(&message) {
            return Err(DropReason::Duplicate);
        }
        if waiting.len() >= WAITING_EACH_MAX {
            return Err(DropReason::QueueFull);
        }
        waiting.push(message);
        self.has_waiting = true;
        Ok(())
    }

    /// Verifies the waiting messages that still matter.
    pub(super) fn verify_waiting(&mut self, votor: &Votor, chain: &ChainView<'_>, out: &mut Out) {
        let is_due = self.deferred_until.is_some_and(|until| chain.now.reached(until));
        if self.is_verifying || !(std::mem::take(&mut self.has_waiting) || is_due) {
            return;
        }
        let mut messages = Vec::new();
        for (from, sender) in &mut self.senders {
            for message in sender.waiting.drain(..) {
                match ranks_if_wanted(from, &message, votor, chain) {
                    Ok(ranks) => messages.push((*from, message, Arc::clone(ranks))),
                    Err(reason) => reason.count(out),
                }
            }
        }
        if chain.config.policies.votes.verifies_fast_path_first {
            self.defer(&mut messages, votor, chain.now);
        }
        if !messages.is_empty() {
            self.is_verifying = true;
            out.run(Job::CheckBallots(VoteCheck {
                messages,
                shred_version: chain.config.shred_version,
            }));
        }
    }

    /// Keeps only the votes that decide a slot soonest, and puts the other messages back until they are due. A pairing
    /// takes a core for a millisecond, and the nodes of a localnet share a few cores with the test that waits.
    fn defer(&mut self, messages: &mut Vec<Waiting>, votor: &Votor, now: Now) {
        let urgent = take_urgent(messages, votor);
        if urgent.is_empty() && self.deferred_until.take_if(|until| now.reached(*until)).is_some() {
            return;
        }
        let rest = std::mem::replace(messages, urgent);
        self.deferred_until = (!rest.is_empty()).then(|| self.deferred_until.unwrap_or(now.after(DEFERRAL)));
        for (from, message, _) in rest {
            self.senders.entry(from).or_default().waiting.push(message);
        }
    }

    /// Our own vote has been counted, so deferred ones may now complete a certificate.
    pub(super) const fn voted(&mut self) {
        self.has_waiting |= self.deferred_until.is_some();
    }

    pub(super) fn poll_timeout(&self) -> Option<Now> {
        self.deferred_until.filter(|_| !self.is_verifying)
    }

    /// Passes valid messages to Votor, and bans the senders of the others.
    pub(super) fn verified(&mut self, now: Now, messages: Vec<(Pubkey, Message, bool)>, votor: &Votor, out: &mut Out) {
        self.is_verifying = false;
        out.is_view_stale = true;
        for (from, message, is_valid) in messages {
            if !is_valid {
                let sender = self.senders.entry(from).or_default();
                sender.banned_until = Some(now.after(BAN));
                sender.waiting.clear();
                DropReason::BadSignature.count(out);
                continue;
            }
            let input = match message {
                Message::Vote(vote, signature) => {
                    let Some(rank) = votor.epoch(vote.slot()).and_then(|epoch| epoch.ranks.of_node(&from)) else {
                        DropReason::Stale.count(out);
                        continue;
                    };
                    out.event(Event::Ballot {
                        voter: from,
                        vote,
                        mine: false,
                    });
                    Input::Vote { rank, vote, signature }
                }
                Message::Certificate(certificate) => Input::Certificate {
                    certificate,
                    relay: true,
                },
            };
            out.push(ports::Effect::Then(Step::Alpenglow(AlpenglowStep::Input(Box::new(
                input,
            )))));
        }
    }

    pub(super) fn broadcast(&self, message: &Message, votor: &Votor, chain: &ChainView<'_>, out: &mut Out) {
        let Some(bytes) = datagram(message, votor, chain) else {
            return;
        };
        for (&to, &(address, _)) in &self.recipients {
            out.external(Effect::SendVote {
                to,
                address,
                bytes: bytes.clone(),
            });
        }
    }

    /// Chooses who gets our messages, and brings peers that are new or have restarted up to date.
    pub(super) fn set_peers(
        &mut self,
        ports: &BTreeMap<Pubkey, SocketAddr>,
        votor: &Votor,
        chain: &ChainView<'_>,
        out: &mut Out,
    ) {
        let epochs = [0, AHEAD_SLOTS].map(|ahead| nearest_ranks(votor, votor.current().saturating_add(ahead), chain));
        let is_ranked = |node: &Pubkey| epochs.iter().flatten().any(|ranks| ranks.of_node(node).is_some());
        let others = chain
            .cluster
            .peers
            .iter()
            .filter(|peer| peer.identity != chain.config.identity);
        let routes = others.filter_map(|peer| Some((peer.identity, (*ports.get(&peer.identity)?, peer.outset_us))));
        let (mut recipients, followers): (BTreeMap<_, _>, BTreeMap<_, _>) =
            routes.partition(|(node, _)| is_ranked(node));
        recipients.extend(followers.into_iter().take(FOLLOWERS_MAX));
        for (&to, &(address, _)) in recipients
            .iter()
            .filter(|(to, route)| self.recipients.get(to) != Some(route))
        {
            for bytes in votor
                .recent()
                .take(GREETING_MAX)
                .filter_map(|message| datagram(&message, votor, chain))
            {
                out.external(Effect::SendVote { to, address, bytes });
            }
        }
        self.recipients = recipients;
        self.senders.retain(|node, _| is_ranked(node));
    }
}

/// Takes out the fewest notarize votes that finalize a block on the fast path, and all skip and fallback votes.
fn take_urgent(messages: &mut Vec<Waiting>, votor: &Votor) -> Vec<Waiting> {
    let stake_of = |(from, _, ranks): &Waiting| ranks.stake_of(ranks.of_node(from).into_iter());
    let open_vote = |(_, message, _): &Waiting| match message {
        Message::Vote(vote, _) if vote.slot() > votor.finalized().slot => Some(*vote),
        _ => None,
    };
    // For each vote: the stake that is counted or taken, and that together with all that waits.
    let mut stakes = BTreeMap::<Vote, (u64, u64)>::new();
    for waiting in messages.iter() {
        let Some(vote) = open_vote(waiting) else { continue };
        let counted = votor.stake_for(vote);
        stakes.entry(vote).or_insert((counted, counted)).1 += stake_of(waiting);
    }
    messages.sort_by_cached_key(|waiting| Reverse(stake_of(waiting)));
    let is_urgent = |waiting: &mut Waiting| match open_vote(waiting) {
        None | Some(Vote::Finalize(_)) => false,
        Some(vote @ Vote::Notarize(_)) => {
            let (taken, possible) = stakes.get_mut(&vote).expect("it was just added");
            let is_enough = |stake| waiting.2.reaches(stake, FAST_FINALIZE_PERCENT);
            let is_needed = is_enough(*possible) && !is_enough(*taken);
            *taken += stake_of(waiting);
            is_needed
        }
        Some(_) => true,
    };
    let mut urgent: Vec<Waiting> = messages.extract_if(.., is_urgent).collect();
    // With the largest stake last, the count is likely to leap over the slow path, which would cost a finalize vote.
    urgent.reverse();
    urgent
}

/// The validators of a slot, or those of the root if that slot's are unknown.
pub(super) fn nearest_ranks<'a>(votor: &'a Votor, slot: Slot, chain: &ChainView<'_>) -> Option<&'a Arc<Ranks>> {
    votor
        .epoch(slot)
        .or_else(|| votor.epoch(chain.forks.root()))
        .map(|epoch| &epoch.ranks)
}

/// The validators of a message's slot, if the message is worth verifying.
fn ranks_if_wanted<'a>(
    from: &Pubkey,
    message: &Message,
    votor: &'a Votor,
    chain: &ChainView<'_>,
) -> Result<&'a Arc<Ranks>, DropReason> {
    let Some(epoch) = votor.epoch(message.slot()) else {
        return Err(if message.slot() <= chain.forks.root() {
            DropReason::Stale
        } else {
            DropReason::Early
        });
    };
    let wanted = match message {
        Message::Vote(vote, _) => votor.wants_vote(epoch.ranks.of_node(from).ok_or(DropReason::Unstaked)?, *vote),
        Message::Certificate(certificate) => votor.wants_certificate(certificate.claim),
    };
    match wanted {
        Ok(()) => Ok(&epoch.ranks),
        Err(Refusal::Stale) => Err(DropReason::Stale),
        Err(Refusal::Early) => Err(DropReason::Early),
        Err(Refusal::Duplicate) => Err(DropReason::Duplicate),
        Err(Refusal::Conflict) => Err(DropReason::Conflict),
    }
}

/// The datagram of a message, if peers would accept it from this node.
fn datagram(message: &Message, votor: &Votor, chain: &ChainView<'_>) -> Option<Bytes> {
    nearest_ranks(votor, message.slot(), chain)?.of_node(&chain.config.identity)?;
    Some(message.encode(chain.config.shred_version).into())
}
