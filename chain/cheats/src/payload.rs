//! Cheats as transactions. Those that exceed one transaction are staged in accounts, and then applied by a last one.

use crate::{CHEATS_BYTES_MAX, Cheat, PROGRAM, Refusal, State, own_address};
use bincode::Options;
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use serde_bytes as as_bytes;
use sha2::{Digest as _, Sha256};
use solana_account::ReadableAccount as _;
use solana_keypair::Keypair;
use solana_message::{MessageHeader, VersionedMessage, compiled_instruction::CompiledInstruction, v1};
use solana_signer::Signer as _;
use solana_transaction::versioned::VersionedTransaction;
use sundog_types::{Hash, Pubkey};

/// The bytes of cheats in one transaction, which leaves room for the rest of a version 1 transaction.
pub(crate) const PART_BYTES: usize = 3_840;
/// The compute units and bytes of accounts that a cheat transaction requests. It runs no program.
const UNITS: u32 = 1_000;
const LOADED_BYTES: u32 = 32 << 10;

/// What one cheat transaction carries.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Payload {
    /// Applies these cheats.
    Apply(Vec<Cheat>),
    /// Stores one part of encoded cheats. A sender's next upload overwrites the parts of one that it abandoned.
    Stage {
        sender: u64,
        index: u16,
        #[serde(with = "as_bytes")]
        bytes: Vec<u8>,
    },
    /// Applies the cheats in a sender's first `parts` parts, which must have this SHA-256, and removes the parts.
    Finish { sender: u64, parts: u16, digest: [u8; 32] },
    /// Applies the encoded cheats in this zstd frame.
    ApplyCompressed(#[serde(with = "as_bytes")] Vec<u8>),
    /// Like [`Self::Finish`], for parts that make up a zstd frame.
    FinishCompressed { sender: u64, parts: u16, digest: [u8; 32] },
    /// Changes nothing, and asks the leaders of an instant chain to finalize this block at once.
    Finalize,
}

fn options() -> impl Options {
    bincode::options()
        .with_fixint_encoding()
        .with_limit(CHEATS_BYTES_MAX as u64)
}

pub(crate) fn decode<T: DeserializeOwned>(bytes: &[u8]) -> Option<T> {
    options().deserialize(bytes).ok()
}

/// The cheats in a zstd frame. It is not unpacked beyond the limit.
pub(crate) fn decompress(frame: &[u8]) -> Option<Vec<Cheat>> {
    decode(&zstd::bulk::decompress(frame, CHEATS_BYTES_MAX).ok()?)
}

/// Splits bytes into the payloads that stage them.
fn stage(bytes: &[u8], sender: u64) -> Vec<Payload> {
    let part = |(index, bytes): (u16, &[u8])| Payload::Stage {
        sender,
        index,
        bytes: bytes.to_vec(),
    };
    (0..).zip(bytes.chunks(PART_BYTES)).map(part).collect()
}

pub(crate) fn part_address(sender: u64, index: u16) -> Pubkey {
    own_address("part", &[&sender.to_le_bytes()[..], &index.to_le_bytes()].concat())
}

impl Payload {
    /// The payloads of these cheats: the parts, and the payload to send once they have all landed.
    ///
    /// # Errors
    /// If the cheats exceed [`CHEATS_BYTES_MAX`].
    pub fn of(cheats: Vec<Cheat>, sender: u64) -> Result<(Vec<Self>, Self), Refusal> {
        let bytes = options().serialize(&cheats).or(Err(Refusal::TooLarge))?;
        if bytes.len() <= PART_BYTES {
            return Ok((Vec::new(), Self::Apply(cheats)));
        }
        let parts = stage(&bytes, sender);
        let finish = Self::Finish {
            sender,
            parts: parts.len() as u16,
            digest: Sha256::digest(&bytes).into(),
        };
        Ok((parts, finish))
    }

    /// Like [`Self::of`], but compresses large cheats. Every part is signed, shredded and stored by every node, and
    /// programs shrink to about a quarter.
    ///
    /// # Errors
    /// If the cheats exceed [`CHEATS_BYTES_MAX`] before compression.
    pub fn compressed(cheats: Vec<Cheat>, sender: u64) -> Result<(Vec<Self>, Self), Refusal> {
        let bytes = options().serialize(&cheats).or(Err(Refusal::TooLarge))?;
        if bytes.len() <= PART_BYTES {
            return Ok((Vec::new(), Self::Apply(cheats)));
        }
        let frame = match zstd::bulk::compress(&bytes, zstd::DEFAULT_COMPRESSION_LEVEL) {
            Ok(frame) if frame.len() < bytes.len() => frame,
            _ => return Self::of(cheats, sender),
        };
        if frame.len() <= PART_BYTES {
            return Ok((Vec::new(), Self::ApplyCompressed(frame)));
        }
        let parts = stage(&frame, sender);
        let digest = Sha256::digest(&frame).into();
        let finish = Self::FinishCompressed {
            sender,
            parts: parts.len() as u16,
            digest,
        };
        Ok((parts, finish))
    }

    /// Whether this finishes an upload whose first part is staged. Applying it removes that part.
    #[must_use]
    pub(crate) fn is_staged(&self, state: &dyn State) -> bool {
        let (Self::Finish { sender, .. } | Self::FinishCompressed { sender, .. }) = self else {
            return false;
        };
        state
            .account(&part_address(*sender, 0))
            .is_some_and(|part| *part.owner() == PROGRAM)
    }

    /// The payload in a cheat instruction's data.
    #[must_use]
    pub fn read(data: &[u8]) -> Option<Self> {
        decode::<(u64, Self)>(data).map(|(_, payload)| payload)
    }

    /// The signed transaction. `nonce` distinguishes it from an equal cheat on the same blockhash.
    ///
    /// # Panics
    /// If the payload is not from [`Self::of`] and exceeds [`CHEATS_BYTES_MAX`].
    #[must_use]
    pub fn sign(&self, authority: &Keypair, blockhash: Hash, nonce: u64) -> VersionedTransaction {
        let data = options()
            .serialize(&(nonce, self))
            .expect("a payload is within the limit");
        let config = v1::TransactionConfig::empty().with_compute_unit_limit(UNITS);
        let message = v1::Message {
            header: MessageHeader {
                num_required_signatures: 1,
                num_readonly_signed_accounts: 0,
                num_readonly_unsigned_accounts: 1,
            },
            config: config.with_loaded_accounts_data_size_limit(LOADED_BYTES),
            lifetime_specifier: blockhash,
            account_keys: vec![authority.pubkey(), PROGRAM],
            instructions: vec![CompiledInstruction {
                program_id_index: 1,
                accounts: Vec::new(),
                data,
            }],
        };
        VersionedTransaction::try_new(VersionedMessage::V1(message), &[authority]).expect("the authority is its signer")
    }
}
