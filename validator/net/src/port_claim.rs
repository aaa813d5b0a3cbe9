//! Ports that stay reserved for a node while it is down.
//!
//! A socket bound to port 0 gets an ephemeral port, as outgoing sockets do. A node that releases such a port while it
//! restarts may find it taken. Ports below the ephemeral range go only to programs that ask for them by number, so a
//! claim takes a block of those, and keeps other claims out of it:
//!
//! ```text
//!   10000                                              32768: the ephemeral range starts
//!     | 12 ports | 12 ports | 12 ports | …               |
//!                 ^         ^ the last is bound for as long as the claim is held
//!                 +-- a node's
//! ```

use crate::sockets::bind_exclusively;
use anyhow::bail;
use std::{
    net::{Ipv4Addr, UdpSocket},
    ops::Range,
};

/// Ports in a claim: more than a validator has sockets.
pub const PORTS: u16 = 12;
/// Each claim has a block of this many ports, of which the last stays bound.
const BLOCK_PORTS: u16 = PORTS + 1;
/// Lower ports are left to programs that have well-known ports, including Sundog's own defaults.
const LOWEST_PORT: u16 = 10_000;
/// Where the ephemeral range starts on Linux, unless the machine is configured otherwise.
const EPHEMERAL_START: u16 = 32_768;
/// The machine's own ephemeral range is used only if it leaves this many blocks below it.
const BLOCKS_MIN: u16 = 100;
/// The range that the machine is configured with: two numbers, first and last.
const EPHEMERAL_RANGE_FILE: &str = "/proc/sys/net/ipv4/ip_local_port_range";

/// Ports on loopback that no outgoing socket gets, and that no other claim contains while this one is held.
#[derive(Debug)]
pub struct PortClaim {
    first: u16,
    /// Stays bound, so that another claim of this block fails, in whichever process.
    _guard_socket: UdpSocket,
}

impl PortClaim {
    /// Claims a block of ports that are free for UDP and TCP. The search begins at block `start`, and wraps around.
    ///
    /// # Errors
    /// If there are none.
    pub fn take(start: u16) -> anyhow::Result<Self> {
        Ok(Self::take_consecutive(start, 1)?.remove(0))
    }

    /// Makes this many claims in a row. Between the ports of two neighbors there is one that stays bound.
    ///
    /// # Errors
    /// If there are not so many.
    pub fn take_consecutive(start: u16, claims: usize) -> anyhow::Result<Vec<Self>> {
        let file = std::fs::read_to_string(EPHEMERAL_RANGE_FILE).unwrap_or_default();
        Self::within(LOWEST_PORT..ephemeral_start(&file), start, claims)
    }

    /// The port at an index in the claim.
    ///
    /// # Panics
    /// If the index is not below [`PORTS`].
    #[must_use]
    pub fn port(&self, index: u16) -> u16 {
        assert!(index < PORTS, "a claim has {PORTS} ports");
        self.first + index
    }

    /// The first free blocks in the range, searched from the one that `start` picks, and wrapping around.
    fn within(range: Range<u16>, start: u16, claims: usize) -> anyhow::Result<Vec<Self>> {
        let blocks = range.end.saturating_sub(range.start) / BLOCK_PORTS;
        for tried in 0..blocks {
            let first = (start % blocks + tried) % blocks;
            let row = (first..blocks)
                .take(claims)
                .map(|block| Self::claim_block(range.start + block * BLOCK_PORTS));
            if let Ok(row) = row.collect::<std::io::Result<Vec<_>>>()
                && row.len() == claims
            {
                return Ok(row);
            }
        }
        bail!(
            "no {BLOCK_PORTS} consecutive ports between {} and {} are free for UDP and TCP; stop the programs using them",
            range.start,
            range.end
        )
    }

    fn claim_block(first: u16) -> std::io::Result<Self> {
        // The port that stays bound comes first: from then on, no other claim tries the rest of the block.
        let guard_socket = UdpSocket::bind((Ipv4Addr::LOCALHOST, first + PORTS))?;
        for port in first..first + PORTS {
            UdpSocket::bind((Ipv4Addr::LOCALHOST, port))?;
            bind_exclusively((Ipv4Addr::LOCALHOST, port).into())?;
        }
        Ok(Self {
            first,
            _guard_socket: guard_socket,
        })
    }
}

