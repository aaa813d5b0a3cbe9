//! The ports and addresses that the options name.

use crate::{
    StartArgs,
    flags::{Flag, Persona},
    ports::PortSpec,
};
use anyhow::{Context as _, bail};
use std::{
    collections::BTreeMap,
    net::{IpAddr, Ipv4Addr, Ipv6Addr},
    ops::Range,
};
use sundog_console::events::{self, Problem};
use sundog_storage::yellowstone::Plugins;
use sundog_terminal::invocation::meant;

pub(crate) fn resolve(args: &StartArgs, has_gateway: bool, warnings: &mut Vec<String>) -> anyhow::Result<PortSpec> {
    let mut websocket = args.websocket_port.filter(|port| *port != 0);
    let websocket_follows_rpc = websocket.is_none();
    if websocket_follows_rpc && args.rpc_port != 0 {
        let why = " is too high, because the WebSocket needs the port above it; use a lower one";
        websocket = Some(
            args.rpc_port
                .checked_add(1)
                .context(Problem::invalid(Flag::RpcPort, why))?,
        );
    }

    let plugins = Plugins::read(&Vec::from_iter(
        args.geyser_plugin_config.iter().map(|file| meant(file)),
    ))?;
    for notice in plugins.notices {
        warnings.push(events::warning(&Problem::ignored(Flag::GeyserPluginConfig, notice)));
    }

    let mut named = BTreeMap::new();
    for (flag, port) in [
        (Flag::RpcPort, Some(args.rpc_port)),
        (Flag::WebsocketPort, websocket),
        (Flag::DashboardPort, args.dashboard_port),
        (Flag::FaucetPort, args.faucet_port),
        (Flag::GossipPort, args.gossip_port),
        (Flag::GeyserPluginConfig, plugins.grpc.map(|address| address.port())),
        (Flag::TpuQuicPort, args.tpu_quic_port),
    ] {
        let Some(port) = port else { continue };
        // QUIC needs only the UDP port, so it can share its number with a TCP server.
        let clashes = |other: Flag| flag != Flag::TpuQuicPort || other == Flag::GossipPort;
        if let Some((other, _)) = named
            .iter()
            .find(|(other, taken)| port != 0 && **taken == port && clashes(**other))
        {
            bail!(
                Problem::invalid(flag, format!(" {port} is also the "))
                    .flag(other)
                    .text("; give each its own port")
            );
        }
        named.insert(flag, port);
    }

    // Releases accepted any text here, so a malformed range is no error.
    let range = args.dynamic_port_range.as_deref().map(range);
    if range == Some(None) {
        let why = " has no effect, because it is not a range; write it as 8000-8030";
        warnings.push(events::warning(&Problem::ignored(Flag::DynamicPortRange, why)));
    }

    Ok(PortSpec {
        ip: args.bind_address.unwrap_or(Ipv4Addr::LOCALHOST.into()),
        dashboard_ip: args.dashboard_bind_address.unwrap_or(Ipv4Addr::LOCALHOST.into()),
        grpc_ip: plugins.grpc.map(|address| address.ip()),
        named,
        websocket_follows_rpc,
        range: range.flatten(),
        has_gateway,
        is_known_by_port: args.persona != Persona::Sundog && args.rpc_port != 0 && !has_gateway,
    })
}

/// Reads `MIN-MAX`. As in Agave, `MAX` itself is not used.
fn range(text: &str) -> Option<Range<u16>> {
    let (start, end) = text.split_once('-')?;
    Some(start.trim().parse().ok()?..end.trim().parse().ok()?).filter(|range| range.start > 0 && !range.is_empty())
}

/// Agave's test validator serves RPC on every address whatever `--bind-address` says, so scripts keep using localhost.
pub(crate) fn localhost_notice(args: &StartArgs) -> Option<String> {
    let is_localhost = |ip: &IpAddr| *ip == Ipv4Addr::LOCALHOST || *ip == Ipv6Addr::LOCALHOST;
    let ip = args
        .bind_address
        .filter(|ip| !ip.is_unspecified() && !is_localhost(ip))?;
    let flag = args.persona.spell(Flag::BindAddress);
    Some(format!(
        "RPC listens on {ip} only, so localhost does not respond; use that address, or pass {flag} 0.0.0.0"
    ))
}

/// A container's published ports do not lead to its loopback address. Free ports are not meant to be published.
pub(crate) fn container_notice(args: &StartArgs) -> Option<String> {
    let (server, flag) = match args.bind_address {
        _ if args.rpc_port == 0 => return None,
        Some(ip) if !ip.is_loopback() && args.dashboard_bind_address.is_some() => return None,
        Some(ip) if !ip.is_loopback() => ("the dashboard", Flag::DashboardBindAddress),
        _ => ("RPC", Flag::BindAddress),
    };
    let flag = args.persona.spell(flag);
    Some(format!(
        "{server} can be reached only inside this container; to publish its port, pass {flag} 0.0.0.0"
    ))
}
