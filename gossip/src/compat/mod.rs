//! Released items that Sundog itself no longer uses.

pub mod check;
pub(crate) mod codec;
pub mod known;
mod machine;
pub(crate) mod metrics;
mod peers;
pub mod slots_heard;
pub(crate) mod wire;

pub mod recent {
    pub use sundog_types::bounded::{Recent, before, held_by};
}

pub mod clocks {
    pub use crate::health::clocks::{CLOCKS_BYTES_MAX, CLOCKS_MAX, ClockOff, Clocks};
    pub use crate::health::clocks::{SKEW_MAX_MS as OFF_MS, skew_ms as ahead_ms};
}

pub mod entrypoints {
    pub use crate::pull::entrypoints::{Entrypoints, KNOWN_MAX};
}

pub mod filters {
    pub use crate::pull::filters::{AGAVE_ITEMS_MIN as STRICT_ITEMS_MIN, FILTERS_MAX, FilterSize, build};
}

pub mod limits {
    pub use crate::ingress::rate_limiter::{
        HOSTS_MAX, ORIGIN_KINDS_MAX, PINGED_MAX, PacketLimits, RATE_LIMITER_BYTES_MAX as INTAKE_BYTES_MAX,
        REQUESTED_MAX, REQUESTED_MAX as ASKED_MAX, RateLimiter as Intake, Sender, Trust,
        estimate_signatures as checks_of,
    };
    pub use sundog_types::rate::{Bucket, Buckets, Host, Rate};
}

pub mod prompt {
    pub use crate::health::promptness::{PROBE_PEERS_MAX as PINGED_MAX, Promptness, Reception};
}

pub mod registry {
    pub use crate::cluster_info::registry::{Outdated, Registry};
    pub use crate::ping::AddressSpace;
}

pub mod roster {
    pub use crate::Roster;
}

pub mod trouble {
    pub use crate::health::trouble::{REPORT_EVERY as TELL_EVERY, Reports as Told};
    pub use crate::health::trouble::{REPORT_EVERY, Reports, Trouble, TroubleKind};
}
