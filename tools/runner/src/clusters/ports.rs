//! The ports on which the app finds its clusters.

use anyhow::Context as _;
use std::{
    collections::BTreeMap,
    net::{IpAddr, Ipv4Addr},
    path::{Path, PathBuf},
};
use sundog_gateway::Listeners;
use sundog_localnet::stand_in::Spawn;
use sundog_terminal::tell;

/// The test validator's RPC and WebSocket ports, which most suites hard-code.
pub(super) const USUAL: [u16; 2] = [8_899, 8_900];
const LOCALHOST: IpAddr = IpAddr::V4(Ipv4Addr::LOCALHOST);

/// The ports that stay bound from run to run, so that no other program takes them during a search.
pub(super) struct Ports {
    /// Those in the app's environment.
    pub advertised: Listeners,
    /// Those and the usual ones, while this holds them.
    with_usual: Option<Listeners>,
    /// A validator that the suite starts on one of these replaces the default cluster.
    main: [u16; 2],
    /// Has an empty file for each port of a gateway. Only requests to those are tagged.
    directory: PathBuf,
}

/// The RPC and WebSocket ports that the suite asked for. Port 0 asks for none.
pub(super) fn asked_by(spawn: &Spawn) -> Vec<u16> {
    let rpc = Some(spawn.rpc_port).filter(|port| *port != 0);
    rpc.into_iter().chain(spawn.websocket_port.or_else(|| rpc?.checked_add(1))).collect()
}

impl Ports {
    pub fn bind(rpc_port: Option<u16>, usual: [u16; 2], scratch: &Path) -> anyhow::Result<Self> {
        let directory = scratch.join("ports");
        std::fs::create_dir_all(&directory)?;
        let advertised = Listeners::bind(LOCALHOST, rpc_port.unwrap_or(0), None)?;
        // The advertised URLs have an IPv4 address, so they work even if ::1 is taken.
        let advertised = advertised.with_ports(LOCALHOST, &advertised.ports()).unwrap_or(advertised);
        let main = rpc_port.filter(|port| *port != 0).map_or(usual, |port| [port, port + 1]);

        let with_usual = rpc_port.is_none().then(|| advertised.with_ports(LOCALHOST, &usual));
        if let Some(Err(_)) = with_usual {
            tell(format_args!(
                "port {} or {} is in use, so tests that hard-code it will not reach this cluster; stop what uses it, \
                 or make them read SOLANA_RPC_URL",
                usual[0], usual[1]
            ));
        }
        let ports = Self { advertised, with_usual: with_usual.and_then(Result::ok), main, directory };
        ports.publish(ports.held())?;
        Ok(ports)
    }

    /// The default cluster's ports.
    pub fn held(&self) -> &Listeners {
        self.with_usual.as_ref().unwrap_or(&self.advertised)
    }

    /// Leaves the usual ports to a suite that expects them to be closed between its validators. Returns whether they
    /// were held.
    pub fn release_usual(&mut self) -> bool {
        self.with_usual.take().is_some()
    }

    /// Maps another job's ports to ours. Either of ours serves both HTTP and WebSocket.
    pub fn stand_in_for(&self, other: &Self) -> anyhow::Result<BTreeMap<u16, u16>> {
        self.publish(other.held())?;
        let own = self.advertised.ports()[0];
        Ok(other.held().ports().into_iter().map(|port| (port, own)).collect())
    }

    pub fn is_main(&self, spawn: &Spawn) -> bool {
        asked_by(spawn).iter().any(|port| self.main.contains(port))
    }

    /// Binds the ports of a suite's validator. The main one also serves the advertised ports.
    pub fn open(&self, spawn: &Spawn) -> anyhow::Result<Listeners> {
        let listeners = if self.is_main(spawn) {
            self.advertised.with_ports(spawn.ip, &asked_by(spawn))?
        } else {
            let own = Listeners::bind(spawn.ip, spawn.rpc_port, spawn.websocket_port)?;
            own.with_ports(spawn.ip, &own.ports())?
        };
        self.publish(&listeners)?;
        Ok(listeners)
    }

    fn publish(&self, listeners: &Listeners) -> anyhow::Result<()> {
        for port in listeners.ports() {
            std::fs::write(self.directory.join(port.to_string()), "").context("cannot create a temporary file")?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::net::{Ipv6Addr, TcpListener, TcpStream};
    use sundog_net::port_claim::PortClaim;

    #[test]
    fn the_usual_ports_are_taken_if_they_are_free_and_no_port_was_chosen() {
        sundog_terminal::mute();
        let (scratch, claim) = (tempfile::tempdir().expect("a directory"), PortClaim::take(67).expect("free ports"));
        let usual = [claim.port(0), claim.port(1)];
        let bind = |rpc_port| Ports::bind(rpc_port, usual, scratch.path()).expect("free ports");
        let [chosen, first, second] = [Some(0), None, None].map(bind);
        assert_eq!([&chosen, &first, &second].map(|ports| ports.held().ports().len()), [2, 4, 2]);
        assert!(usual.iter().all(|port| scratch.path().join(format!("ports/{port}")).exists()));

        let has_ipv6 = TcpListener::bind((Ipv6Addr::LOCALHOST, 0)).is_ok();
        let ip = if has_ipv6 { Ipv6Addr::LOCALHOST.into() } else { LOCALHOST };
        let _client = TcpStream::connect((ip, usual[0])).expect("it listens");
        assert!(first.held().has_client().expect("a poll"));
        first.held().drop_clients();
        assert!(!first.held().has_client().expect("a poll"));
    }
}
