//! Votes and certificates, and the datagrams that carry them.

use super::{BlockRef, CERTIFICATE_PERCENT, DecodeError, FAST_FINALIZE_PERCENT, Signature, Signers};
use crate::{Hash, Slot, read::Reader};

const VERSION: u8 = 1;

/// What a validator says about a slot.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, serde::Serialize, serde::Deserialize)]
pub enum Vote {
    /// It replayed this block in time.
    Notarize(BlockRef),
    /// The block that it notarized has a certificate, and it will cast no other vote in the slot.
    Finalize(Slot),
    /// It got no acceptable block in time.
    Skip(Slot),
    /// It voted otherwise, but no other block of the slot can be fast-finalized.
    NotarizeFallback(BlockRef),
    /// It notarized a block, but no block of the slot can be fast-finalized.
    SkipFallback(Slot),
}

/// What a certificate proves.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, serde::Serialize, serde::Deserialize)]
pub enum Claim {
    /// The slot's notarized block is final.
    Finalize(Slot),
    /// The block is final after one round of votes.
    FastFinalize(BlockRef),
    /// The block is the only notarized one of its slot.
    Notarize(BlockRef),
    /// The block may be built on.
    NotarizeFallback(BlockRef),
    /// The slot may be left out.
    Skip(Slot),
}

/// The aggregated votes of enough stake.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Certificate {
    pub claim: Claim,
    pub signature: Signature,
    pub signers: Signers,
}

/// A datagram between validators. A vote names no sender, because the connection does.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Message {
    Vote(Vote, Signature),
    Certificate(Certificate),
}

/// A tag, and what the message is about.
type Head = (u8, Slot, Option<Hash>);

fn write_head((tag, slot, id): Head, bytes: &mut Vec<u8>) {
    bytes.push(tag);
    bytes.extend(slot.get().to_le_bytes());
    bytes.extend(id.iter().flat_map(Hash::to_bytes));
}

impl Vote {
    const fn head(&self) -> Head {
        match *self {
            Self::Notarize(block) => (1, block.slot, Some(block.id)),
            Self::Finalize(slot) => (2, slot, None),
            Self::Skip(slot) => (3, slot, None),
            Self::NotarizeFallback(block) => (4, block.slot, Some(block.id)),
            Self::SkipFallback(slot) => (5, slot, None),
        }
    }

    /// The slot that it is about.
    #[must_use]
    pub const fn slot(&self) -> Slot {
        self.head().1
    }

    /// Its kind, for logs and metrics.
    #[must_use]
    pub const fn name(&self) -> &'static str {
        ["notarize", "finalize", "skip", "notarize_fallback", "skip_fallback"][self.head().0 as usize - 1]
    }

    /// The bytes that its signature covers.
    #[must_use]
    pub fn payload(&self, shred_version: u16) -> Vec<u8> {
        let mut bytes = Vec::with_capacity(43);
        write_head(self.head(), &mut bytes);
        bytes.extend(shred_version.to_le_bytes());
        bytes
    }
}

impl Claim {
    const fn head(&self) -> Head {
        match *self {
            Self::Finalize(slot) => (7, slot, None),
            Self::FastFinalize(block) => (8, block.slot, Some(block.id)),
            Self::Notarize(block) => (9, block.slot, Some(block.id)),
            Self::NotarizeFallback(block) => (10, block.slot, Some(block.id)),
            Self::Skip(slot) => (11, slot, None),
        }
    }

    /// The slot that it is about.
    #[must_use]
    pub const fn slot(&self) -> Slot {
        self.head().1
    }

    /// The block that it names.
    #[must_use]
    pub fn block(&self) -> Option<BlockRef> {
        self.head().2.map(|id| BlockRef { slot: self.slot(), id })
    }

