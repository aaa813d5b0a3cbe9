use super::*;
use crate::{flags::environment::Environment, spec::LocalnetSpec, tests::in_directory};
use std::{
    collections::BTreeSet,
    io::{Read as _, Write as _},
    net::{Ipv4Addr, TcpStream},
};
use sundog_console::Interrupt;

fn spec(line: &str) -> anyhow::Result<PortSpec> {
    let args = in_directory(Path::new("absent"), &Vec::from_iter(line.split(' '))).expect(line);
    Ok(
        LocalnetSpec::resolve(args, &Environment::default(), &Interrupt::default())?
            .run
            .ports,
    )
}

fn reserve(line: &str) -> anyhow::Result<Ports> {
    Ports::reserve(&spec(line)?, tempfile::tempdir()?.path())
}

fn numbers(ports: &mut Ports, node: usize) -> [u16; 12] {
    ports.assign(node).expect("ports");
    Service::ALL.map(|(service, _)| ports.port(node, service))
}

/// Free ports that no other test takes. The first twelve are adjacent.
fn free_ports() -> (u16, Vec<PortClaim>) {
    let claims = PortClaim::take_consecutive(std::process::id() as u16, 3).expect("free ports");
    (claims[0].port(0), claims)
}

/// The usual ports, on a loopback address that only this test uses.
#[cfg(target_os = "linux")]
mod usual {
    use super::*;

    fn ports(test: u8, line: &str) -> Ports {
        let [.., high, low] = std::process::id().to_be_bytes();
        reserve(format!("--bind-address 127.{test}.{high}.{low} {line}").trim()).expect(line)
    }

    #[test]
    fn by_convention_node_one_is_ten_above_node_zero() {
        let first = [
            8_000, 8_001, 8_002, 8_003, 8_004, 8_005, 8_006, 8_007, 8_899, 8_900, 8_902, 8_903,
        ];
        for (node, above) in [(0, 0), (1, 10)] {
            let usual = Service::ALL.map(|(service, _)| service.usual_port(node, RPC_PORT));
            assert_eq!(usual, first.map(|port| Some(port + above)));
        }
        assert_eq!(numbers(&mut ports(1, ""), 2), first.map(|port| port + 20));
    }

    #[test]
    fn a_named_port_displaces_the_port_that_would_have_had_its_number() {
        let mut named = ports(2, "--tpu-quic-port 8004 --websocket-port 8909");
        let [first, second] = [0, 1].map(|node| numbers(&mut named, node));
        assert!(first[3] == 8_004 && first[4] != 8_004 && first[9] == 8_909, "{first:?}");
        assert!(!second.contains(&8_909) && second[9] == second[8] + 1, "{second:?}");
        assert!(![0, 8_003].contains(&numbers(&mut ports(2, "--tpu-quic-port 0"), 0)[3]));
    }

    #[test]
    fn a_gateway_takes_only_the_rpc_and_websocket_ports() {
        let mut ports = ports(3, "--conditions calm");
        let [.., rpc, _, metrics, grpc] = numbers(&mut ports, 0);
        assert!(rpc >= 10_000);
        assert_eq!([ports.gateway().expect("a port"), metrics, grpc], [8_899, 8_902, 8_903]);
    }

    #[test]
    fn an_agave_node_has_the_usual_ports_for_gossip_and_rpc_and_a_range_of_its_own() {
        let mut ports = ports(4, "");
        let mut agave = |node| ports.assign(node).and_then(|_| ports.agave(node)).expect("ports");
        let AgavePorts { gossip, rpc, others } = agave(1);
        assert_eq!((gossip, rpc), (8_010, 8_909));
        assert!(others.1 - others.0 >= 25, "{others:?}");
        assert_eq!(agave(1).others, others);
        let next = agave(2).others;
        assert!(next.1 < others.0 || next.0 > others.1, "{others:?} {next:?}");
    }
}

