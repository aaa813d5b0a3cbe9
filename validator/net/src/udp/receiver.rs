//! The receive loop that every UDP socket runs.

use super::{Arrival, DATAGRAM_BYTES_MAX, Endpoint, rate_limiter::RateLimiter};
use crate::traffic::Refused;
use bytes::Bytes;
use std::sync::Arc;
use tokio::net::UdpSocket;

/// Delivers a socket's datagrams to the node until the runtime ends. Those over their sender's rate are dropped.
pub async fn receive(socket: Arc<UdpSocket>, arrival: Arrival, endpoint: impl Endpoint) {
    let kind = arrival.traffic_kind();
    let mut limiter = RateLimiter::for_socket(arrival);
    // The extra byte keeps an oversized datagram from being truncated to a valid length, so that the decoders reject it.
    let mut buffer = [0; DATAGRAM_BYTES_MAX + 1];

    loop {
        let Ok((len, from)) = socket.recv_from(&mut buffer).await else {
            continue;
        };
        if !endpoint.faults().allows_inbound(kind.flow(), from) {
            continue;
        }

        endpoint.traffic().count(kind, len);
        if let Some(limiter) = &mut limiter
            && !limiter.admit(endpoint.now(), from)
        {
            endpoint.traffic().refuse(Refused::UdpRate);
            continue;
        }

        endpoint.deliver(arrival, from, Bytes::copy_from_slice(&buffer[..len]));
    }
}
