//! Opens the ports of a route.

use crate::{
    route::{Route, Routes, Service},
    rpc, tcp, udp,
};
use std::{
    io,
    net::{IpAddr, Ipv4Addr, TcpListener, UdpSocket},
    sync::Arc,
};

const ANY_PORT: (Ipv4Addr, u16) = (Ipv4Addr::LOCALHOST, 0);
/// How many free ports are tried, in search of one whose successor is free too.
const PAIR_ATTEMPTS_MAX: usize = 64;

/// Binds the ports, and serves them on the current runtime.
pub(crate) fn open(routes: &Routes, source_ip: IpAddr) -> io::Result<Arc<Route>> {
    let [rpc, websocket] = bind_pair()?;
    let grpc = TcpListener::bind(ANY_PORT)?;
    let tpu_quic = UdpSocket::bind(ANY_PORT)?;
    let tpu_forwards_quic = UdpSocket::bind(ANY_PORT)?;
    let tpu_udp = UdpSocket::bind(ANY_PORT)?;

    let route = Arc::new(Route::new([
        rpc.local_addr()?,
        websocket.local_addr()?,
        grpc.local_addr()?,
        tpu_quic.local_addr()?,
        tpu_forwards_quic.local_addr()?,
        tpu_udp.local_addr()?,
    ]));

    let rewriter = rpc::Rewriter::new(Arc::clone(routes), Arc::clone(&route));
    tcp::serve(rpc, &route, tcp::Upstream::Rewriter(Arc::new(rewriter)))?;
    tcp::serve(websocket, &route, tcp::Upstream::Node(Service::Websocket))?;
    tcp::serve(grpc, &route, tcp::Upstream::Node(Service::Grpc))?;
    udp::serve(tpu_quic, &route, Service::TpuQuic, source_ip)?;
    udp::serve(tpu_forwards_quic, &route, Service::TpuForwardsQuic, source_ip)?;
    udp::serve(tpu_udp, &route, Service::TpuUdp, source_ip)?;
    Ok(route)
}

/// Two consecutive ports, because clients look for the WebSocket one above JSON-RPC.
fn bind_pair() -> io::Result<[TcpListener; 2]> {
    for _ in 0..PAIR_ATTEMPTS_MAX {
        let first = TcpListener::bind(ANY_PORT)?;
        if let Some(next) = first.local_addr()?.port().checked_add(1)
            && let Ok(second) = TcpListener::bind((Ipv4Addr::LOCALHOST, next))
        {
            return Ok([first, second]);
        }
    }
    Err(io::Error::new(
        io::ErrorKind::AddrInUse,
        "no two consecutive ports are free",
    ))
}
