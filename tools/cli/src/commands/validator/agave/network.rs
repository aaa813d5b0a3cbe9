//! Where a node with Agave's flags listens, and what it advertises.
//!
//! Agave listens on every interface unless it is told otherwise. We leave loopback only for an address that a flag
//! names, and never with a port that Agave would not have opened.

use super::{
    Translation,
    line::{Flag, Line},
    table::Choice,
};
use anyhow::{Context as _, ensure};
use std::{
    net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, ToSocketAddrs},
    ops::Range,
};
use sundog_startup::config::Settings;
use sundog_storage::yellowstone::Plugins;

const LOOPBACK: IpAddr = IpAddr::V4(Ipv4Addr::LOCALHOST);
/// Agave's range without `--dynamic-port-range`, which is what firewalls open for it.
const DEFAULT_PORT_RANGE: Range<u16> = 8_000..10_000;

impl Translation {
    /// Places the sockets that other nodes use.
    pub(super) fn place_peer_sockets(&mut self, line: &Line<'_>) -> anyhow::Result<()> {
        let settings = &mut self.settings;
        for (index, flag) in line.all(Choice::BindHost).enumerate() {
            ensure!(index == 0, "Sundog binds to one address; pass {flag} once");
            settings.bind_address = Some(host(flag)?);
        }

        if let Some(flag) = line.get(Choice::GossipHost) {
            let address = host(flag)?;
            settings.public_address = Some(address);
            if settings.bind_address.is_none() && !address.is_loopback() {
                self.notices.push(format!(
                    "{flag} makes this node listen on {address} only; --bind-address 0.0.0.0 adds the other interfaces"
                ));
            }
            settings.bind_address.get_or_insert(address);
        }

        // The first node has nobody to ask for its address. Agave then advertises loopback.
        let has_no_address = settings.bind_address().is_unspecified() && settings.public_address.is_none();
        if has_no_address && settings.entrypoints().is_empty() {
            settings.public_address = Some(LOOPBACK);
            self.notices.push(format!(
                "this node advertises {LOOPBACK}; for other machines to join, pass its address as --public-address"
            ));
        }

        let serves_others = line
            .get(Choice::RpcHost)
            .filter(|flag| host(flag).is_ok_and(|ip| !ip.is_loopback()));
        self.notices
            .extend(loopback_notice(settings, serves_others.or(line.advertised_address())));

        settings.port_range = line.get(Choice::PortRange).map(port_range).transpose()?;
        settings.fallback_port_range = Some(DEFAULT_PORT_RANGE);
        Ok(())
    }

    /// Places JSON-RPC, its WebSockets and the metrics.
    pub(super) fn place_client_sockets(&mut self, line: &Line<'_>) -> anyhow::Result<()> {
        let settings = &mut self.settings;
        let is_private = line.get(Choice::PrivateRpc).is_some();
        let mut address = match line.get(Choice::RpcHost) {
            Some(flag) => host(flag)?,
            None if is_private => LOOPBACK,
            None => settings.bind_address(),
        };

        // Agave has no RPC without a port. Our own commands need it, so we keep it out of everybody else's way.
        settings.hides_rpc = Some(is_private || settings.rpc_port.is_none());
        if settings.rpc_port.is_none() {
            address = LOOPBACK;
            self.notices
                .push("without --rpc-port, JSON-RPC is served on loopback only, at a free port".to_owned());
        }
        if !address.is_loopback() && line.get(Choice::FullRpc).is_none() {
            self.notices.push(format!(
                "Sundog serves every RPC method on {address}, where Agave would serve a few; to keep them local, use \
                 `agave-validator --rpc-bind-address {LOOPBACK}`"
            ));
        }
        if !address.is_unspecified() && address != LOOPBACK && address != Ipv6Addr::LOCALHOST {
            self.notices.push(format!(
                "JSON-RPC listens on {address} only, so localhost does not respond; to add the other interfaces, use \
                 `agave-validator --rpc-bind-address 0.0.0.0`"
            ));
        }
        settings.rpc_bind_address = Some(address);

        // Our default ports would take those that a script gives to its next node.
        let rpc_port = *settings.rpc_port.get_or_insert(0);
        settings
            .websocket_port
            .get_or_insert(if rpc_port == 0 { 0 } else { rpc_port.wrapping_add(1) });
        settings.metrics_bind_address = Some(if settings.metrics_port.is_some() {
            address
        } else {
            LOOPBACK
        });
        settings.metrics_port.get_or_insert(0);
        Ok(())
    }

