//! Transactions from clients: whether one more is accepted, and whether it is in a block already.

use super::{Node, View};
use bytes::Bytes;
use sundog_gulfstream::{Input, VALID_BLOCKS, signature_of};

impl View {
    /// Whether one more transaction from RPC is accepted. `handed_in`: how many were submitted so far.
    /// `last_valid_block_height`: the last height at which this one can land, if that is known.
    #[must_use]
    pub fn takes(&self, handed_in: u64, last_valid_block_height: Option<u64>) -> bool {
        let height = self.processed.block_height();
        let blocks_left = last_valid_block_height.map_or(VALID_BLOCKS, |last| last.saturating_sub(height));
        self.backlog.takes(handed_in, blocks_left)
    }
}

impl Node {
    /// The time from one transaction that clients may send over QUIC to the next.
    #[must_use]
    pub fn client_interval(&self) -> std::time::Duration {
        self.config.slot / u32::try_from(self.gulfstream.clients_per_slot()).unwrap_or(u32::MAX)
    }

    /// Takes a transaction from RPC. Clients resend what they hear nothing of, so it may have landed meanwhile.
    pub(super) fn submitted(&mut self, packet: Bytes, last_valid_block_height: Option<u64>, retries_max: Option<u64>) {
        let signature = signature_of(&packet);
        self.gulf(Input::Submit { packet, last_valid_block_height, retries_max });
        let confirmed = self.slots.get(self.roots.confirmed).map(|frozen| &frozen.bank);
        let known = signature.zip(confirmed).filter(|(signature, bank)| bank.signature_status(signature).is_some());
        if let Some((signature, bank)) = known {
            let block_height = bank.block_height();
            self.gulf(Input::Landed { block_height, signatures: vec![signature] });
        }
    }
}