#[test]
fn free_ports_are_a_nodes_own_and_stay_the_same_until_a_program_takes_one() {
    let [mut ours, mut theirs] = [(); 2].map(|()| reserve("--rpc-port 0").expect("ports"));
    let all = |ports: &mut Ports| [0, 1, 2].map(|node| numbers(ports, node)).concat();
    let first = all(&mut ours);
    assert_eq!(
        BTreeSet::from_iter([first.clone(), all(&mut theirs)].concat()).len(),
        72
    );
    assert_eq!(all(&mut ours), first);

    let _websocket = TcpListener::bind((Ipv4Addr::LOCALHOST, first[9])).expect("it is ours");
    let moved = numbers(&mut ours, 0);
    assert_eq!((&moved[..8], &moved[10..]), (&first[..8], &first[10..12]));
    assert!(moved[9] != first[9] && moved[9] == moved[8] + 1, "{moved:?}");
}

#[test]
fn a_localnet_looks_for_its_ports_where_it_did_before_and_another_one_somewhere_else() {
    let start = |directory| {
        Ports::reserve(&spec("--rpc-port 0").unwrap(), Path::new(directory))
            .unwrap()
            .start
    };
    assert_eq!(start("one"), start("one"));
    assert_ne!(start("one"), start("the other"));
}

#[test]
fn claims_stay_away_from_a_named_port() {
    let (port, _claims) = free_ports();
    let mut ports = reserve(&format!("--rpc-port 0 --gossip-port {port}")).expect("ports");
    ports.start = std::process::id() as u16;
    for node in 1..20 {
        assert!(
            numbers(&mut ports, node)
                .iter()
                .all(|claimed| claimed.abs_diff(port) > 600)
        );
    }
}

#[test]
fn a_full_range_is_reported_and_the_node_starts_anyway() {
    let (port, _claims) = free_ports();
    let mut ports = reserve(&format!("--rpc-port 0 --dynamic-port-range {port}-{}", port + 12)).expect("ports");
    assert_eq!(
        [0, 1].map(|node| ports.assign(node).expect("ports").is_some()),
        [false, true]
    );
    assert_eq!(
        ports
            .assigned
            .values()
            .filter(|assigned| (port..port + 12).contains(assigned))
            .count(),
        12
    );
}

#[test]
fn a_port_that_cannot_be_had_is_refused_with_the_flag_that_moves_it() {
    let (port, _claims) = free_ports();
    let _busy = TcpListener::bind((Ipv4Addr::LOCALHOST, port + 1)).expect("it is ours");
    let refusal = |line: &str| reserve(line).err().expect(line).to_string();
    for flag in ["--websocket-port", "--gossip-port", "--faucet-port", "--dashboard-port"] {
        assert!(
            refusal(&format!("--rpc-port 0 {flag} {}", port + 1)).ends_with(flag),
            "{flag}"
        );
        assert!(
            refusal(&format!("--rpc-port {port} {flag} {port}")).contains("is also the --rpc-port"),
            "{flag}"
        );
    }
    assert!(refusal(&format!("--rpc-port {port}")).ends_with("a different --rpc-port"));
    assert!(refusal("--rpc-port 65535").contains("--rpc-port is too high"));
}

#[test]
fn the_ports_above_a_named_one_lead_to_the_nodes_until_another_localnet_needs_them() {
    let (port, _claims) = free_ports();
    let mut first = reserve(&format!("--rpc-port {port}")).expect("ports");
    for (node, service, above) in [(0, Service::Metrics, 3), (0, Service::Grpc, 4), (1, Service::Rpc, 10)] {
        let server = TcpListener::bind((Ipv4Addr::LOCALHOST, numbers(&mut first, node)[service as usize])).unwrap();
        let mut client = TcpStream::connect((Ipv4Addr::LOCALHOST, port + above)).expect("it is forwarded");
        server.accept().unwrap().0.write_all(b"hello").unwrap();
        assert_eq!(client.read_to_end(&mut Vec::new()).unwrap(), 5);
    }

    for above in [2, 4, 10] {
        reserve(&format!("--rpc-port {}", port + above)).expect("the first localnet lets go of them");
    }
    assert!(Reservation::take(port).is_none(), "it keeps its own");
}
