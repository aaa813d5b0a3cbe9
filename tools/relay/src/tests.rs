//! A relay between sockets that stand for a client and for a node.

use crate::{NodeAddresses, NodePlan, Relay, tcp::CONNECTIONS_MAX};
use serde_json::{Value, json};
use std::{
    io::{BufRead as _, BufReader, Read as _, Write as _},
    net::{SocketAddr, TcpListener, TcpStream, UdpSocket},
    time::{Duration, Instant},
};
use sundog_faults::LinkFaults;

/// How long a test waits for something that must happen.
const DEADLINE: Duration = Duration::from_secs(30);

fn udp() -> UdpSocket {
    let socket = UdpSocket::bind("127.0.0.1:0").unwrap();
    socket.set_read_timeout(Some(DEADLINE)).unwrap();
    socket
}

fn receive(socket: &UdpSocket) -> (Vec<u8>, SocketAddr) {
    let mut buffer = [0; 64];
    let (length, from) = socket.recv_from(&mut buffer).unwrap();
    (buffer[..length].to_vec(), from)
}

fn plan(addresses: NodeAddresses, faults: LinkFaults) -> NodePlan {
    NodePlan {
        identity: "a".to_owned(),
        addresses,
        to_node: faults,
        from_node: faults,
    }
}

fn tpu_at(node: &UdpSocket) -> NodeAddresses {
    NodeAddresses {
        tpu_quic: node.local_addr().ok(),
        ..NodeAddresses::default()
    }
}

fn delayed(delay_ms: u32) -> LinkFaults {
    LinkFaults {
        delay_ms,
        ..LinkFaults::default()
    }
}

/// A relay to a WebSocket port, the listener of that port, and the client's address for it.
fn relay_to_tcp(faults: LinkFaults) -> (Relay, TcpListener, SocketAddr) {
    let node = TcpListener::bind("127.0.0.1:0").unwrap();
    let addresses = NodeAddresses {
        websocket: node.local_addr().ok(),
        ..NodeAddresses::default()
    };
    let relay = Relay::start(1).unwrap();
    let port = relay.update(&[plan(addresses, faults)]).unwrap()[0].websocket.unwrap();
    (relay, node, port)
}

#[test]
fn datagrams_are_delayed_both_ways_and_come_from_the_clients_own_address() {
    let node = udp();
    let client = udp();
    let relay = Relay::start(7).unwrap();
    let port = relay.update(&[plan(tpu_at(&node), delayed(40))]).unwrap()[0]
        .tpu_quic
        .unwrap();

    let started = Instant::now();
    client.send_to(b"ping", port).unwrap();
    let (bytes, from) = receive(&node);
    assert_eq!(bytes, b"ping");
    if cfg!(target_os = "linux") {
        assert_eq!(from.ip().to_string(), "127.0.1.7");
    }

    node.send_to(b"pong", from).unwrap();
    assert_eq!(receive(&client), (b"pong".to_vec(), port));
    assert!(started.elapsed() >= Duration::from_millis(80));
}

#[test]
fn a_port_stays_the_same_when_its_node_moves() {
    let relay = Relay::start(1).unwrap();
    let mut ports = Vec::new();
    for node in [udp(), udp()] {
        let port = relay.update(&[plan(tpu_at(&node), delayed(0))]).unwrap()[0]
            .tpu_quic
            .unwrap();
        udp().send_to(b"here", port).unwrap();
        assert_eq!(receive(&node).0, b"here");
        ports.push(port);
    }
    assert_eq!(ports[0], ports[1]);
}

