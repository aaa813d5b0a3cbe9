//! Kinds of values that are no longer in use. They are read only to find where they end.

use super::codec::{DecodeError, Wire as _};
use std::net::IpAddr;
use sundog_types::{Hash, Pubkey, read::Reader};

/// The tag of the retired kind of contact info, which old callers put into pull requests.
pub(crate) const LEGACY_CONTACT_INFO: u32 = 0;

// The other retired tags, under Agave's names.
const LEGACY_SNAPSHOT_HASHES: u32 = 3;
const ACCOUNTS_HASHES: u32 = 4;
const LEGACY_VERSION: u32 = 6;
const VERSION: u32 = 7;
const NODE_INSTANCE: u32 = 8;

/// A value of a retired kind: enough of it to check its bounds and, in a pull request, its signature.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Retired {
    /// The tag of its kind on the wire.
    pub tag: u32,
    pub from: Pubkey,
    /// When it was published, in milliseconds since the Unix epoch.
    pub wallclock: u64,
    /// The highest slot in it, or 0 if there is none.
    pub highest_slot: u64,
    /// Everything after the tag.
    pub bytes: Vec<u8>,
}

impl Retired {
    /// Skips a value of the kind with this tag, keeping what [`Retired`] needs.
    pub(super) fn read(tag: u32, reader: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let start = reader.rest();
        let from = reader.pubkey()?;
        let mut highest_slot = 0;
        let wallclock;
        match tag {
            LEGACY_CONTACT_INFO => {
                // Ten sockets come before the wallclock, and the shred version after it.
                for _ in 0..10 {
                    <(IpAddr, u16)>::read(reader)?;
                }
                wallclock = reader.u64()?;
                reader.u16()?;
            }
            LEGACY_SNAPSHOT_HASHES | ACCOUNTS_HASHES => {
                let hashes = Vec::<(u64, Hash)>::read(reader)?;
                highest_slot = hashes.into_iter().map(|(slot, _)| slot).max().unwrap_or(0);
                wallclock = reader.u64()?;
            }
            LEGACY_VERSION | VERSION => {
                wallclock = reader.u64()?;
                // Skip major, minor and patch, the optional commit, and the newer kind's feature set.
                reader.bytes(6)?;
                if reader.flag()? {
                    reader.u32()?;
                }
                if tag == VERSION {
                    reader.u32()?;
                }
            }
            NODE_INSTANCE => {
                wallclock = reader.u64()?;
                // Skip the timestamp and the token.
                reader.bytes(16)?;
            }
            _ => return Err(DecodeError::Tag(tag)),
        }

        let bytes = start[..start.len() - reader.rest().len()].to_vec();
        Ok(Self {
            tag,
            from,
            wallclock,
            highest_slot,
            bytes,
        })
    }
}
