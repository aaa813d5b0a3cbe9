//! The header and the footer of a block, each of which takes the place of a batch of entries
//! (protocol/alpenglow.md#blocks).

use super::{BlockRef, Certificate, Claim, DecodeError, Scheme, Signers};
use crate::{Hash, Slot, bls::Compressed, read::Reader};

/// A marker begins like a batch without entries.
const NO_ENTRIES: [u8; 8] = [0; 8];
const FOOTER: u8 = 0;
const HEADER: u8 = 1;

/// A part of a block that holds no entries.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Marker {
    /// The first part, which names the parent.
    Header(BlockRef),
    /// The part before the last tick.
    Footer(Box<Footer>),
}

/// What a leader says at the end of its block.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Footer {
    pub bank_hash: Hash,
    /// The leader's time, in nanoseconds since the Unix epoch.
    pub time_ns: u64,
    /// At most 255 bytes.
    pub user_agent: Vec<u8>,
    /// The latest finalization that the leader knows of.
    pub finality: Option<Finality>,
    /// Who voted to skip the slot that this block pays for.
    pub skip_reward: Option<(Slot, Aggregate)>,
    /// Who voted to notarize a block in that slot.
    pub notarize_reward: Option<(BlockRef, Aggregate)>,
}

/// Proof that a block is final.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Finality {
    pub block: BlockRef,
    /// The finalize votes, or on the fast path the notarize votes.
    pub finalize: Aggregate,
    /// The notarize votes, on the slow path.
    pub notarize: Option<Aggregate>,
}

/// The signatures of several validators on one vote.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Aggregate {
    pub signature: Compressed,
    pub signers: Signers,
}

impl Aggregate {
    /// The votes in a verified certificate.
    #[must_use]
    pub fn of(certificate: &Certificate, scheme: Scheme) -> Self {
        Self {
            signature: scheme.compress(&certificate.signature),
            signers: certificate.signers.clone(),
        }
    }

    /// The bitmap's length has two bytes in a finality proof, and is a compact-u16 in a reward proof.
    fn write(&self, is_compact: bool, bytes: &mut Vec<u8>) {
        let bitmap = self.signers.encode();
        let length = u16::try_from(bitmap.len()).expect("a byte holds at least five ranks");
        bytes.extend(self.signature);
        if is_compact {
            crate::read::write_varint(length.into(), bytes);
        } else {
            bytes.extend(length.to_le_bytes());
        }
        bytes.extend(bitmap);
    }

    fn read(is_compact: bool, reader: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let signature = reader.array()?;
        let length = if is_compact { reader.compact_u16() } else { reader.u16() }?;
        Ok(Self {
            signature,
            signers: Signers::decode(reader.bytes(length.into())?)?,
        })
    }
}

impl Finality {
    /// The certificates that it stands for. Returns `None` if a signature is malformed.
    #[must_use]
    pub fn certificates(&self, scheme: Scheme) -> Option<Vec<Certificate>> {
        let parts = match &self.notarize {
            None => vec![(Claim::FastFinalize(self.block), &self.finalize)],
            Some(notarize) => {
                vec![
                    (Claim::Notarize(self.block), notarize),
                    (Claim::Finalize(self.block.slot), &self.finalize),
                ]
            }
        };
        let certificate = |(claim, votes): (Claim, &Aggregate)| {
            Some(Certificate {
                claim,
                signature: scheme.decompress(&votes.signature)?,
                signers: votes.signers.clone(),
            })
        };
        parts.into_iter().map(certificate).collect()
    }

    /// The bytes that a footer has for it.
    #[must_use]
    pub fn encode(&self) -> Vec<u8> {
        let mut bytes = Vec::new();
        self.block.write(&mut bytes);
        self.finalize.write(false, &mut bytes);
        write_option(self.notarize.as_ref(), &mut bytes, |votes, bytes| {
            votes.write(false, bytes)
        });
        bytes
    }

    /// Reads what [`Self::encode`] wrote.
    ///
    /// # Errors
    /// If the bytes are malformed.
    pub fn read(reader: &mut Reader<'_>) -> Result<Self, DecodeError> {
        Ok(Self {
            block: BlockRef::read(reader)?,
            finalize: Aggregate::read(false, reader)?,
            notarize: read_option(reader, |reader| Aggregate::read(false, reader))?,
        })
    }
}

