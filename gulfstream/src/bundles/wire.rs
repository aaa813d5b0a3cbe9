//! The messages that Sundog nodes exchange about bundles, on the TPU port (protocol/gulfstream.md#bundle-messages).

use crate::DropReason;
use bytes::{Buf as _, BufMut as _, Bytes, TryGetError};
use sundog_types::Slot;
use sundog_types::transaction::{V1_BYTES_MAX, size_limit};

/// No transaction starts like this: the first byte would be version 127.
const MAGIC: &[u8; 7] = b"\xffbundle";

// The message kinds. All but the first are rejections, one for each `Cause`.
const OFFER: u8 = 0;
const FAILED: u8 = 1;
const OUTBID: u8 = 2;
const UNKNOWN_BLOCKHASH: u8 = 3;

/// The most transactions in a bundle, as on Jito.
pub const TRANSACTIONS_MAX: usize = 5;
/// The size of the largest offer: the magic, the kind, the ticket, the last slot, the tip, the count, and a field for
/// each transaction.
pub const MESSAGE_BYTES_MAX: usize = MAGIC.len() + 1 + 3 * 8 + 1 + TRANSACTIONS_MAX * (2 + V1_BYTES_MAX);
/// A longer reason is truncated when it is sent.
const REASON_BYTES_MAX: usize = 512;

/// Whether a stream on the TPU port, which messages share with transactions, claims to be a [`Message`].
#[inline]
#[must_use]
pub fn is_message(packet: &[u8]) -> bool {
    packet.starts_with(MAGIC)
}

/// Identifies one attempt to land a bundle. It is unique only among one sender's offers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct OfferId {
    /// The sender's number for the bundle.
    pub(super) ticket: u64,
    /// The leader must not execute the bundle after this slot.
    pub(super) last_slot: Slot,
}

/// A bundle's tip, and the compute units that it pays for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Bid {
    pub tip_lamports: u64,
    /// The compute units that its transactions request.
    pub units: u64,
}

/// Why a leader did not record a bundle.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Rejection {
    /// What went wrong, for the bundle's sender.
    pub reason: String,
    pub cause: Cause,
}

/// The kind of a rejection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Cause {
    /// A transaction failed or is invalid.
    Failed,
    /// A bundle with this bid ranked higher, and wrote an account of the transaction that failed.
    Outbid(Bid),
    /// The leader's fork does not have a transaction's blockhash.
    UnknownBlockhash,
}

/// A bundle that RPC accepted.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Submission {
    /// The number that its status is reported under. It must not repeat, even after a restart.
    pub ticket: u64,
    /// The tip that RPC saw in its simulation.
    pub tip_lamports: u64,
    /// Its transactions, in order.
    pub packets: Vec<Bytes>,
    /// Block height after which it cannot land; `None` if that is not known.
    pub last_valid_block_height: Option<u64>,
}

impl Submission {
    /// Its offer, with a last slot of zero because no leader has been chosen yet.
    #[must_use]
    pub fn to_offer(&self) -> Message {
        let id = OfferId {
            ticket: self.ticket,
            last_slot: Slot::ZERO,
        };
        let body = Body::Offer(Bundle {
            tip_lamports: self.tip_lamports,
            packets: self.packets.clone(),
        });
        Message { id, body }
    }

