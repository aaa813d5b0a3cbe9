//! Turns settings into the rules, limits and stakes of a validator's TPU (protocol/gulfstream.md#agaves-rules).

use super::{Settings, TpuMode};
use anyhow::Context as _;
use sundog_net::{
    quic::{QuicLimits, TpuCapacity},
    udp::resolve_all,
};
use sundog_node::{TpuPeers, TpuRules};
use sundog_storage::stake_overrides::{self, StakeOverrides};

/// Agave's default for the forwards port: as many as the TPU has for staked and unstaked senders together.
const FORWARDS_STAKED_CONNECTIONS: usize = 5_000;

/// What the TPU's QUIC ports enforce.
#[derive(Clone, Debug)]
pub struct TpuSettings {
    pub limits: QuicLimits,
    /// For the forwards port, which only Agave's rules have.
    pub forwards_limits: Option<QuicLimits>,
    pub overrides: StakeOverrides,
    /// Where the transactions from RPC go.
    pub peers: TpuPeers,
}

impl TpuSettings {
    /// Applies the defaults, and reads the file of overrides.
    ///
    /// # Errors
    /// If that file cannot be read or is malformed, or a peer's name does not resolve.
    pub fn read(settings: &Settings) -> anyhow::Result<Self> {
        let default = TpuCapacity::DEFAULT;
        let capacity = TpuCapacity {
            streams_per_ms: settings.tpu_max_streams_per_ms.unwrap_or(default.streams_per_ms),
            connections_per_minute: settings
                .tpu_max_connections_per_ipaddr_per_minute
                .unwrap_or(default.connections_per_minute),
            staked_connections: settings
                .tpu_max_staked_connections
                .unwrap_or(default.staked_connections),
            unstaked_connections: settings
                .tpu_max_unstaked_connections
                .unwrap_or(default.unstaked_connections),
            connections_per_staked_peer: settings
                .tpu_max_connections_per_staked_peer
                .unwrap_or(default.connections_per_staked_peer),
            connections_per_unstaked_peer: settings
                .tpu_max_connections_per_unstaked_peer
                .unwrap_or(default.connections_per_unstaked_peer),
        };
        let forwards_capacity = TpuCapacity {
            staked_connections: settings
                .tpu_max_fwd_staked_connections
                .unwrap_or(FORWARDS_STAKED_CONNECTIONS),
            unstaked_connections: settings.tpu_max_fwd_unstaked_connections.unwrap_or(0),
            ..capacity
        };

        let overrides = match &settings.staked_nodes_overrides {
            Some(path) => stake_overrides::read(path)?,
            None => StakeOverrides::new(),
        };
        let peers = TpuPeers {
            addresses: resolve_all(&settings.tpu_peers()).context("a TPU peer is wrong")?,
            also_leaders: settings.also_send_to_leaders(),
        };
        Ok(match tpu_rules(settings) {
            TpuRules::Open => Self {
                limits: QuicLimits::TPU,
                forwards_limits: None,
                overrides,
                peers,
            },
            TpuRules::Agave { .. } => Self {
                limits: QuicLimits::agave_tpu(capacity),
                forwards_limits: Some(QuicLimits::agave_tpu(forwards_capacity)),
                overrides,
                peers,
            },
        })
    }
}

/// Whose transactions the node relays.
#[must_use]
pub const fn tpu_rules(settings: &Settings) -> TpuRules {
    match settings.tpu_rules {
        Some(TpuMode::Agave) => TpuRules::Agave {
            relays_staked: settings.staked_nodes_overrides.is_some(),
        },
        Some(TpuMode::Open) | None => TpuRules::Open,
    }
}

/// The first TPU setting that cannot work, and what to do about it.
pub(super) fn contradiction(settings: &Settings) -> Option<String> {
    let count = |value: Option<usize>| value.map(|value| value as u64);
    // Each with its value, and whether that may be 0.
    let agave_only = [
        ("tpu-max-streams-per-ms", settings.tpu_max_streams_per_ms, false),
        (
            "tpu-max-connections-per-ipaddr-per-minute",
            settings.tpu_max_connections_per_ipaddr_per_minute.map(u64::from),
            false,
        ),
        (
            "tpu-max-connections-per-staked-peer",
            count(settings.tpu_max_connections_per_staked_peer),
            false,
        ),
        (
            "tpu-max-connections-per-unstaked-peer",
            count(settings.tpu_max_connections_per_unstaked_peer),
            false,
        ),
        (
            "tpu-max-staked-connections",
            count(settings.tpu_max_staked_connections),
            false,
        ),
        (
            "tpu-max-unstaked-connections",
            count(settings.tpu_max_unstaked_connections),
            true,
        ),
        (
            "tpu-max-fwd-staked-connections",
            count(settings.tpu_max_fwd_staked_connections),
            false,
        ),
        (
            "tpu-max-fwd-unstaked-connections",
            count(settings.tpu_max_fwd_unstaked_connections),
            true,
        ),
    ];

    for (key, value, allows_zero) in agave_only {
        let Some(value) = value else { continue };
        if tpu_rules(settings) == TpuRules::Open {
            return Some(format!(
                "{key} applies only under Agave's rules; add `--tpu-rules agave`, or omit it"
            ));
        }
        if value == 0 && !allows_zero {
            return Some(format!(
                "{key} is 0, so nothing would get through; set it to at least 1, or omit it"
            ));
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_capacity_needs_agaves_rules_and_only_unstaked_connections_may_be_zero() {
        let problem = |text: &str| contradiction(&toml::from_str(text).unwrap()).unwrap_or_default();
        assert!(problem("tpu-max-streams-per-ms = 5").contains("--tpu-rules agave"));
        assert!(problem("tpu-rules = 'agave'\ntpu-max-streams-per-ms = 0").contains("at least 1"));
        assert_eq!(problem("tpu-rules = 'agave'\ntpu-max-unstaked-connections = 0"), "");
    }
}