impl Footer {
    fn write(&self, bytes: &mut Vec<u8>) {
        bytes.extend(self.bank_hash.to_bytes());
        bytes.extend(self.time_ns.to_le_bytes());
        bytes.push(u8::try_from(self.user_agent.len()).expect("a user agent has at most 255 bytes"));
        bytes.extend(&self.user_agent);
        write_option(self.finality.as_ref(), bytes, |finality, bytes| {
            bytes.extend(finality.encode())
        });
        write_option(self.skip_reward.as_ref(), bytes, |(slot, votes), bytes| {
            bytes.extend(slot.get().to_le_bytes());
            votes.write(true, bytes);
        });
        write_option(self.notarize_reward.as_ref(), bytes, |(block, votes), bytes| {
            block.write(bytes);
            votes.write(true, bytes);
        });
    }

    fn read(reader: &mut Reader<'_>) -> Result<Self, DecodeError> {
        Ok(Self {
            bank_hash: reader.hash()?,
            time_ns: reader.u64()?,
            user_agent: reader.u8().and_then(|length| reader.bytes(length.into()))?.to_vec(),
            finality: read_option(reader, Finality::read)?,
            skip_reward: read_option(reader, |reader| {
                Ok((Slot::new(reader.u64()?), Aggregate::read(true, reader)?))
            })?,
            notarize_reward: read_option(reader, |reader| {
                Ok((BlockRef::read(reader)?, Aggregate::read(true, reader)?))
            })?,
        })
    }
}

impl Marker {
    /// The batch that carries it.
    ///
    /// # Panics
    /// If a footer's user agent has more than 255 bytes.
    #[must_use]
    pub fn encode(&self) -> Vec<u8> {
        let mut content = vec![1];
        let kind = match self {
            Self::Header(parent) => {
                parent.write(&mut content);
                HEADER
            }
            Self::Footer(footer) => {
                footer.write(&mut content);
                FOOTER
            }
        };
        let length = u16::try_from(content.len()).expect("four bitmaps of 65,535 ranks fit");
        [
            &NO_ENTRIES[..],
            &1_u16.to_le_bytes(),
            &[kind],
            &length.to_le_bytes(),
            &content,
        ]
        .concat()
    }

    /// The bank hash in a batch that begins like a footer, of which only that beginning is needed.
    #[must_use]
    pub fn bank_hash_in(start: &[u8]) -> Option<Hash> {
        match start.strip_prefix(&NO_ENTRIES)? {
            [1, 0, FOOTER, _, _, 1, rest @ ..] => rest.first_chunk().copied().map(Hash::new_from_array),
            _ => None,
        }
    }

    /// Whether a batch begins like a marker, and so has no entries.
    #[must_use]
    pub fn is_in(batch: &[u8]) -> bool {
        batch.starts_with(&NO_ENTRIES)
    }

    /// Reads a batch. Returns `None` if it holds entries. Bytes after the marker are ignored.
    ///
    /// # Errors
    /// If it is malformed, or of a kind that Sundog does not support.
    pub fn decode(batch: &[u8]) -> Result<Option<Self>, DecodeError> {
        let Some(marker) = batch.strip_prefix(&NO_ENTRIES) else {
            return Ok(None);
        };
        let mut reader = Reader::new(marker);
        if reader.u16()? != 1 {
            return Err(DecodeError::Unknown("marker version"));
        }
        let kind = reader.u8()?;
        let length = reader.u16()?;
        let mut content = Reader::new(reader.bytes(length.into())?);
        let marker = match (kind, content.u8()?) {
            (FOOTER, 1) => Self::Footer(Box::new(Footer::read(&mut content)?)),
            (HEADER, 1) => Self::Header(BlockRef::read(&mut content)?),
            (2, _) => return Err(DecodeError::Unsupported("fast leader handover")),
            (3, _) => return Err(DecodeError::Unsupported("migration from Tower BFT")),
            _ => return Err(DecodeError::Unknown("marker")),
        };
        content.finish()?;
        Ok(Some(marker))
    }
}

fn write_option<T>(value: Option<&T>, bytes: &mut Vec<u8>, write: impl FnOnce(&T, &mut Vec<u8>)) {
    bytes.push(u8::from(value.is_some()));
    if let Some(value) = value {
        write(value, bytes);
    }
}

fn read_option<T>(
    reader: &mut Reader<'_>,
    read: impl FnOnce(&mut Reader<'_>) -> Result<T, DecodeError>,
) -> Result<Option<T>, DecodeError> {
    reader.flag()?.then(|| read(reader)).transpose()
}
