//! The ports on which the app finds its clusters.
//!
//! This process listens only on free ports. A port that a suite knows by its number belongs to a [`Relay`], because
//! suites kill whatever process listens there.
//!
//! The *main ports* are the RPC and WebSocket ports on which the app expects its cluster: `--rpc-port` and the one
//! above it, or else 8899 and 8900.
//!
//! The *preload* is our code inside the app's test runner. It adds a *call site* to each RPC request, which tells the
//! gateway what code made it. A *job* is one worker of a search. Jobs run in parallel, each with its own [`Ports`].

use anyhow::Context as _;
use std::{
    collections::BTreeMap,
    net::{IpAddr, Ipv4Addr},
    path::{Path, PathBuf},
    sync::Arc,
};
use sundog_gateway::Listeners;
#[cfg(not(test))]
pub(super) use sundog_localnet::ports::relay::Relay;
use sundog_localnet::stand_in::Spawn;
use sundog_terminal::tell;
#[cfg(test)]
pub(super) use tests::Relay;

/// The test validator's RPC and WebSocket ports, which most suites hard-code.
pub(super) const USUAL: [u16; 2] = [8_899, 8_900];
const LOCALHOST: IpAddr = IpAddr::V4(Ipv4Addr::LOCALHOST);

/// The ports that stay bound from run to run, so that no other program takes them during a search.
pub(super) struct Ports {
    /// The free ports of the gateway that the main ports lead to.
    pub gateway: Listeners,
    /// A validator that the suite starts on one of these replaces the default cluster.
    main: [u16; 2],
    /// Whether the user chose the main ports. They are then in the app's environment, and are never released.
    is_main_user_chosen: bool,
    /// Forwards the main ports to the gateway. `None` while we do not hold them.
    relay: Option<Arc<Relay>>,
    /// Has an empty file for each port that leads to a gateway. The preload leaves requests to any other port alone.
    directory: PathBuf,
}

/// The RPC and WebSocket ports that the suite asked for. Port 0 asks for none.
pub(super) fn requested_by(spawn: &Spawn) -> Vec<u16> {
    let mut ports = Vec::new();
    let mut websocket_port = spawn.websocket_port;
    if spawn.rpc_port != 0 {
        ports.push(spawn.rpc_port);
        websocket_port = websocket_port.or(spawn.rpc_port.checked_add(1));
    }
    ports.extend(websocket_port);
    ports
}

impl Ports {
    /// Binds the gateway's ports, and the main ports too unless `rpc_port` is 0.
    pub(crate) fn bind(rpc_port: Option<u16>, usual: [u16; 2], scratch: &Path) -> anyhow::Result<Self> {
        let directory = scratch.join("ports");
        std::fs::create_dir_all(&directory)?;
        let chosen_port = rpc_port.filter(|port| *port != 0);
        let main = match chosen_port {
            Some(port) => [
                port,
                port.checked_add(1)
                    .context("the WebSocket needs the port above --rpc-port")?,
            ],
            None => usual,
        };
        let mut ports = Self {
            gateway: free_ports(&main)?,
            main,
            is_main_user_chosen: chosen_port.is_some(),
            relay: None,
            directory,
        };

        if rpc_port != Some(0) {
            ports.hold_main()?;
        }
        ports.publish(&ports.held())?;
        Ok(ports)
    }

    /// The RPC and WebSocket URLs for the app's environment.
    pub(crate) fn urls(&self) -> [String; 2] {
        if self.is_main_user_chosen {
            [
                format!("http://{LOCALHOST}:{}", self.main[0]),
                format!("ws://{LOCALHOST}:{}", self.main[1]),
            ]
        } else {
            [self.gateway.rpc_url(), self.gateway.websocket_url()]
        }
    }

    /// Opens the main ports again if the suite has killed their relay.
    pub(crate) fn restore(&mut self) -> anyhow::Result<()> {
        if self.relay.as_ref().is_some_and(|relay| relay.has_ended()) {
            self.hold_main()
        } else {
            Ok(())
        }
    }

    /// Leaves the usual ports to a suite that expects them to be closed between its validators. Returns whether they
    /// were held.
    pub(crate) fn release_usual(&mut self) -> bool {
        !self.is_main_user_chosen && self.relay.take().is_some()
    }

    /// Maps the ports of the first job, `other`, to ours, because a suite that hard-codes them must still reach the
    /// cluster of the job that runs it. One port of ours is enough, since each serves both HTTP and WebSocket.
    pub(crate) fn redirects_from(&self, other: &Self) -> anyhow::Result<BTreeMap<u16, u16>> {
        self.publish(&other.held())?;
        let own = self.gateway.ports()[0];
        Ok(other.held().into_iter().map(|port| (port, own)).collect())
    }

    /// Whether a validator that the suite starts asks for one of the main ports.
    pub(crate) fn wants_main_ports(&self, spawn: &Spawn) -> bool {
        requested_by(spawn).iter().any(|port| self.main.contains(port))
    }

