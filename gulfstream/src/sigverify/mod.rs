//! Filters packets and batches them for signature verification: Agave's `SigVerifyStage`.
//!
//! Verification is the most expensive step before execution, and anyone can send us packets. Rate limits and
//! deduplication therefore come first. The caller runs the batches, so this part only owns the filters and the queues.

pub(crate) mod dedup;
pub(crate) mod ingress;
pub(crate) mod queues;

use crate::{DropReason, IngressConfig, Source, VerifiedTransaction};
use bytes::Bytes;
use dedup::Deduper;
use ingress::Ingress;
use queues::{PacketOrigin, Queues};
use std::time::Duration;
use sundog_types::Now;

/// Packets between the network and signature verification.
pub(crate) struct SigVerify {
    pub(crate) ingress: Ingress,
    /// Deduplicates raw packets, before verification.
    packets: Deduper,
    /// Deduplicates message hashes, after verification.
    messages: Deduper,
    pub(crate) queues: Queues,
}

impl SigVerify {
    pub(crate) fn new(config: IngressConfig, slot: Duration, seed: &[u8; 32]) -> Self {
        Self {
            ingress: Ingress::new(config),
            packets: Deduper::new(slot, seed),
            messages: Deduper::new(slot, seed),
            queues: Queues::default(),
        }
    }

    pub(crate) fn set_slot_time(&mut self, slot: Duration) {
        self.packets.set_slot_time(slot);
        self.messages.set_slot_time(slot);
    }

    /// Queues a packet from the network.
    pub(crate) fn admit(&mut self, now: Now, source: Source, packet: Bytes) -> Result<(), DropReason> {
        // The rate limit comes first, so that the retry of a throttled packet is not taken for a duplicate.
        if !self.ingress.admit(now, source) {
            return Err(DropReason::RateLimited);
        }
        if !self.packets.insert(now, &packet) {
            return Err(DropReason::Duplicate);
        }
        self.queues.push(now, PacketOrigin::Network(source), packet)
    }

    /// Rejects a message that we have seen under other signatures. This must follow verification, or a forged copy could
    /// suppress the real transaction.
    pub(crate) fn dedup_message(&mut self, now: Now, transaction: &VerifiedTransaction) -> Result<(), DropReason> {
        let is_new = self.messages.insert(now, transaction.message_hash().as_bytes());
        if is_new { Ok(()) } else { Err(DropReason::Duplicate) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_throttled_packet_can_be_retried_but_an_admitted_one_is_a_duplicate() {
        let config = IngressConfig {
            unstaked_per_second: 1,
            ..IngressConfig::default()
        };
        let mut sigverify = SigVerify::new(config, Duration::from_secs(1), &[0; 32]);
        let mut admit = |second, packet: &'static str| {
            sigverify.admit(
                Now::default().after(Duration::from_secs(second)),
                Source::Client(None),
                packet.into(),
            )
        };

        assert_eq!(admit(0, "first"), Ok(()));
        assert_eq!(admit(0, "second"), Err(DropReason::RateLimited));
        assert_eq!(admit(1, "second"), Ok(()));
        assert_eq!(admit(2, "second"), Err(DropReason::Duplicate));
    }
}
