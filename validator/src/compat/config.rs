//! The earlier form of [`sundog_shell::config`].

use clap::{Args as _, Command, FromArgMatches as _};
pub use sundog_shell::config::{ConfigError, Settings, documented_defaults};

/// The settings in `SUNDOG_*` variables, or none if one of them is invalid.
pub fn from_environment() -> Settings {
    let matches = Settings::augment_args(Command::new("sundog")).try_get_matches_from(["sundog"]);
    matches.and_then(|matches| Settings::from_arg_matches(&matches)).unwrap_or_default()
}

pub mod limits {
    use super::Settings;
    pub use sundog_shell::config::limits::packet_limits;

    type Field = fn(&mut Settings) -> &mut Option<u32>;

    const LIMITS: &[(&str, Field)] = &[
        ("gossip-packets-per-second", |settings| &mut settings.gossip_packets_per_second),
        ("gossip-packets-per-peer", |settings| &mut settings.gossip_packets_per_peer),
        ("gossip-packets-per-stranger", |settings| &mut settings.gossip_packets_per_stranger),
        ("gossip-packets-of-strangers", |settings| &mut settings.gossip_packets_of_strangers),
        ("gossip-pings-per-host", |settings| &mut settings.gossip_pings_per_host),
        ("gossip-pings-of-strangers", |settings| &mut settings.gossip_pings_of_strangers),
        ("gossip-pings-of-peers", |settings| &mut settings.gossip_pings_of_peers),
        ("gossip-pulls-per-peer", |settings| &mut settings.gossip_pulls_per_peer),
        ("gossip-prunes-per-peer", |settings| &mut settings.gossip_prunes_per_peer),
        ("gossip-introductions-per-peer", |settings| &mut settings.gossip_introductions_per_peer),
        ("gossip-introductions-of-strangers", |settings| &mut settings.gossip_introductions_of_strangers),
        ("gossip-votes-per-origin", |settings| &mut settings.gossip_votes_per_origin),
        ("gossip-epoch-slots-per-origin", |settings| &mut settings.gossip_epoch_slots_per_origin),
        ("gossip-duplicates-per-origin", |settings| &mut settings.gossip_duplicates_per_origin),
        ("gossip-values-per-origin", |settings| &mut settings.gossip_values_per_origin),
    ];

    /// The default gossip limits, and no other setting.
    pub fn defaults() -> Settings {
        let (mut limits, mut all) = (Settings::default(), Settings::defaults());
        for (_, field) in LIMITS {
            *field(&mut limits) = *field(&mut all);
        }
        limits
    }

    /// The key of a limit that is set to 0, if there is one.
    pub fn zero(settings: &Settings) -> Option<&'static str> {
        let mut settings = settings.clone();
        LIMITS.iter().find(|(_, field)| *field(&mut settings) == Some(0)).map(|(key, _)| *key)
    }
}
