//! Re-exports that keep the released paths of `sundog_cluster` working.
//!
//! # Design
//! Re-exports only. The localnet is in `sundog-localnet`, and its commands are in `sundog-cli`.
//!
//! # Invariants
//! - Nothing is removed from here, and no other crate depends on this one.
//!
//! # What this crate does not know
//! Anything of its own.

pub use sundog_cli::commands::{
    explain, features,
    localnet::{LocalnetArgs, run, shortcuts},
    monitor,
};
pub use sundog_localnet::{
    Cluster, ClusterNode, Interrupt, Layout, Ledgers, LocalStage, OwnLocalnet, Survey, continues, is_called_as,
    is_called_as_test_validator,
};
#[doc(hidden)]
pub use {
    sundog_cli::commands::set_identity::SetIdentityArgs,
    sundog_localnet::{AnchorSetup, FlagLine, compat, compat::start_gateway, events, hosted, open_gateway, stand_in},
};

/// `sundog genesis`.
pub mod genesis {
    pub use sundog_cli::commands::genesis::{GenesisArgs, run};
    pub use sundog_localnet::genesis::{
        Founder, GenesisPlan, InflationKind, LAMPORTS_PER_SOL, epoch_slots, feature_gate, lamports,
    };
}

#[doc(hidden)]
pub mod mechanisms {
    pub use sundog_cli::commands::{gulfstream, poh, trace, turbine};
}

/// Finds the node of a localnet that a command asks.
pub mod member {
    pub use sundog_cli::query::member::{Member, awake, awake_at, dir_flag, directory};
    pub use sundog_localnet::directory::search::USUAL_DIR;
}

/// Saved dashboards.
pub mod page {
    pub use sundog_localnet::recording::write_replay;
}

/// `sundog surfpool` and `sundog anchor`.
pub mod surfpool {
    pub use sundog_cli::commands::{
        anchor::{AnchorArgs, run as anchor},
        surfpool::{NAME, SurfpoolArgs, run, set_aside_unknown_flags},
    };
}
