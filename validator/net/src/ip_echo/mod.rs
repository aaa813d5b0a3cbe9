//! IP echo: over TCP, a node tells a client which address it sees, which chain it is on, and whether the client's ports
//! can be reached (protocol/gossip.md#ip-echo).
//!
//! ```text
//! client --TCP--> 21 bytes: 0000 | 4 TCP ports | 4 UDP ports | \n
//!        <--UDP-- one zero byte to each UDP port
//!        <--TCP-- a connection to each TCP port, closed at once
//!        <--TCP-- 27 bytes: 0000 | the client's address | shred version, if known | zeros
//! ```

mod client;
mod reach;
mod server;

pub use client::{EchoError, ask};
pub use reach::{Ports, UnreachablePort, unreachable};
pub use server::serve;

use serde::{Deserialize, Serialize};
use std::{net::IpAddr, time::Duration};

/// Ports of each kind in a request.
pub(crate) const PORTS_MAX: usize = 4;

/// How long an exchange may take on either side.
pub const TIMEOUT: Duration = Duration::from_secs(5);

/// Requests and responses begin with this, which no HTTP message does.
const HEADER: [u8; 4] = [0; 4];
/// Requests end with this.
const TERMINATOR: u8 = b'\n';
/// The size of a request: two bytes for each TCP and UDP port, between the header and the terminator.
const REQUEST_BYTES: usize = HEADER.len() + 2 * 2 * PORTS_MAX + 1;
/// The size of a response, which is padded to fit an IPv6 address and a shred version.
const RESPONSE_BYTES: usize = 27;

/// The client's ports that the server is to probe.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Request {
    /// TCP ports to connect to; 0 is no port.
    tcp: [u16; PORTS_MAX],
    /// UDP ports to send a byte to; 0 is no port.
    udp: [u16; PORTS_MAX],
}

impl Request {
    fn encode(&self) -> [u8; REQUEST_BYTES] {
        let bytes = bincode::serialize(&(HEADER, self.tcp, self.udp, TERMINATOR)).expect("numbers serialise");
        bytes.try_into().expect("every request has this length")
    }

    /// `None` if it is not a request.
    fn decode(bytes: &[u8; REQUEST_BYTES]) -> Option<Self> {
        let (header, tcp, udp, terminator): ([u8; 4], _, _, u8) = bincode::deserialize(bytes).ok()?;
        if header != HEADER || terminator != TERMINATOR {
            return None;
        }
        Some(Self { tcp, udp })
    }
}

/// An IP echo response.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct IpEchoResponse {
    /// The address that the request came from.
    pub public_ip: IpAddr,
    /// The server's shred version, if it has one.
    pub shred_version: Option<u16>,
}

impl IpEchoResponse {
    fn encode(&self) -> [u8; RESPONSE_BYTES] {
        let mut bytes = bincode::serialize(&(HEADER, self)).expect("an address serialises");
        bytes.resize(RESPONSE_BYTES, 0);
        bytes.try_into().expect("resized")
    }

    /// `None` if it is not a response. Whatever follows the shred version is ignored.
    fn decode(bytes: &[u8]) -> Option<Self> {
        bincode::deserialize(bytes.strip_prefix(&HEADER)?).ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::net::Ipv6Addr;

    #[test]
    fn the_request_encoding_matches_agave() {
        let request = Request {
            tcp: [0x1F40, 0, 0, 0],
            udp: [1, 2, 3, 0x1F41],
        };
        let bytes = request.encode();
        let expected = [
            0, 0, 0, 0, 0x40, 0x1F, 0, 0, 0, 0, 0, 0, 1, 0, 2, 0, 3, 0, 0x41, 0x1F, b'\n',
        ];
        assert_eq!(bytes, expected);
        assert_eq!(Request::decode(&bytes), Some(request));
        for (index, value) in [(0, b'G'), (3, 1), (20, 0)] {
            let mut bad = bytes;
            bad[index] = value;
            assert_eq!(Request::decode(&bad), None, "byte {index}");
        }
    }

    #[test]
    fn the_response_encoding_matches_agave() {
        let response = IpEchoResponse {
            public_ip: [10, 1, 2, 3].into(),
            shred_version: Some(0x1234),
        };
        let mut expected = vec![0, 0, 0, 0, 0, 0, 0, 0, 10, 1, 2, 3, 1, 0x34, 0x12];
        expected.resize(27, 0);
        assert_eq!(response.encode().to_vec(), expected);
        let ipv6 = IpAddr::V6(Ipv6Addr::new(1, 2, 3, 4, 5, 6, 7, 8));
        for public_ip in [response.public_ip, ipv6] {
            for shred_version in [None, Some(0), Some(u16::MAX)] {
                let response = IpEchoResponse {
                    public_ip,
                    shred_version,
                };
                assert_eq!(IpEchoResponse::decode(&response.encode()), Some(response));
            }
        }
    }

    #[test]
    fn truncated_responses_are_rejected_and_corrupt_ones_do_not_panic() {
        let whole = IpEchoResponse {
            public_ip: [10, 1, 2, 3].into(),
            shred_version: Some(7),
        }
        .encode();
        for length in 0..15 {
            assert_eq!(IpEchoResponse::decode(&whole[..length]), None, "{length} bytes");
        }
        for index in 0..whole.len() {
            for value in [1, 2, 0x7F, 0xFF] {
                let mut bad = whole;
                bad[index] = value;
                let _ = IpEchoResponse::decode(&bad);
            }
        }
        assert_eq!(IpEchoResponse::decode(b"HTTP/1.1 400 Bad Request"), None);
    }
}
