//! The receivers outside the cluster that get copies of a node's shreds (protocol/turbine.md#shred-feed).

use crate::sockets::enlarge_buffers;
use anyhow::{Context as _, bail, ensure};
use std::{
    io,
    net::{Ipv4Addr, SocketAddr, ToSocketAddrs as _, UdpSocket},
    sync::Arc,
};
use sundog_turbine::{MirrorKind, Mirrors};
use sundog_types::quote::quote;

/// The most receivers of one feed, as in Jito's validator. Each costs the node's thread a system call for every shred.
const RECEIVERS_MAX: usize = 32;

/// The receivers of a node's two feeds.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ShredReceivers {
    pub own: Vec<SocketAddr>,
    pub retransmitted: Vec<SocketAddr>,
}

impl ShredReceivers {
    /// Resolves the values of `--shred-receiver-address` and of `--shred-retransmit-receiver-address`.
    ///
    /// # Errors
    /// If one has no IPv4 address, or a feed has too many.
    pub fn resolve(own: &[String], retransmitted: &[String]) -> anyhow::Result<Self> {
        Ok(Self {
            own: resolve_all(own).context("--shred-receiver-address is wrong")?,
            retransmitted: resolve_all(retransmitted).context("--shred-retransmit-receiver-address is wrong")?,
        })
    }

    /// Which feeds have a receiver.
    #[must_use]
    pub const fn mirrors(&self) -> Mirrors {
        Mirrors {
            own: !self.own.is_empty(),
            retransmitted: !self.retransmitted.is_empty(),
        }
    }

    pub(super) fn of(&self, kind: MirrorKind) -> &[SocketAddr] {
        match kind {
            MirrorKind::Own => &self.own,
            MirrorKind::Retransmitted => &self.retransmitted,
        }
    }
}

/// Resolves the addresses to which a node sends copies. An empty value stands for none, and a repeated one counts once.
///
/// # Errors
/// If one has no IPv4 address, or there are too many.
pub fn resolve_all(names: &[String]) -> anyhow::Result<Vec<SocketAddr>> {
    let mut receivers = Vec::new();
    for name in names.iter().map(|name| name.trim()).filter(|name| !name.is_empty()) {
        let shown = quote(name);
        let mut addresses = name
            .to_socket_addrs()
            .with_context(|| format!("`{shown}` is not a HOST:PORT that resolves, such as 127.0.0.1:20000"))?;
        let Some(address) = addresses.find(|address| address.is_ipv4() && address.port() != 0) else {
            bail!("`{shown}` needs an IPv4 address, and a port other than 0");
        };

        if !receivers.contains(&address) {
            receivers.push(address);
        }
        ensure!(
            receivers.len() <= RECEIVERS_MAX,
            "it names more than {RECEIVERS_MAX} addresses"
        );
    }
    Ok(receivers)
}

/// The receivers, and the socket that sends to them.
#[derive(Clone)]
pub struct ShredFeed {
    pub(super) receivers: ShredReceivers,
    pub(super) socket: Arc<UdpSocket>,
}

impl ShredFeed {
    /// `None` if there are no receivers.
    ///
    /// # Errors
    /// If the system has no socket for it.
    pub fn open(receivers: ShredReceivers) -> io::Result<Option<Self>> {
        if receivers == ShredReceivers::default() {
            return Ok(None);
        }

        // The node's own sockets may be on loopback, from which no other host can be reached.
        let mut all = receivers.own.iter().chain(&receivers.retransmitted);
        let is_local = all.all(|receiver| receiver.ip().is_loopback());
        let socket = UdpSocket::bind((
            if is_local {
                Ipv4Addr::LOCALHOST
            } else {
                Ipv4Addr::UNSPECIFIED
            },
            0,
        ))?;
        socket.set_nonblocking(true)?;
        enlarge_buffers(&socket)?;
        Ok(Some(Self {
            receivers,
            socket: Arc::new(socket),
        }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn resolved(names: &[&str]) -> Result<Vec<u16>, String> {
        let names: Vec<String> = names.iter().map(ToString::to_string).collect();
        let receivers = resolve_all(&names).map_err(|error| error.to_string())?;
        Ok(receivers.iter().map(SocketAddr::port).collect())
    }

    #[test]
    fn repeated_and_empty_receivers_are_left_out() {
        assert_eq!(
            resolved(&["127.0.0.1:7", "", " 127.0.0.1:8", "localhost:7"]),
            Ok(vec![7, 8])
        );
    }

    #[test]
    fn a_receiver_needs_an_ipv4_address_and_a_port() {
        for (name, cause) in [
            ("127.0.0.1", "HOST:PORT"),
            ("[::1]:7", "IPv4"),
            ("127.0.0.1:0", "other than 0"),
        ] {
            assert!(resolved(&[name]).unwrap_err().contains(cause), "{name}");
        }
    }

    #[test]
    fn a_feed_has_at_most_32_receivers() {
        let names: Vec<String> = (1..=33).map(|port| format!("127.0.0.1:{port}")).collect();
        assert_eq!(resolve_all(&names[..32]).unwrap().len(), 32);
        assert!(resolve_all(&names).unwrap_err().to_string().contains("more than 32"));
    }
}
