//! The reasons for dropping a datagram, a value or a chunk of a duplicate block proof.

sundog_types::reasons! {
    /// Why a datagram or a value was dropped. Every reason is a normal outcome and counted.
    pub enum DropReason {
        /// The datagram does not decode.
        Undecodable = "undecodable",
        /// A number is out of bounds, or parts contradict each other.
        OutOfBounds = "out_of_bounds",
        /// The message has no values, or only values of retired kinds.
        NothingLeft = "nothing_left",
        /// A signature is invalid.
        BadSignature = "bad_signature",
        /// The wallclock is too far from ours.
        Wallclock = "wallclock",
        /// The address has not answered a ping yet.
        Unproven = "unproven",
        /// The address is missing, unusable or private.
        Address = "address",
        /// The node is on another chain (shred version).
        OtherChain = "other_chain",
        /// The origin's contact info is not known.
        UnknownOrigin = "unknown_origin",
        /// It carries our own identity.
        OwnName = "own_name",
        /// It is older than the value that is kept.
        Stale = "stale",
        /// It is the same value as the one that is kept.
        Duplicate = "duplicate",
        /// The table is full of nodes with at least as much stake, or an unstaked origin has too many values.
        TableFull = "table_full",
        /// In a large cluster, only staked nodes may publish this kind of value.
        Unstaked = "unstaked",
        /// A prune that is late or not for us, or a pong that answers no ping of ours.
        Unexpected = "unexpected",
        /// The pull response budget is spent, or the caller's share of it is.
        OverBudget = "over_budget",
        /// This address sent more datagrams than one peer may.
        AddressRate = "address_rate",
        /// All unverified addresses together exceeded their rate limit.
        StrangerRate = "stranger_rate",
        /// All senders together sent more datagrams than can be checked.
        PacketRate = "packet_rate",
        /// More pings arrived than are answered.
        PingRate = "ping_rate",
        /// A node pulls or prunes more often than it may.
        IdentityRate = "identity_rate",
        /// An origin publishes more values of a kind than it may.
        OriginRate = "origin_rate",
        /// We may not ping another advertised address: the sender, the address or its host is at its rate limit.
        Introductions = "introductions",
        /// The host has too many verified nodes to add an unstaked one.
        HostFull = "host_full",
        /// A pulled value is older than the time for which its origin's values are kept.
        TooOld = "too_old",
        /// Serving a pull request would have scanned more values than the budget allows.
        OverScan = "over_scan",
    }
}

sundog_types::reasons! {
    /// Why a chunk, or a whole proof, was dropped.
    pub enum ChunkDrop {
        /// The slot is not above the root, too far above it, or no root is known yet.
        OutsideWindow = "outside_window",
        /// Not a valid chunk of a proof of at most three chunks.
        Malformed = "malformed",
        /// This node's proof for the slot was already reported.
        Reported = "told",
        /// A chunk of an older proof than the one that is being assembled.
        Older = "older",
        /// Its number of chunks differs from that of the others with its wallclock.
        Contradicts = "contradicts",
        /// The same chunk has already arrived.
        Repeated = "repeated",
        /// The limit of remembered nodes is reached, and all of them have more stake.
        TooManyReporters = "too_many_reporters",
        /// An incomplete proof was dropped because its node has too many.
        Forgotten = "forgotten",
        /// An incomplete proof was replaced by a newer one for its slot.
        Superseded = "superseded",
        /// When the last chunk arrived, another was gone from the table.
        Missing = "missing",
        /// All chunks have arrived, but they do not form two shreds.
        NoProof = "no_proof",
    }
}
