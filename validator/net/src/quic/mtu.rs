//! Warns about a network interface whose MTU is too small for QUIC's packets. quinn drops those silently.

use super::{Port, Protocol, transport::packet_bytes};
use quinn::udp::{Transmit, UdpSocketState};
use std::{
    io,
    net::{SocketAddr, UdpSocket},
};

/// Logs once for each port if the MTU explains why a handshake has timed out.
pub(super) fn check(port: &Port, to: SocketAddr) {
    if port.mtu_warning.is_completed() {
        return;
    }

    let bytes = packet_bytes(port.protocol);
    let Ok(from) = port.endpoint.local_addr() else { return };
    if !is_too_large(from, to, bytes).unwrap_or(false) {
        return;
    }

    // An MTU also covers the IP and UDP headers.
    let header_bytes = if to.is_ipv4() { 28 } else { 48 };
    let needed = bytes + header_bytes;
    let effect = match port.protocol {
        Protocol::Turbine => "shreds go over UDP instead",
        Protocol::Tpu => "transactions cannot be forwarded",
        Protocol::Votes => "votes cannot be sent",
    };
    port.mtu_warning.call_once(|| {
        tracing::warn!(%to, "QUIC packets are too large for the link to a peer, so {effect}; raise its MTU to {needed}");
    });
}

/// Whether the OS refuses an unfragmented datagram of this size, although it sends a small one.
fn is_too_large(from: SocketAddr, to: SocketAddr, bytes: u16) -> io::Result<bool> {
    let socket = UdpSocket::bind((from.ip(), 0))?;
    let state = UdpSocketState::new((&socket).into())?;
    let send = |contents: &[u8]| {
        let transmit = Transmit {
            destination: to,
            ecn: None,
            contents,
            segment_size: None,
            src_ip: None,
        };
        state.try_send((&socket).into(), &transmit)
    };
    Ok(send(&vec![0; bytes.into()]).is_err() && send(&[0]).is_ok())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_packet_that_the_system_refuses_is_too_large() {
        let peer = UdpSocket::bind("127.0.0.1:0").expect("a free port");
        let at = peer.local_addr().expect("bound");
        assert_eq!(
            [1_200, u16::MAX].map(|bytes| is_too_large(at, at, bytes).expect("a socket")),
            [false, true]
        );
    }
}
