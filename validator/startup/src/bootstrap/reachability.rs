//! Finds the addresses that cannot work between two machines, before a node waits for peers in vain.

use crate::config::{Settings, genesis_in};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, UdpSocket};
use sundog_gossip::{CrdsValue, wire::Protocol};
use sundog_net::sockets::is_own_address;

/// A node's address is on loopback, but its entrypoints are elsewhere.
#[derive(Debug, thiserror::Error)]
#[error(
    "the entrypoint {entrypoint} is on another machine, which cannot reach this node at {loopback}; pass {flag} {own}"
)]
pub struct OnLoopback {
    entrypoint: SocketAddr,
    loopback: IpAddr,
    flag: &'static str,
    /// This machine's address on the way to the entrypoint.
    own: String,
}

/// Checks that the entrypoints can reach the address that a node would advertise. A node that has a genesis only gets a
/// warning, because it can run alone.
///
/// # Errors
/// If they cannot, and the node needs them to start.
pub fn check(settings: &Settings) -> Result<(), OnLoopback> {
    let Some(problem) = on_loopback(settings, is_own_address) else {
        return Ok(());
    };
    if settings.genesis.is_none()
        && !settings
            .ledger
            .as_deref()
            .is_some_and(|ledger| genesis_in(ledger).exists())
    {
        return Err(problem);
    }
    tracing::warn!("{problem}");
    Ok(())
}

fn on_loopback(settings: &Settings, is_here: impl Fn(IpAddr) -> bool) -> Option<OnLoopback> {
    let entrypoints = settings.entrypoint_addresses();
    let entrypoint = *entrypoints.first()?;
    if entrypoints.iter().any(|entrypoint| is_here(entrypoint.ip())) {
        return None;
    }

    let addresses = [
        ("--bind-address", Some(settings.bind_address())),
        ("--public-address", settings.public_address),
    ];
    let (flag, loopback) = addresses
        .into_iter()
        .find_map(|(flag, ip)| Some((flag, ip.filter(IpAddr::is_loopback)?)))?;
    let own = route_to(entrypoint).map_or_else(|| "with an address of this machine".to_owned(), |ip| ip.to_string());
    Some(OnLoopback {
        entrypoint,
        loopback,
        flag,
        own,
    })
}

/// The likeliest reason why an entrypoint does not respond, if it is on another machine.
pub(crate) fn bind_hint(entrypoint: SocketAddr) -> Option<String> {
    let ip = entrypoint.ip();
    (!is_own_address(ip))
        .then(|| format!("a node listens only on loopback unless it is started with --bind-address {ip}"))
}

/// Connecting a UDP socket sends nothing. It only asks the system for a route.
fn route_to(address: SocketAddr) -> Option<IpAddr> {
    let any: IpAddr = if address.is_ipv4() {
        Ipv4Addr::UNSPECIFIED.into()
    } else {
        Ipv6Addr::UNSPECIFIED.into()
    };
    let socket = UdpSocket::bind((any, 0)).ok()?;
    socket.connect(address).ok()?;
    Some(socket.local_addr().ok()?.ip())
}

/// Whether a message has its sender's contact info, with a gossip address on loopback.
pub(crate) fn advertises_loopback(message: &Protocol) -> bool {
    let (Protocol::PullResponse(sender, values) | Protocol::PushMessage(sender, values)) = message else {
        return false;
    };
    let mut contacts = values.iter().filter_map(CrdsValue::contact);
    contacts.any(|contact| contact.from == *sender && contact.gossip().is_some_and(|at| at.ip().is_loopback()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::entrypoints::Entrypoint;

    /// The address of the second entrypoint counts as this machine's, and every other as remote.
    fn advice(entrypoints: usize, bind: [u8; 4], public: Option<[u8; 4]>) -> Option<String> {
        let all = [
            SocketAddr::from(([127, 0, 0, 2], 8_000)),
            SocketAddr::from(([127, 0, 0, 3], 8_000)),
        ];
        let settings = Settings {
            entrypoints: Some(all.map(Entrypoint::Address)[..entrypoints].to_vec()),
            bind_address: Some(bind.into()),
            public_address: public.map(IpAddr::from),
            ..Settings::default()
        };
        on_loopback(&settings, |ip| ip == all[1].ip()).map(|problem| problem.to_string())
    }

    #[test]
    fn a_loopback_address_is_reported_with_its_flag_only_if_every_entrypoint_is_remote() {
        let (loopback, any) = ([127, 0, 0, 1], [0; 4]);
        assert!(advice(1, loopback, None).unwrap().contains("; pass --bind-address "));
        assert!(
            advice(1, any, Some(loopback))
                .unwrap()
                .contains("; pass --public-address ")
        );
        assert_eq!(
            [
                advice(0, loopback, None),
                advice(2, loopback, None),
                advice(1, any, None)
            ],
            [None, None, None]
        );
    }
}
