//! Votes and certificates between this node and its peers (protocol/alpenglow.md#transport).
//!
//! A validator's *rank* is its index among the stakes of an epoch. Peers without one are *followers*: they do not vote.

use crate::{
    consensus::{chain_view::ChainView, ports::Out},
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

/// The most messages of one peer that wait for verification. Further ones are dropped, and arrive again
/// when the peer repeats them.
const WAITING_PER_PEER_MAX: usize = 64;
/// How many senders without a rank are tracked beyond the number of validators. Further ones are refused until
/// the list of peers changes.
const UNRANKED_MAX: usize = 4;
/// A peer that sends an invalid signature is ignored for this long, as in Agave.
const BAN_DURATION: Duration = Duration::from_secs(10);
/// The most unstaked peers that get every message. The others learn of finality from block footers.
const FOLLOWERS_MAX: usize = 64;
/// The most messages for a peer that has just appeared, which is within the burst that Agave allows.
const CATCH_UP_MESSAGES_MAX: usize = 24;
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

#[derive(PartialEq, Eq)]
struct Recipient {
    address: SocketAddr,
    /// When the peer's process started, so that a restart shows as a change.
    outset_us: u64,
}

#[derive(Default)]
pub(super) struct Transport {
    /// The validators with a rank, of which an epoch has at most 2,000, and a few that may be their successors.
    senders: BTreeMap<Pubkey, Sender>,
    /// Whether the waiting messages need another look: one has arrived, or our own vote has been counted.
    has_waiting: bool,
    /// One batch is verified at a time, so that a busy pool makes the next one larger.
    is_verifying: bool,
    /// When the deferred messages are verified.
    deferred_until: Option<Now>,
    recipients: BTreeMap<Pubkey, Recipient>,
}

impl Transport {
    pub(super) fn heard_at(&self, node: &Pubkey) -> Option<Now> {
        self.senders.get(node).map(|sender| sender.heard_at)
    }

    /// Decodes a datagram, if its sender is admitted and not banned.
    pub(super) fn decode(
        &mut self,
        from: Pubkey,
        bytes: &[u8],
        votor: &Votor,
        chain: &ChainView<'_>,
    ) -> Result<Message, DropReason> {
        let message = Message::decode(bytes, chain.config.shred_version).or(Err(DropReason::Malformed))?;
        let ranks = ranks_of_slot_or_root(votor, message.slot(), chain).ok_or(DropReason::Unstaked)?;
        let is_admitted = ranks.of_node(&from).is_some() || self.may_be_successor(&from, &message, ranks, chain);
        if !is_admitted || from == chain.config.identity {
            return Err(DropReason::Unstaked);
        }

        let sender = self.senders.entry(from).or_default();
        if sender.banned_until.is_some_and(|until| !chain.now.reached(until)) {
            return Err(DropReason::Banned);
        }
        sender.heard_at = chain.now;
        Ok(message)
    }

    /// Whether to verify a certificate from a peer without a rank. Only the *temporary node* of a key rotation does so:
    /// it runs a validator's old identity, without a vote account.
    ///
    /// That node learns the new identity from a block. If there is no other validator, only the new identity can tell it
    /// of that block. A certificate proves itself, whoever sends it.
    fn may_be_successor(&self, from: &Pubkey, message: &Message, ranks: &Ranks, chain: &ChainView<'_>) -> bool {
        let has_room = self.senders.contains_key(from) || self.senders.len() < ranks.members().len() + UNRANKED_MAX;
        is_temporary_node(ranks, chain) && has_room && matches!(message, Message::Certificate(_))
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
        if waiting.len() >= WAITING_PER_PEER_MAX {
            return Err(DropReason::QueueFull);
        }
        waiting.push(message);
        self.has_waiting = true;
        Ok(())
    }

    /// Verifies the waiting messages that still matter.
    pub(super) fn verify_waiting(&mut self, votor: &Votor, chain: &ChainView<'_>, out: &mut Out) {
        if self.is_verifying {
            return;
        }
        let is_deferral_over = self.deferred_until.is_some_and(|until| chain.now.reached(until));
        if !self.has_waiting && !is_deferral_over {
            return;
        }
        self.has_waiting = false;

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
        let is_deferral_over = self.deferred_until.is_some_and(|until| now.reached(until));
        if urgent.is_empty() && is_deferral_over {
            self.deferred_until = None;
            return;
        }

        let rest = std::mem::replace(messages, urgent);
        if rest.is_empty() {
            self.deferred_until = None;
        } else if self.deferred_until.is_none() {
            self.deferred_until = Some(now.after(DEFERRAL));
        }
        for (from, message, _) in rest {
            self.senders.entry(from).or_default().waiting.push(message);
        }
    }

    /// Our own vote has been counted, so deferred ones may now complete a certificate.
    pub(super) const fn voted(&mut self) {
        self.has_waiting |= self.deferred_until.is_some();
    }

    pub(super) fn poll_timeout(&self) -> Option<Now> {
        // Nothing more is verified until the running batch returns, and that wakes the node.
        if self.is_verifying { None } else { self.deferred_until }
    }

    /// Returns the valid messages as inputs for Votor, and bans the senders of the others.
    pub(super) fn verified(
        &mut self,
        now: Now,
        messages: Vec<(Pubkey, Message, bool)>,
        votor: &Votor,
        out: &mut Out,
    ) -> Vec<Input> {
        self.is_verifying = false;
        out.is_view_stale = true;

        let mut inputs = Vec::new();
        for (from, message, is_valid) in messages {
            if !is_valid {
                let sender = self.senders.entry(from).or_default();
                sender.banned_until = Some(now.after(BAN_DURATION));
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
            inputs.push(input);
        }
        inputs
    }

    pub(super) fn broadcast(&self, message: &Message, votor: &Votor, chain: &ChainView<'_>, out: &mut Out) {
        let Some(bytes) = datagram(message, votor, chain) else {
            return;
        };
        for (&to, &Recipient { address, .. }) in &self.recipients {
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
        let epochs =
            [0, AHEAD_SLOTS].map(|ahead| ranks_of_slot_or_root(votor, votor.current().saturating_add(ahead), chain));
        let is_ranked = |node: &Pubkey| epochs.iter().flatten().any(|ranks| ranks.of_node(node).is_some());

        let mut recipients = BTreeMap::new();
        let mut followers = BTreeMap::new();
        for peer in chain.cluster.peers.iter() {
            if peer.identity == chain.config.identity {
                continue;
            }
            let Some(&address) = ports.get(&peer.identity) else {
                continue;
            };
            let recipient = Recipient {
                address,
                outset_us: peer.outset_us,
            };
            if is_ranked(&peer.identity) {
                recipients.insert(peer.identity, recipient);
            } else {
                followers.insert(peer.identity, recipient);
            }
        }
        recipients.extend(followers.into_iter().take(FOLLOWERS_MAX));

        for (&to, recipient) in &recipients {
            if self.recipients.get(&to) == Some(recipient) {
                continue;
            }
            let address = recipient.address;
            for message in votor.recent().take(CATCH_UP_MESSAGES_MAX) {
                if let Some(bytes) = datagram(&message, votor, chain) {
                    out.external(Effect::SendVote { to, address, bytes });
                }
            }
        }

        self.recipients = recipients;
        self.senders.retain(|node, _| is_ranked(node));
    }
}

/// Whether this node has a validator's identity, but no vote account.
pub(super) fn is_temporary_node(ranks: &Ranks, chain: &ChainView<'_>) -> bool {
    chain.config.voter.is_none() && ranks.of_node(&chain.config.identity).is_some()
}

/// The stake behind one vote.
struct VoteStake {
    /// The stake that Votor has counted, plus that of the waiting messages visited so far.
    taken: u64,
    /// The stake that Votor has counted, plus that of all waiting messages.
    possible: u64,
}

/// Takes out the fewest notarize votes that finalize a block on the fast path, and all skip and fallback votes.
fn take_urgent(messages: &mut Vec<Waiting>, votor: &Votor) -> Vec<Waiting> {
    let stake_of = |(from, _, ranks): &Waiting| ranks.stake_of(ranks.of_node(from).into_iter());
    let open_vote = |(_, message, _): &Waiting| match message {
        Message::Vote(vote, _) if vote.slot() > votor.finalized().slot => Some(*vote),
        _ => None,
    };

    let mut stakes = BTreeMap::new();
    for waiting in messages.iter() {
        let Some(vote) = open_vote(waiting) else { continue };
        let counted = votor.stake_for(vote);
        let stake = stakes.entry(vote).or_insert(VoteStake {
            taken: counted,
            possible: counted,
        });
        stake.possible += stake_of(waiting);
    }

    // Taking the largest stakes first reaches the threshold with the fewest signatures.
    messages.sort_by_cached_key(|waiting| Reverse(stake_of(waiting)));
    let is_urgent = |waiting: &mut Waiting| match open_vote(waiting) {
        None | Some(Vote::Finalize(_)) => false,
        Some(vote @ Vote::Notarize(_)) => {
            let (_, _, ranks) = &*waiting;
            let is_enough = |stake| ranks.reaches(stake, FAST_FINALIZE_PERCENT);
            let stake = stakes.get_mut(&vote).expect("it was just added");
            let is_needed = is_enough(stake.possible) && !is_enough(stake.taken);
            stake.taken += stake_of(waiting);
            is_needed
        }
        Some(_) => true,
    };
    let mut urgent: Vec<Waiting> = messages.extract_if(.., is_urgent).collect();

    // With the largest stake last, the count is likely to jump past the slow path's threshold, which would
    // cost a finalize vote.
    urgent.reverse();
    urgent
}

/// The validators of a slot, or those of the root if that slot's are unknown.
pub(super) fn ranks_of_slot_or_root<'a>(votor: &'a Votor, slot: Slot, chain: &ChainView<'_>) -> Option<&'a Arc<Ranks>> {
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
        if message.slot() <= chain.forks.root() {
            return Err(DropReason::Stale);
        }
        return Err(DropReason::Early);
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
    // Peers drop messages from a node without a rank.
    ranks_of_slot_or_root(votor, message.slot(), chain)?.of_node(&chain.config.identity)?;
    Some(message.encode(chain.config.shred_version).into())
}