    /// Checks the limits that a leader applies when it decodes the offer.
    pub(crate) fn check_limits(&self) -> Result<(), DropReason> {
        check_count(self.packets.len())?;
        self.packets.iter().try_for_each(|packet| check_size(packet))
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Bundle {
    /// The tip that the sender saw in its simulation. The leader checks it.
    pub(super) tip_lamports: u64,
    pub(super) packets: Vec<Bytes>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Body {
    Offer(Bundle),
    Rejected(Rejection),
}

/// A bundle for a leader, or the leader's rejection of it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Message {
    pub(super) id: OfferId,
    pub(super) body: Body,
}

impl Message {
    /// The transactions that it offers. A rejection has none.
    #[must_use]
    pub fn packets(&self) -> &[Bytes] {
        match &self.body {
            Body::Offer(bundle) => &bundle.packets,
            Body::Rejected(_) => &[],
        }
    }

    /// The bytes of one QUIC stream.
    #[must_use]
    pub fn encode(&self) -> Bytes {
        let mut bytes = MAGIC.to_vec();
        bytes.put_u64_le(self.id.ticket);
        bytes.put_u64_le(self.id.last_slot.get());

        match &self.body {
            Body::Offer(bundle) => {
                bytes.put_u8(OFFER);
                bytes.put_u64_le(bundle.tip_lamports);
                bytes.put_u8(u8::try_from(bundle.packets.len()).unwrap_or(u8::MAX));
                for packet in &bundle.packets {
                    put_field(&mut bytes, packet);
                }
            }
            Body::Rejected(Rejection { reason, cause }) => {
                match cause {
                    Cause::Failed => bytes.put_u8(FAILED),
                    Cause::UnknownBlockhash => bytes.put_u8(UNKNOWN_BLOCKHASH),
                    Cause::Outbid(winner) => {
                        bytes.put_u8(OUTBID);
                        bytes.put_u64_le(winner.tip_lamports);
                        bytes.put_u64_le(winner.units);
                    }
                }
                // The receiver requires valid UTF-8, so never cut a character in two.
                let end = reason.floor_char_boundary(REASON_BYTES_MAX);
                put_field(&mut bytes, &reason.as_bytes()[..end]);
            }
        }
        bytes.into()
    }

    /// Reads a message. The transactions in it are checked later, like any others.
    ///
    /// # Errors
    /// If it is truncated, has trailing bytes, or exceeds a limit.
    pub fn decode(packet: &Bytes) -> Result<Self, DropReason> {
        if !is_message(packet) {
            return Err(DropReason::Malformed);
        }

        let mut rest = packet.slice(MAGIC.len()..);
        let id = OfferId {
            ticket: take_u64(&mut rest)?,
            last_slot: Slot::new(take_u64(&mut rest)?),
        };
        let body = match rest.try_get_u8().map_err(truncated)? {
            OFFER => take_offer(&mut rest)?,
            FAILED => take_rejection(&mut rest, Cause::Failed)?,
            UNKNOWN_BLOCKHASH => take_rejection(&mut rest, Cause::UnknownBlockhash)?,
            OUTBID => {
                let winner = Bid {
                    tip_lamports: take_u64(&mut rest)?,
                    units: take_u64(&mut rest)?,
                };
                take_rejection(&mut rest, Cause::Outbid(winner))?
            }
            _ => return Err(DropReason::Malformed),
        };

        if !rest.is_empty() {
            return Err(DropReason::Malformed);
        }
        Ok(Self { id, body })
    }
}

fn take_offer(rest: &mut Bytes) -> Result<Body, DropReason> {
    let tip_lamports = take_u64(rest)?;
    let count = usize::from(rest.try_get_u8().map_err(truncated)?);
    check_count(count)?;

    let mut packets = Vec::with_capacity(count);
    for _ in 0..count {
        let packet = take_field(rest)?;
        check_size(&packet)?;
        packets.push(packet);
    }
    Ok(Body::Offer(Bundle { tip_lamports, packets }))
}

fn check_count(transactions: usize) -> Result<(), DropReason> {
    if !(1..=TRANSACTIONS_MAX).contains(&transactions) {
        return Err(DropReason::Malformed);
    }
    Ok(())
}

fn check_size(packet: &[u8]) -> Result<(), DropReason> {
    if packet.len() > size_limit(packet) {
        return Err(DropReason::TooLarge);
    }
    Ok(())
}

fn take_rejection(rest: &mut Bytes, cause: Cause) -> Result<Body, DropReason> {
    let reason = take_field(rest)?;
    if reason.len() > REASON_BYTES_MAX {
        return Err(DropReason::TooLarge);
    }
    let reason = String::from_utf8(reason.to_vec()).map_err(|_| DropReason::Malformed)?;
    Ok(Body::Rejected(Rejection { reason, cause }))
}

fn put_field(bytes: &mut Vec<u8>, field: &[u8]) {
    bytes.put_u16_le(u16::try_from(field.len()).unwrap_or(u16::MAX));
    bytes.put_slice(field);
}

fn take_field(rest: &mut Bytes) -> Result<Bytes, DropReason> {
    let length = usize::from(rest.try_get_u16_le().map_err(truncated)?);
    if length > rest.len() {
        return Err(DropReason::Malformed);
    }
    Ok(rest.split_to(length))
}

fn take_u64(rest: &mut Bytes) -> Result<u64, DropReason> {
    rest.try_get_u64_le().map_err(truncated)
}

const fn truncated(_: TryGetError) -> DropReason {
    DropReason::Malformed
}