/// Parses the start of the ephemeral range. If that range covers nearly every port, no port is safe, and the default is
/// as good as any.
fn ephemeral_start(file: &str) -> u16 {
    let low = file.split_whitespace().next().and_then(|low| low.parse().ok());
    low.filter(|low| *low >= LOWEST_PORT + BLOCKS_MIN * BLOCK_PORTS)
        .unwrap_or(EPHEMERAL_START)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::{collections::BTreeSet, net::TcpListener};

    fn ports(claim: &PortClaim) -> Vec<u16> {
        (0..PORTS).map(|index| claim.port(index)).collect()
    }

    /// One claim within a range.
    fn within(range: Range<u16>, start: u16) -> anyhow::Result<PortClaim> {
        PortClaim::within(range, start, 1).map(|mut row| row.remove(0))
    }

    /// A free block in a range of this test's own, so that parallel tests do not collide.
    fn free_block(test: u16) -> Range<u16> {
        let from = LOWEST_PORT - 1_500 * (test + 1);
        let first = within(from..from + 1_000, rand::random()).expect("free ports").port(0);
        first..first + BLOCK_PORTS
    }

    #[test]
    fn claims_are_below_the_ports_of_outgoing_sockets_and_share_none() {
        let below = ephemeral_start(&std::fs::read_to_string(EPHEMERAL_RANGE_FILE).unwrap_or_default());
        let claims: Vec<PortClaim> = (0..20).map(|_| PortClaim::take(7).expect("free ports")).collect();
        let all: Vec<u16> = claims.iter().flat_map(ports).collect();
        assert!(all.iter().all(|port| (LOWEST_PORT..below).contains(port)), "{all:?}");
        assert_eq!(all.iter().collect::<BTreeSet<_>>().len(), 20 * usize::from(PORTS));
        for port in all {
            UdpSocket::bind((Ipv4Addr::LOCALHOST, port)).expect("its owner may bind it");
            TcpListener::bind((Ipv4Addr::LOCALHOST, port)).expect("its owner may bind it");
        }
    }

    #[test]
    fn a_claim_stays_reserved_while_nothing_listens_on_its_ports() {
        let range = free_block(1);
        let claim = within(range.clone(), 0).expect("free ports");
        within(range.clone(), 0).expect_err("it is claimed");
        drop(claim);
        within(range, 0).expect("it is claimed no more");
    }

    #[test]
    fn claims_in_a_row_are_adjacent_and_all_or_none() {
        let row = PortClaim::take_consecutive(9, 3).expect("free ports");
        let firsts: Vec<u16> = row.iter().map(|claim| claim.port(0)).collect();
        assert_eq!(
            firsts,
            [firsts[0], firsts[0] + BLOCK_PORTS, firsts[0] + 2 * BLOCK_PORTS]
        );
        let range = firsts[0]..firsts[0] + 3 * BLOCK_PORTS;
        drop(row);
        let middle =
            PortClaim::within(range.start + BLOCK_PORTS..range.start + 2 * BLOCK_PORTS, 0, 1).expect("it is free");
        assert!(PortClaim::within(range, 0, 3).is_err());
        drop(middle);
    }

    #[test]
    fn a_block_with_any_busy_port_is_skipped() {
        let range = free_block(2);
        let wide = range.start..range.start + 900;
        for port in [range.start, range.end - 2, range.end - 1] {
            let taken = UdpSocket::bind((Ipv4Addr::LOCALHOST, port)).expect("a free port");
            let claim = within(wide.clone(), 0).expect("others are free");
            assert!(
                claim.port(0) >= range.end && wide.contains(&claim.port(PORTS - 1)),
                "{port}: {claim:?}"
            );
            drop((taken, claim));
        }
        let _taken = TcpListener::bind((Ipv4Addr::LOCALHOST, range.start)).expect("a free port");
        let claim = within(wide, 0).expect("others are free");
        assert!(claim.port(0) >= range.end, "{claim:?}");
    }

    #[test]
    fn a_failed_claim_names_the_port_range() {
        let range = free_block(3);
        let _taken = UdpSocket::bind((Ipv4Addr::LOCALHOST, range.start + 3)).expect("a free port");
        for start in [0, 1, u16::MAX] {
            let error = within(range.clone(), start).expect_err("one is taken").to_string();
            let named = [range.start, range.end]
                .iter()
                .all(|port| error.contains(&port.to_string()));
            assert!(named && error.contains("stop the programs"), "{error}");
        }
        within(range.start..range.start, 7).expect_err("an empty range has none");
    }

    #[test]
    fn the_ephemeral_port_range_comes_from_the_os_or_a_default() {
        assert_eq!(ephemeral_start("40000\t60999\n"), 40_000);
        assert_eq!(ephemeral_start("15000 60999"), 15_000);
        for unusable in ["", "x y", "1024 65535", "70000 80000"] {
            assert_eq!(ephemeral_start(unusable), EPHEMERAL_START, "{unusable:?}");
        }
    }
}