    /// Opens the ports of a suite's validator. Returns the listeners for its gateway, and the relays that forward the
    /// requested ports to them.
    pub(crate) fn open(&mut self, spawn: &Spawn) -> anyhow::Result<(Listeners, Vec<Arc<Relay>>)> {
        let mut ports_to_relay = requested_by(spawn);
        let mut main_relay = None;
        let listeners = if self.wants_main_ports(spawn) {
            self.restore()?;
            main_relay = self.relay.clone();
            self.gateway.try_clone()?
        } else if spawn.rpc_port == 0 {
            // No script knows a free port by its number, so this one needs no relay.
            ports_to_relay.clear();
            let own = Listeners::bind(spawn.ip, 0, spawn.websocket_port)?;
            with_ipv6_loopback(&own, spawn.ip)?
        } else {
            free_ports(&ports_to_relay)?
        };
        self.publish(&[ports_to_relay.clone(), listeners.ports()].concat())?;

        // The main ports may have a relay already. All other requested ports share a new one.
        let mut relays = Vec::new();
        if let Some(main_relay) = main_relay {
            relays.push(main_relay);
            ports_to_relay.retain(|port| !self.main.contains(port));
        }
        if !ports_to_relay.is_empty() {
            relays.push(Arc::new(Relay::open(spawn.ip, &ports_to_relay, &listeners.ports())?));
        }
        Ok((listeners, relays))
    }

    /// Starts the relay on the main ports. A port in use is an error only if the user chose it, because a suite that
    /// reads its environment does not need the usual ones.
    fn hold_main(&mut self) -> anyhow::Result<()> {
        match Relay::open(LOCALHOST, &self.main, &self.gateway.ports()) {
            Ok(relay) => self.relay = Some(Arc::new(relay)),
            Err(error) if self.is_main_user_chosen => return Err(error),
            Err(_) => {
                self.relay = None;
                tell(format_args!(
                    "port {} or {} is in use, so tests that hard-code it will not reach this cluster; stop what uses it, \
                     or make them read SOLANA_RPC_URL",
                    self.main[0], self.main[1]
                ));
            }
        }
        Ok(())
    }

    /// The ports that lead to the default cluster.
    fn held(&self) -> Vec<u16> {
        let mut ports = self.gateway.ports();
        if self.relay.is_some() {
            ports.extend(self.main);
        }
        ports
    }

    /// Tells the preload that these ports lead to a gateway.
    fn publish(&self, ports: &[u16]) -> anyhow::Result<()> {
        for port in ports {
            std::fs::write(self.directory.join(port.to_string()), "").context("cannot create a temporary file")?;
        }
        Ok(())
    }
}

/// Free ports for a gateway, other than those that its relay is about to bind.
fn free_ports(avoided: &[u16]) -> anyhow::Result<Listeners> {
    let mut listeners = Listeners::bind(LOCALHOST, 0, None)?;
    // The first ports stay bound during the second attempt, so it cannot pick them again.
    if listeners.ports().iter().any(|port| avoided.contains(port)) {
        listeners = Listeners::bind(LOCALHOST, 0, None)?;
    }
    // The URLs have an IPv4 address, so they work even if ::1 is taken.
    Ok(with_ipv6_loopback(&listeners, LOCALHOST).unwrap_or(listeners))
}

/// Binds the same ports on `::1` too if `ip` serves `localhost`, because Node may resolve that name to `::1`.
fn with_ipv6_loopback(listeners: &Listeners, ip: IpAddr) -> anyhow::Result<Listeners> {
    listeners.with_ports(ip, &listeners.ports())
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::net::{Ipv6Addr, TcpListener, TcpStream};
    use sundog_net::port_claim::PortClaim;

    /// Only holds the ports, because the real one needs the `sundog` binary.
    pub(crate) struct Relay {
        _listeners: Vec<TcpListener>,
    }

    impl Relay {
        pub(crate) fn open(ip: IpAddr, ports: &[u16], _: &[u16]) -> anyhow::Result<Self> {
            Ok(Self {
                _listeners: ports
                    .iter()
                    .map(|port| TcpListener::bind((ip, *port)))
                    .collect::<Result<_, _>>()?,
            })
        }

        pub(crate) const fn has_ended(&self) -> bool {
            false
        }
    }

    #[test]
    fn the_usual_ports_are_taken_if_they_are_free_and_no_port_was_chosen() {
        sundog_terminal::mute();
        let scratch = tempfile::tempdir().expect("a directory");
        let claim = PortClaim::take(67).expect("free ports");
        let usual = [claim.port(0), claim.port(1)];
        let bind = |rpc_port| Ports::bind(rpc_port, usual, scratch.path()).expect("free ports");
        let [chosen, first, second] = [Some(0), None, None].map(bind);
        assert_eq!([&chosen, &first, &second].map(|ports| ports.held().len()), [2, 4, 2]);
        assert!(
            usual
                .iter()
                .all(|port| scratch.path().join(format!("ports/{port}")).exists())
        );

        let has_ipv6 = TcpListener::bind((Ipv6Addr::LOCALHOST, 0)).is_ok();
        let ip = if has_ipv6 {
            Ipv6Addr::LOCALHOST.into()
        } else {
            LOCALHOST
        };
        let _client = TcpStream::connect((ip, first.gateway.ports()[0])).expect("it listens");
        assert!(first.gateway.has_client().expect("a poll"));
        first.gateway.drop_clients();
        assert!(!first.gateway.has_client().expect("a poll"));
    }
}
