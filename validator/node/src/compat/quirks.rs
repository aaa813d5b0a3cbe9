//! The ways in which the releases that wrote version 2 to 4 recordings decided differently. A live node has none of them.

#[derive(Clone, Copy, Default)]
pub(crate) struct Quirks {
    /// A node that trails the cluster's votes waits for their fork forever.
    pub(crate) never_gives_up: bool,
    /// A node that has begun one block keeps leading, even if it never votes.
    pub(crate) leads_without_voting: bool,
    /// Gulf Stream is not told when the block to build on changes.
    pub(crate) keeps_overtaken_transactions: bool,
    /// Transactions wait for the next block if a rejected one had reserved their compute units.
    pub(crate) defers_displaced_transactions: bool,
    /// The root is written every sixteen blocks, however full they are.
    pub(crate) counts_only_roots: bool,
}

impl Quirks {
    pub(super) const V4_RECORDING: Self = Self {
        never_gives_up: false,
        leads_without_voting: false,
        keeps_overtaken_transactions: false,
        defers_displaced_transactions: false,
        counts_only_roots: true,
    };
    pub(super) const V3_RECORDING: Self = Self { defers_displaced_transactions: true, ..Self::V4_RECORDING };
    pub(super) const V2_RECORDING: Self = Self {
        never_gives_up: true,
        leads_without_voting: true,
        keeps_overtaken_transactions: true,
        ..Self::V3_RECORDING
    };
}
