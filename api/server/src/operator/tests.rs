//! Tests the operator port's access control, over real sockets on loopback.

use super::*;
use solana_keypair::Keypair;
use solana_signer::Signer as _;
use std::{
    io::{Read as _, Write as _},
    net::{Shutdown, SocketAddr, TcpListener, TcpStream},
    sync::Arc,
    time::{Duration, Instant},
};
use sundog_client::operator::{Operator, OrderError};
use sundog_faults::{Fault, LINE_BYTES_MAX, NodeFaults, Rules};
use sundog_net::{faults::Faults, tls::Credentials, traffic::Traffic};
use tokio::runtime::Runtime;

struct Node {
    key: Keypair,
    address: SocketAddr,
    faults: Faults,
    traffic: Arc<Traffic>,
    port: OperatorPort,
    _runtime: Runtime,
}

impl Node {
    fn start(operator: &Keypair, has_faults: bool) -> Self {
        let runtime = tokio::runtime::Builder::new_multi_thread()
            .worker_threads(1)
            .enable_all()
            .build()
            .unwrap();
        let _inside = runtime.enter();
        let faults = if has_faults {
            Faults::on(&Rules::default()).unwrap()
        } else {
            Faults::off()
        };
        let key = Keypair::new();
        let traffic = Arc::<Traffic>::default();
        let credentials = Credentials::new(&key).unwrap();
        let port = OperatorPort::new(&credentials, vec![operator.pubkey()], faults.clone(), traffic.clone()).unwrap();

        let listener = runtime.block_on(tokio::net::TcpListener::bind("127.0.0.1:0")).unwrap();
        let address = listener.local_addr().unwrap();
        runtime.spawn(port.clone().serve(listener));
        Self {
            key,
            address,
            faults,
            traffic,
            port,
            _runtime: runtime,
        }
    }

    fn ask(&self, key: &Keypair, request: &Request) -> Result<Option<u64>, String> {
        summary(
            Operator::new(key)
                .unwrap()
                .send(self.address, &self.key.pubkey(), request),
        )
    }

    fn refused(&self, why: Refusal) -> u64 {
        self.traffic.operator_refusals(why)
    }
}

fn summary(outcome: Result<Accepted, OrderError>) -> Result<Option<u64>, String> {
    outcome.map(|accepted| accepted.order).map_err(|error| match error {
        OrderError::Refused { reason, .. } => reason,
        error => error.to_string(),
    })
}

fn skip(console: u64, order: u64) -> Request {
    let conduct = NodeFaults {
        faults: vec![Fault::Skip],
        identities: Vec::new(),
    };
    Request::Apply {
        console,
        lease_ms: 10_000,
        rules: Rules {
            feed: None,
            order,
            peers: Vec::new(),
            conduct,
        },
    }
}

fn is_skipping(faults: &Faults) -> bool {
    faults.node_faults().unwrap().has(&Fault::Skip)
}

#[test]
fn the_operator_port_refuses_unknown_keys_and_validator_keys() {
    let operator = Keypair::new();
    let node = Node::start(&operator, true);
    let peer = Node::start(&operator, true);
    for key in [&Keypair::new(), &peer.key, &node.key] {
        assert_eq!(node.ask(key, &skip(1, 1)), Err("not_operator".into()));
    }
    assert_eq!(
        (node.refused(Refusal::NotOperator), is_skipping(&node.faults)),
        (3, false)
    );

    assert_eq!(
        (node.ask(&operator, &skip(1, 1)), is_skipping(&node.faults)),
        (Ok(Some(1)), true)
    );
}

#[test]
fn a_node_without_faults_greets_its_operator_and_refuses_rules() {
    let operator = Keypair::new();
    let node = Node::start(&operator, false);
    assert_eq!(node.ask(&operator, &Request::Hello), Ok(None));
    assert_eq!(node.ask(&operator, &skip(1, 1)), Err("faults_off".into()));
}

#[test]
fn an_order_goes_only_to_the_identity_that_it_is_for() {
    let operator = Keypair::new();
    let successor = Keypair::new();
    let node = Node::start(&operator, true);
    let send = || {
        Operator::new(&operator)
            .unwrap()
            .send(node.address, &successor.pubkey(), &skip(1, 1))
    };
    assert!(matches!(send(), Err(OrderError::OtherIdentity(_))) && !is_skipping(&node.faults));

    node.port.set_identity(&Credentials::new(&successor).unwrap()).unwrap();
    assert_eq!(summary(send()), Ok(Some(1)));
}

