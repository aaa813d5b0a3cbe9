//! Which ports are fixed: those that the operator named, and the default pair for JSON-RPC, which clients assume.

use super::Settings;
use sundog_net::sockets::{Placement, Ports};

impl Settings {
    /// Fills in the defaults, except for the ports that may move when they are busy.
    #[must_use]
    pub fn with_fixed_defaults(self) -> Self {
        let defaults = Self::defaults();
        let has_default_rpc = self.rpc_port() == defaults.rpc_port();
        self.over(Self {
            gossip_port: None,
            tvu_port: None,
            tvu_quic_port: None,
            tpu_port: None,
            tpu_quic_port: None,
            tpu_vote_port: None,
            repair_port: None,
            serve_repair_port: None,
            metrics_port: None,
            websocket_port: defaults.websocket_port.filter(|_| has_default_rpc),
            ..defaults
        })
    }

    /// Fills in all defaults, with the ports that a node gets if none is busy.
    #[must_use]
    pub fn with_preferred_ports(self) -> Self {
        let other_tcp = [
            self.gossip_port(),
            self.serve_repair_port(),
            self.metrics_port(),
            self.grpc_port.unwrap_or(0),
        ];
        let above_rpc = self
            .rpc_port
            .filter(|port| *port != 0)
            .and_then(|port| port.checked_add(1));
        let websocket_port = self
            .websocket_port
            .or(above_rpc.filter(|port| !other_tcp.contains(port)));
        Self { websocket_port, ..self }.over(Self::defaults())
    }
}

impl From<&Settings> for Ports {
    fn from(settings: &Settings) -> Self {
        Self {
            gossip: settings.gossip_port,
            serve_repair: settings.serve_repair_port,
            tvu: settings.tvu_port,
            tvu_quic: settings.tvu_quic_port,
            tpu: settings.tpu_port,
            tpu_quic: settings.tpu_quic_port,
            tpu_vote: settings.tpu_vote_port,
            repair: settings.repair_port,
            rpc: settings.rpc_port,
            websocket: settings.websocket_port,
            metrics: settings.metrics_port,
            grpc: settings.grpc_port,
        }
    }
}

impl From<&Settings> for Placement {
    fn from(settings: &Settings) -> Self {
        Self {
            rpc_address: settings.rpc_bind_address,
            metrics_address: settings.metrics_bind_address,
            grpc_address: settings.grpc_bind_address,
            port_range: settings.port_range.clone(),
            fallback_range: settings.fallback_port_range.clone(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_named_ports_and_the_default_rpc_pair_are_fixed() {
        let fixed = |named: Settings| {
            let keys = toml::Table::try_from(named.with_fixed_defaults()).expect("a table");
            let mut ports = Vec::from_iter(
                keys.iter()
                    .filter(|(key, _)| key.ends_with("-port"))
                    .filter_map(|(_, port)| port.as_integer()),
            );
            ports.sort_unstable();
            ports
        };
        assert_eq!(fixed(Settings::default()), [8_899, 8_900]);
        assert_eq!(
            fixed(Settings {
                rpc_port: Some(9_999),
                tvu_port: Some(8_001),
                ..Settings::default()
            }),
            [8_001, 9_999]
        );
    }

    #[test]
    fn websockets_follow_the_rpc_port_unless_that_would_displace_another_service() {
        for (rpc, websocket) in [(9_999, 10_000), (8_901, 8_900), (0, 8_900), (u16::MAX, 8_900)] {
            let named = Settings {
                rpc_port: Some(rpc),
                ..Settings::default()
            };
            assert_eq!(
                named.with_fixed_defaults().with_preferred_ports().websocket_port(),
                websocket
            );
        }
    }
}
