//! CRDS values: what nodes publish about themselves, signed by the node itself (protocol/gossip.md#values).

use super::{
    codec::{DecodeError, Wire},
    contact::ContactInfo,
    duplicate::DuplicateShred,
    kinds::{LowestSlot, RestartHeaviestFork, RestartLastVotedForkSlots, SnapshotHashes, Vote},
    retired::Retired,
    slots::EpochSlots,
};
use bytes::Bytes;
use sha2::{Digest as _, Sha256};
use std::{ops::Deref, sync::Arc};
use sundog_types::{
    Hash, Pubkey, Signature,
    read::Reader,
    reasons::Reason,
    sign::{Sign, SignRole},
};

/// Largest value that still fits a push or pull response message: 1,232 bytes minus the envelope of 44.
pub(crate) const VALUE_BYTES_MAX: usize = 1_188;

/// Defines the kinds of values that we store, one per line: `Kind[index: type](value) = tag, name`. An origin has one
/// value per index, or just one if the kind has no index. The tag is used on the wire, and the name in metrics.
macro_rules! kinds {
    ($($(#[$about:meta])* $kind:ident $([$index:ident: $index_ty:ty])? ($value:ty) = $tag:literal, $name:literal;)*) => {
        /// The content of a value.
        #[derive(Clone, Debug, PartialEq, Eq)]
        pub enum CrdsData {
            $($(#[$about])* $kind($($index_ty,)? $value),)*
            /// A kind that is no longer in use.
            Retired(Retired),
        }

        /// The kinds of values.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        pub enum Kind {
            $(#[doc = concat!("[`CrdsData::", stringify!($kind), "`].")] $kind,)*
            /// [`CrdsData::Retired`]; never kept.
            Retired,
        }

        /// The kinds that are kept.
        impl Reason for Kind {
            const ALL: &'static [Self] = &[$(Self::$kind),*];

            fn name(self) -> &'static str {
                match self {
                    $(Self::$kind => $name,)*
                    Self::Retired => "retired",
                }
            }
        }

        impl CrdsData {
            /// The node that published the value.
            #[must_use]
            pub fn origin(&self) -> Pubkey {
                match self {
                    $(Self::$kind(.., value) => value.from,)*
                    Self::Retired(value) => value.from,
                }
            }

            /// When it was published, in milliseconds since the Unix epoch.
            #[must_use]
            pub fn wallclock(&self) -> u64 {
                match self {
                    $(Self::$kind(.., value) => value.wallclock,)*
                    Self::Retired(value) => value.wallclock,
                }
            }

            /// Changes the origin and the wallclock, so that the content can be published again.
            pub fn restamp(&mut self, origin: Pubkey, wallclock: u64) {
                match self {
                    $(Self::$kind(.., value) => {
                        value.from = origin;
                        value.wallclock = wallclock;
                    })*
                    Self::Retired(value) => {
                        value.from = origin;
                        value.wallclock = wallclock;
                    }
                }
            }

            /// The label under which it is stored.
            #[must_use]
            pub fn label(&self) -> Label {
                let (kind, index) = match self {
                    $(Self::$kind($($index,)? ..) => (Kind::$kind, 0 $(+ u16::from(*$index))?),)*
                    Self::Retired(_) => (Kind::Retired, 0),
                };
                Label { origin: self.origin(), kind, index }
            }
        }

        impl Wire for CrdsData {
            fn read(reader: &mut Reader<'_>) -> Result<Self, DecodeError> {
                Ok(match reader.u32()? {
                    $($tag => Self::$kind($(<$index_ty>::read(reader)?,)? Wire::read(reader)?),)*
                    tag => Self::Retired(Retired::read(tag, reader)?),
                })
            }

            fn write(&self, out: &mut Vec<u8>) {
                match self {
                    $(Self::$kind($($index,)? value) => {
                        u32::write(&$tag, out);
                        $($index.write(out);)?
                        value.write(out);
                    })*
                    Self::Retired(value) => {
                        value.tag.write(out);
                        out.extend(&value.bytes);
                    }
                }
            }
        }
    };
}

kinds! {
    /// The origin's identity and addresses.
    ContactInfo(Box<ContactInfo>) = 11, "contact_info";
    /// A vote, with its index.
    Vote[index: u8](Vote) = 1, "vote";
    /// The lowest slot the origin still has; the index is 0.
    LowestSlot[index: u8](LowestSlot) = 2, "lowest_slot";
    /// Slots that the origin has, with the value's index.
    EpochSlots[index: u8](EpochSlots) = 5, "epoch_slots";
    /// A chunk of a duplicate block proof, with the value's index.
    DuplicateShred[index: u16](DuplicateShred) = 9, "duplicate_shred";
    /// The snapshots the origin serves.
    SnapshotHashes(SnapshotHashes) = 10, "snapshot_hashes";
    /// What the origin voted for before a coordinated restart.
    RestartLastVotedForkSlots(RestartLastVotedForkSlots) = 12, "restart_last_voted_fork_slots";
    /// Which fork the origin found heaviest in a coordinated restart.
    RestartHeaviestFork(RestartHeaviestFork) = 13, "restart_heaviest_fork";
}

/// The key under which a value is stored: a newer value replaces an older one with the same label.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Label {
    pub origin: Pubkey,
    pub kind: Kind,
    /// Distinguishes an origin's values of one kind. It is 0 for a kind without an index.
    pub index: u16,
}

/// A value signed by its origin. Whether the signature is valid is checked by [`crate::check()`]. Clones share one
/// copy.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CrdsValue {
    content: Arc<Content>,
}

#[derive(Debug, PartialEq, Eq)]
struct Content {
    data: CrdsData,
    /// Signature and data, as encoded by us.
    bytes: Bytes,
    hash: Hash,
}

impl CrdsValue {
    fn new(data: CrdsData, bytes: Vec<u8>) -> Self {
        let bytes = Bytes::from(bytes.into_boxed_slice());
        let hash = Hash::new_from_array(Sha256::digest(&bytes).into());
        Self {
            content: Arc::new(Content { data, bytes, hash }),
        }
    }

    /// Signs `data` with the node's identity, which must be its origin.
    ///
    /// # Panics
    /// If `data` has another origin: nobody can sign for another node.
    #[must_use]
    pub fn sign(data: CrdsData, signer: &dyn Sign) -> Self {
        assert_eq!(data.origin(), signer.identity(), "a value is signed by its origin");
        let mut content = Vec::new();
        data.write(&mut content);
        let signature = signer.sign(SignRole::Gossip, &content);
        Self::new(data, [signature.as_ref(), &content].concat())
    }

    /// The content.
    #[must_use]
    pub fn data(&self) -> &CrdsData {
        &self.content.data
    }

    /// The value's hash: filters contain it, and it breaks ties.
    #[must_use]
    pub fn hash(&self) -> &Hash {
        &self.content.hash
    }

    /// Signature and data, as sent over the wire.
    #[must_use]
    pub fn bytes(&self) -> &Bytes {
        &self.content.bytes
    }

    /// The signature.
    #[must_use]
    pub fn signature(&self) -> Signature {
        let (signature, _) = self
            .content
            .bytes
            .split_first_chunk::<64>()
            .expect("starts with a signature");
        Signature::from(*signature)
    }

    /// The bytes that are signed: the data as we encode it, as in Agave. So a value in a non-canonical encoding
    /// has no valid signature.
    #[must_use]
    pub fn signed_bytes(&self) -> &[u8] {
        &self.content.bytes[size_of::<Signature>()..]
    }

    /// The contact info in it, if it is one.
    #[must_use]
    pub fn contact(&self) -> Option<&ContactInfo> {
        match self.data() {
            CrdsData::ContactInfo(info) => Some(info),
            _ => None,
        }
    }
}

impl Deref for CrdsValue {
    type Target = CrdsData;

    fn deref(&self) -> &CrdsData {
        self.data()
    }
}

impl Wire for CrdsValue {
    fn read(reader: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let before = reader.rest().len();
        let signature = reader.signature()?;
        let data = CrdsData::read(reader)?;
        let mut bytes = Vec::with_capacity(before - reader.rest().len());
        signature.write(&mut bytes);
        data.write(&mut bytes);
        Ok(Self::new(data, bytes))
    }

    fn write(&self, out: &mut Vec<u8>) {
        out.extend(self.bytes());
    }
}
