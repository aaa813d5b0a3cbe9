//! The only place where bytes from the gossip socket become trusted: decode, check bounds, verify signatures.
//!
//! A pure function, so that it can run on a pool of threads: what the verifier remembers never changes a result.

use crate::{
    drops::DropReason,
    wire::{
        Protocol,
        retired::LEGACY_CONTACT_INFO,
        slots::{Bitmap, CompressedSlots, SLOTS_PER_PART},
        value::CrdsData,
    },
};
use sundog_types::{
    kernel::ed25519::Check,
    sign::{Verifier, Verify},
};

#[doc(hidden)]
pub use crate::compat::check::{SanitiseError, sanitise_data};

/// Wallclocks and slots from the wire must be below this.
pub const BOUND: u64 = 1_000_000_000_000_000;

/// Places for votes that are accepted from one origin; a publisher uses fewer.
pub const VOTE_PLACES: u8 = 32;

/// Places for epoch slots that are accepted from one origin.
pub const EPOCH_SLOTS_PLACES: u8 = 255;

/// Places for chunks of duplicate proofs that are accepted from one origin.
pub const DUPLICATE_PLACES: u16 = 512;

/// A message with valid bounds and signatures. Only [`check`] and its variants make it.
#[derive(Clone, Debug)]
pub struct Checked {
    pub(crate) message: Protocol,
}

impl Checked {
    /// The message.
    #[must_use]
    pub const fn message(&self) -> &Protocol {
        &self.message
    }
}

/// Decodes a datagram, checks bounds, drops values of retired kinds, and verifies all remaining signatures.
///
/// # Errors
/// [`DropReason::Undecodable`], [`DropReason::OutOfBounds`], [`DropReason::NothingLeft`] or
/// [`DropReason::BadSignature`].
pub fn check(bytes: &[u8]) -> Result<Checked, DropReason> {
    check_with(bytes, &Verifier::without_memory())
}

/// Like [`check`], with a verifier of the caller, which may remember earlier results.
///
/// # Errors
/// The same as [`check`].
pub fn check_with(bytes: &[u8], verifier: &impl Verify) -> Result<Checked, DropReason> {
    check_all(&[bytes], verifier).pop().expect("an answer for the datagram")
}

/// Like [`check_with`], for many datagrams: the signatures of their values are verified as a batch, each with its own
/// result.
#[must_use]
pub fn check_all<B: AsRef<[u8]>>(datagrams: &[B], verifier: &impl Verify) -> Vec<Result<Checked, DropReason>> {
    let read: Vec<_> = datagrams.iter().map(|bytes| read(bytes.as_ref())).collect();
    let values = || read.iter().flatten().flat_map(Protocol::values);
    let signed: Vec<_> = values().map(|value| (value.origin(), value.signature())).collect();
    let checks: Vec<_> = values()
        .zip(&signed)
        .map(|(value, (signer, signature))| Check { signer, message: value.signed_bytes(), signature })
        .collect();
    let mut answers = verifier.holds_all(&checks).into_iter();
    let judge = |message: Result<Protocol, DropReason>| {
        let message = message?;
        // Consume all of this message's results, even after a failed one.
        let own = answers.by_ref().take(message.values().len());
        let signed = own.fold(true, |all, holds| all & holds) && message_signed(&message, verifier);
        if signed { Ok(Checked { message }) } else { Err(DropReason::BadSignature) }
    };
    read.into_iter().map(judge).collect()
}

/// Does everything but verify signatures.
fn read(bytes: &[u8]) -> Result<Protocol, DropReason> {
    let mut message = Protocol::decode(bytes).map_err(|_| DropReason::Undecodable)?;
    if !is_sane_message(&message) || !message.values().iter().all(|value| is_sane(value)) {
        return Err(DropReason::OutOfBounds);
    }
    if let Protocol::PullResponse(_, values) | Protocol::PushMessage(_, values) = &mut message {
        values.retain(|value| !matches!(value.data(), CrdsData::Retired(_)));
        if values.is_empty() {
            return Err(DropReason::NothingLeft);
        }
    }
    Ok(message)
}

/// Whether the signatures of the message itself are valid; those of its values are not checked.
fn message_signed(message: &Protocol, verifier: &impl Verify) -> bool {
    match message {
        Protocol::PullRequest(..) | Protocol::PullResponse(..) | Protocol::PushMessage(..) => true,
        Protocol::PruneMessage(_, prune) => prune.verify(verifier),
        Protocol::PingMessage(ping) => verifier.holds_once(&ping.from, &ping.token, &ping.signature),
        Protocol::PongMessage(pong) => verifier.holds_once(&pong.from, pong.hash.as_ref(), &pong.signature),
    }
}

/// Whether the numbers of a message are within bounds and its parts consistent. Its values are not looked into.
fn is_sane_message(message: &Protocol) -> bool {
    match message {
        Protocol::PullRequest(filter, caller) => {
            let contact = match caller.data() {
                CrdsData::ContactInfo(_) => true,
                CrdsData::Retired(value) => value.tag == LEGACY_CONTACT_INFO,
                _ => false,
            };
            contact && !filter.bloom.bits().is_empty()
        }
        Protocol::PruneMessage(from, prune) => *from == prune.pubkey && prune.wallclock < BOUND,
        _ => true,
    }
}

/// Whether the numbers of a value's content are within bounds and its parts consistent (protocol/gossip.md#kinds).
#[must_use]
pub fn is_sane(data: &CrdsData) -> bool {
    let sane = match data {
        CrdsData::Vote(place, _) => *place < VOTE_PLACES, // its transaction was checked when it was decoded
        CrdsData::LowestSlot(place, value) => {
            let retired = value.root == 0 && value.slots.is_empty() && value.stash.is_empty();
            *place == 0 && value.lowest < BOUND && retired
        }
        CrdsData::EpochSlots(place, value) => *place < EPOCH_SLOTS_PLACES && value.parts.iter().all(is_sane_part),
        CrdsData::DuplicateShred(place, value) => *place < DUPLICATE_PLACES && value.chunk_index < value.num_chunks,
        CrdsData::SnapshotHashes(value) => {
            let (full, _) = value.full;
            full < BOUND && value.incremental.iter().all(|(slot, _)| (full + 1..BOUND).contains(slot))
        }
        CrdsData::Retired(value) => value.highest_slot < BOUND,
        CrdsData::ContactInfo(_) | CrdsData::RestartLastVotedForkSlots(_) | CrdsData::RestartHeaviestFork(_) => true,
    };
    sane && data.wallclock() < BOUND
}

fn is_sane_part(part: &CompressedSlots) -> bool {
    let whole = match &part.bitmap {
        Bitmap::Deflated(_) => true,
        Bitmap::Plain(bits) => bits.len() == bits.bytes().len() as u64 * 8,
    };
    whole && part.first_slot < BOUND && part.count < SLOTS_PER_PART
}
