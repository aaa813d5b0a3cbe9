//! Measures the work that went into a block, for the log and the metrics.

use sundog_ledger::FrozenBlock;

/// Logs the work of Proof of History and Turbine on a block that this node produced.
pub(crate) fn log_production(block: &FrozenBlock, data_shreds: u32) {
    if is_produced(block) {
        let slot = block.slot;
        let (ticks, hashes) = ticks_and_hashes(block);
        tracing::info!(%slot, ticks, entries = block.details.entries.len(), hashes, "poh recorded");

        let fec_sets = data_shreds as usize / sundog_types::shred::SHREDS_PER_KIND;
        tracing::info!(%slot, data_shreds, fec_sets, "turbine broadcast");
    }
}

/// Whether this node produced the block. Only a block that was assembled from shreds has a last index.
pub(crate) const fn is_produced(block: &FrozenBlock) -> bool {
    block.meta.last_index.is_none()
}

/// The block's numbers of ticks and of PoH hashes. `block.entries` counts only entries with transactions.
pub(crate) fn ticks_and_hashes(block: &FrozenBlock) -> (u64, u64) {
    let entries = &block.details.entries;
    let ticks = entries.len() as u64 - block.entries;
    let hashes = entries.iter().map(|entry| entry.num_hashes).sum();
    (ticks, hashes)
}