    /// Serves gRPC where the Yellowstone plugin would, unless `--grpc-port` says otherwise.
    pub(super) fn place_grpc(&mut self, line: &Line<'_>) -> anyhow::Result<()> {
        let Some(flag) = line.get(Choice::PluginConfig) else {
            return Ok(());
        };
        if self.settings.grpc_port.is_some() {
            self.notices.push(format!(
                "{flag} has no effect with --grpc-port, because Sundog loads no plugins"
            ));
            return Ok(());
        }

        let plugins = Plugins::read(&Vec::from_iter(
            line.all(Choice::PluginConfig).map(|flag| flag.text().into()),
        ))?;
        self.notices
            .extend(plugins.notices.iter().map(|notice| format!("{flag}{notice}")));
        self.settings.grpc_port = plugins.grpc.map(|address| address.port());
        self.settings.grpc_bind_address = plugins.grpc.map(|address| address.ip());
        Ok(())
    }

    pub(super) fn choose_faucet(&mut self, line: &Line<'_>) -> anyhow::Result<()> {
        let Some(flag) = line.get(Choice::Faucet) else {
            return Ok(());
        };
        if self.settings.faucet.is_some() {
            self.notices.push(format!(
                "{flag} has no effect with --faucet, whose key signs the airdrops"
            ));
        } else {
            self.settings.faucet_address = Some(resolve(flag, flag.text(), "IP:PORT, such as 127.0.0.1:9900")?.into());
        }
        Ok(())
    }
}

/// A notice for a node that stays on loopback by default, although its public address or another `flag` shows that other
/// machines are expected.
pub(super) fn loopback_notice(settings: &Settings, flag: Option<&Flag<'_>>) -> Option<String> {
    let public = settings.public_address.filter(|address| !address.is_loopback());
    let cause = public
        .map(|address| format!("the public address {address}"))
        .or(flag.map(ToString::to_string))?;
    settings.bind_address.is_none().then(|| {
        format!(
            "despite {cause}, gossip and the other peer ports listen on {LOOPBACK} only; for other machines to join, \
             pass this machine's address as --bind-address"
        )
    })
}

fn host(flag: &Flag<'_>) -> anyhow::Result<IpAddr> {
    Ok(resolve(flag, (flag.text(), 0), "an IP address without a port")?.ip())
}

/// The first address of a name. IPv4 comes first, as for entrypoints.
fn resolve(flag: &Flag<'_>, name: impl ToSocketAddrs, expected: &str) -> anyhow::Result<SocketAddr> {
    let addresses = name.to_socket_addrs().into_iter().flatten();
    let address = addresses.min_by_key(SocketAddr::is_ipv6);
    address.with_context(|| {
        format!(
            "{flag} {} does not resolve; check the name, or use {expected}",
            flag.text()
        )
    })
}

/// Reads `MIN-MAX`. As in Agave, the range does not include its end.
fn port_range(flag: &Flag<'_>) -> anyhow::Result<Range<u16>> {
    let (start, end) = flag.text().split_once('-').unwrap_or_default();
    let range = start.parse().unwrap_or(0)..end.parse().unwrap_or(0);
    ensure!(
        range.start > 0 && !range.is_empty(),
        "{flag} {} is not a range of ports; use one such as 8000-8030",
        flag.text()
    );
    Ok(range)
}