    /// Its kind, for logs and metrics.
    #[must_use]
    pub const fn name(&self) -> &'static str {
        ["finalize", "fast_finalize", "notarize", "notarize_fallback", "skip"][self.head().0 as usize - 7]
    }

    /// The votes that count for it: the plain one, and perhaps a fallback.
    #[must_use]
    pub const fn votes(&self) -> (Vote, Option<Vote>) {
        match *self {
            Self::Finalize(slot) => (Vote::Finalize(slot), None),
            Self::FastFinalize(block) | Self::Notarize(block) => (Vote::Notarize(block), None),
            Self::NotarizeFallback(block) => (Vote::Notarize(block), Some(Vote::NotarizeFallback(block))),
            Self::Skip(slot) => (Vote::Skip(slot), Some(Vote::SkipFallback(slot))),
        }
    }

    /// The share of the stake that it needs, in percent.
    #[must_use]
    pub const fn percent(&self) -> u8 {
        if matches!(self, Self::FastFinalize(_)) {
            FAST_FINALIZE_PERCENT
        } else {
            CERTIFICATE_PERCENT
        }
    }
}

impl Message {
    /// The slot that it is about.
    #[must_use]
    pub const fn slot(&self) -> Slot {
        match self {
            Self::Vote(vote, _) => vote.slot(),
            Self::Certificate(certificate) => certificate.claim.slot(),
        }
    }

    /// The datagram.
    #[must_use]
    pub fn encode(&self, shred_version: u16) -> Vec<u8> {
        let mut bytes = Vec::with_capacity(256);
        bytes.push(VERSION);
        match self {
            Self::Vote(vote, signature) => {
                write_head(vote.head(), &mut bytes);
                bytes.extend(signature.0);
            }
            Self::Certificate(Certificate {
                claim,
                signature,
                signers,
            }) => {
                write_head(claim.head(), &mut bytes);
                bytes.extend(signature.0);
                let bitmap = signers.encode();
                bytes.extend((bitmap.len() as u64).to_le_bytes());
                bytes.extend(bitmap);
            }
        }
        bytes.extend(shred_version.to_le_bytes());
        bytes
    }

    /// Reads a datagram. Its signature is not checked.
    ///
    /// # Errors
    /// If it is malformed, from another cluster, or part of a migration.
    pub fn decode(bytes: &[u8], shred_version: u16) -> Result<Self, DecodeError> {
        let reader = &mut Reader::new(bytes);
        if reader.u8()? != VERSION {
            return Err(DecodeError::Unknown("message version"));
        }
        let slot = |reader: &mut Reader<'_>| reader.u64().map(Slot::new);
        let message = match reader.u8()? {
            1 => read_vote(Vote::Notarize(BlockRef::read(reader)?), reader),
            2 => read_vote(Vote::Finalize(slot(reader)?), reader),
            3 => read_vote(Vote::Skip(slot(reader)?), reader),
            4 => read_vote(Vote::NotarizeFallback(BlockRef::read(reader)?), reader),
            5 => read_vote(Vote::SkipFallback(slot(reader)?), reader),
            7 => read_certificate(Claim::Finalize(slot(reader)?), reader),
            8 => read_certificate(Claim::FastFinalize(BlockRef::read(reader)?), reader),
            9 => read_certificate(Claim::Notarize(BlockRef::read(reader)?), reader),
            10 => read_certificate(Claim::NotarizeFallback(BlockRef::read(reader)?), reader),
            11 => read_certificate(Claim::Skip(slot(reader)?), reader),
            6 | 12 => Err(DecodeError::Unsupported("migration from Tower BFT")),
            _ => Err(DecodeError::Unknown("message tag")),
        }?;
        if reader.u16()? != shred_version {
            return Err(DecodeError::ShredVersion);
        }
        reader.clone().finish()?;
        Ok(message)
    }
}

fn read_vote(vote: Vote, reader: &mut Reader<'_>) -> Result<Message, DecodeError> {
    Ok(Message::Vote(vote, Signature(reader.array()?)))
}

fn read_certificate(claim: Claim, reader: &mut Reader<'_>) -> Result<Message, DecodeError> {
    let signature = Signature(reader.array()?);
    let length = usize::try_from(reader.u64()?).unwrap_or(usize::MAX);
    let signers = Signers::decode(reader.bytes(length)?)?;
    Ok(Message::Certificate(Certificate {
        claim,
        signature,
        signers,
    }))
}