#[test]
fn a_stream_arrives_whole_and_in_order_over_a_lossy_link_with_jitter() {
    let faults = LinkFaults {
        loss_percent: 10.0,
        jitter_ms: 10,
        duplicate_percent: 20.0,
        ..delayed(20)
    };
    let (_relay, node, port) = relay_to_tcp(faults);
    let sent: Vec<u8> = (0..200_000_u32).map(|number| (number % 251) as u8).collect();

    let started = Instant::now();
    let mut received = Vec::new();
    std::thread::scope(|scope| {
        scope.spawn(|| TcpStream::connect(port).unwrap().write_all(&sent).unwrap());
        node.accept().unwrap().0.read_to_end(&mut received).unwrap();
    });
    assert!(received == sent);
    assert!(
        started.elapsed() >= Duration::from_millis(60),
        "the handshake, and one way"
    );
}

#[test]
fn a_connection_beyond_the_limit_waits_until_another_ends() {
    let (_relay, node, port) = relay_to_tcp(delayed(0));
    let connect = || (TcpStream::connect(port).unwrap(), node.accept().unwrap().0);
    let mut open: Vec<_> = (0..CONNECTIONS_MAX).map(|_| connect()).collect();

    let mut waiting = TcpStream::connect(port).unwrap();
    waiting.write_all(b"!").unwrap();
    open.pop();
    let mut byte = [0];
    node.accept().unwrap().0.read_exact(&mut byte).unwrap();
    assert_eq!(&byte, b"!");
}

/// Sends a request through a relay to a node that gives this response, and returns what the client gets.
fn call(port: SocketAddr, node: &TcpListener, request: &Value, response: &Value) -> Value {
    let mut client = TcpStream::connect(port).unwrap();
    let body = request.to_string();
    write!(
        client,
        "POST / HTTP/1.1\r\nhost: x\r\nconnection: close\r\ncontent-length: {}\r\n\r\n{body}",
        body.len()
    )
    .unwrap();

    let mut connection = BufReader::new(node.accept().unwrap().0);
    while connection.by_ref().lines().next().unwrap().unwrap() != "" {}
    let mut received = vec![0; body.len()];
    connection.read_exact(&mut received).unwrap();
    assert_eq!(received, body.as_bytes());
    let body = response.to_string();
    write!(
        connection.get_mut(),
        "HTTP/1.1 200 OK\r\nconnection: close\r\ncontent-length: {}\r\n\r\n{body}",
        body.len()
    )
    .unwrap();

    let mut answer = String::new();
    client.read_to_string(&mut answer).unwrap();
    serde_json::from_str(answer.split_once("\r\n\r\n").unwrap().1).unwrap()
}

#[test]
fn only_the_answer_to_get_cluster_nodes_lists_the_clients_ports() {
    let node = TcpListener::bind("127.0.0.1:0").unwrap();
    let forwards = udp();
    let addresses = NodeAddresses {
        rpc: node.local_addr().ok(),
        ..tpu_at(&udp())
    };
    let relay = Relay::start(1).unwrap();
    let ports = relay.update(&[plan(addresses, delayed(0))]).unwrap()[0];

    let entries = json!([
        {"pubkey": "a", "tpu": null, "tpuQuic": "127.0.0.1:5", "tpuForwardsQuic": forwards.local_addr().unwrap()},
        {"pubkey": "stranger", "tpuQuic": "127.0.0.1:6"},
    ]);
    let request =
        json!([{"id": 1, "method": "getClusterNodes"}, {"id": 2, "method": "other", "params": ["getClusterNodes"]}]);
    let response = json!([{"id": 2, "result": entries}, {"id": 1, "result": entries}]);
    let answers = call(ports.rpc.unwrap(), &node, &request, &response);

    assert_eq!(answers[0], response[0]);
    let listed = &answers[1]["result"];
    assert_eq!(
        [&listed[0]["tpuQuic"], &listed[0]["tpu"], &listed[1]],
        [&json!(ports.tpu_quic), &Value::Null, &entries[1]]
    );

    udp()
        .send_to(b"forwarded", listed[0]["tpuForwardsQuic"].as_str().unwrap())
        .unwrap();
    assert_eq!(receive(&forwards).0, b"forwarded");
}