/// Forwards one connection, and returns what its client sent.
fn record(proxy: &TcpListener, to: SocketAddr) -> Vec<u8> {
    let (mut client, _) = proxy.accept().unwrap();
    let mut server = TcpStream::connect(to).unwrap();
    let mut to_client = client.try_clone().unwrap();
    let mut from_server = server.try_clone().unwrap();
    std::thread::spawn(move || std::io::copy(&mut from_server, &mut to_client));

    let mut recorded = Vec::new();
    let mut buffer = [0; 4_096];
    while let Ok(length @ 1..) = client.read(&mut buffer) {
        recorded.extend(&buffer[..length]);
        server.write_all(&buffer[..length]).unwrap();
    }
    recorded
}

#[test]
fn a_replayed_order_is_refused_as_recorded_bytes_and_as_a_request() {
    let operator = Keypair::new();
    let node = Node::start(&operator, true);
    let proxy = TcpListener::bind("127.0.0.1:0").unwrap();
    let recorded = std::thread::scope(|scope| {
        let recording = scope.spawn(|| record(&proxy, node.address));
        Operator::new(&operator)
            .unwrap()
            .send(proxy.local_addr().unwrap(), &node.key.pubkey(), &skip(1, 1))
            .unwrap();
        recording.join().unwrap()
    });
    assert_eq!(node.ask(&operator, &skip(1, 1)), Err("replayed".into()));

    // A restarted node has forgotten the number, so only TLS protects it.
    node.faults.set(&Rules::default()).unwrap();
    let mut replay = TcpStream::connect(node.address).unwrap();
    replay
        .write_all(&recorded)
        .and_then(|()| replay.shutdown(Shutdown::Write))
        .unwrap();
    let _ = replay.read_to_end(&mut Vec::new());
    assert_eq!(node.ask(&operator, &Request::Hello), Ok(Some(0)));
    assert_eq!(
        (node.refused(Refusal::Handshake), is_skipping(&node.faults)),
        (1, false)
    );
}

#[test]
fn an_oversized_or_malformed_order_is_refused_and_changes_nothing() {
    let operator = Keypair::new();
    let node = Node::start(&operator, true);
    let send = |line: &[u8]| {
        summary(
            Operator::new(&operator)
                .unwrap()
                .send_line(node.address, &node.key.pubkey(), line),
        )
    };
    let padded = |bytes| {
        [
            serde_json::to_vec(&skip(1, 1)).unwrap(),
            vec![b' '; bytes],
            b"\n".to_vec(),
        ]
        .concat()
    };

    assert_eq!(send(&padded(REQUEST_BYTES_MAX)), Err("oversized".into()));
    assert_eq!(send(b"{\"kill\":{}}\n"), Err("invalid".into()));
    assert!(!is_skipping(&node.faults));
    assert_eq!(send(&padded(LINE_BYTES_MAX)), Ok(Some(1)));
}

#[test]
fn connections_beyond_the_limit_are_closed() {
    let operator = Keypair::new();
    let node = Node::start(&operator, true);
    let streams: Vec<_> = (0..2 * CONNECTIONS_MAX)
        .map(|_| TcpStream::connect(node.address).unwrap())
        .collect();
    let _ = streams.last().unwrap().read_to_end(&mut Vec::new());
    assert!(node.traffic.refused(sundog_net::traffic::Refused::Connection) > 0);
}

#[tokio::test]
async fn faults_expire_unless_their_own_console_renews_them() {
    let faults = Faults::on(&Rules::default()).unwrap();
    let mut lease = Lease::new(faults.clone());
    let start = Instant::now();
    let mut at = |seconds, request| {
        lease
            .handle(start + Duration::from_secs(seconds), &request)
            .map(|state| state.order)
    };
    let renew = |console| Request::Renew {
        console,
        lease_ms: u32::MAX,
    };

    assert_eq!(
        [at(0, skip(1, 1)), at(1, skip(2, 1))],
        [Ok(Some(1)), Err(Refusal::Held)]
    );
    assert_eq!([at(9, renew(1)), at(68, renew(2))], [Ok(Some(1)); 2]);
    assert!(is_skipping(&faults));

    assert_eq!(
        (at(69, renew(1)), is_skipping(&faults)),
        (Ok(Some(2)), false),
        "a lease is a minute at most"
    );
    assert_eq!(at(70, skip(2, 3)), Ok(Some(3)));
}

#[test]
fn a_request_round_trips_and_no_cut_or_changed_byte_makes_the_decoder_panic() {
    for request in [
        Request::Hello,
        skip(u64::MAX, 7),
        Request::Renew {
            console: 1,
            lease_ms: 2,
        },
    ] {
        let line = serde_json::to_vec(&request).unwrap();
        assert_eq!(decode(&line), Ok(request));
        for at in 0..line.len() {
            assert_eq!(decode(&line[..at]), Err(Refusal::Invalid));
            for byte in [0, b'"', b'9', b'[', b'-', 0xff] {
                let _ = decode(&[&line[..at], &[byte], &line[at + 1..]].concat());
            }
        }
    }
}
