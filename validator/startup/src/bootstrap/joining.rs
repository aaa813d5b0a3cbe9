//! What a node finds out when it joins a cluster: whether it has the right chain, which address others see it at, and
//! whether they can reach it. Another node answers the last two over TCP (`ip_echo`).

use crate::{bootstrap::reachability::bind_hint, config::Settings};
use std::{
    net::{IpAddr, SocketAddr},
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};
use sundog_faults::Flow;
use sundog_net::{
    faults::Faults,
    ip_echo::{self, EchoError, IpEchoResponse, Ports, UnreachablePort},
    sockets::{Sockets, is_own_address},
};
use sundog_runtime::chain::Chain;
use sundog_types::Hash;
use tokio::{sync::mpsc::Sender, task::AbortHandle};

/// How long the node waits before it asks a silent entrypoint again. The wait doubles each time.
const ASK_FIRST: Duration = Duration::from_secs(1);
/// The longest of these waits.
const ASK_LAST: Duration = Duration::from_secs(60);
/// While the cluster is being restarted, an entrypoint on the old version is asked again after this time.
const ASK_RESTARTING: Duration = Duration::from_secs(10);
/// How often all entrypoints are asked for this machine's public address, without which nothing can start.
const PUBLIC_TRIES: usize = 5;

/// Why a node cannot join.
#[derive(Debug, thiserror::Error)]
pub enum JoinError {
    /// The genesis differs from the one that the operator expects.
    #[error(
        "genesis mismatch: the genesis has hash {ours}, but expected-genesis-hash is {expected}; point --genesis at \
         the file for the cluster you want to join, or correct expected-genesis-hash"
    )]
    Genesis { ours: Hash, expected: String },
    /// The shred version differs from the one that the operator expects.
    #[error(
        "shred version mismatch: genesis {genesis} and the known hard forks give shred version {ours}, but \
         expected-shred-version is {expected}; if the cluster was restarted with a hard fork, which changes the \
         version, pass its slot as --hard-fork; if this genesis belongs to another cluster, pass the right --genesis; \
         otherwise correct expected-shred-version"
    )]
    Expected { genesis: Hash, ours: u16, expected: u16 },
    /// An entrypoint is on another chain.
    #[error(
        "shred version mismatch: the entrypoint {entrypoint} has shred version {theirs}, but this node has {ours} from \
         genesis {genesis}; most likely one of them missed a cluster restart with a hard fork, which changes the \
         version: ask the cluster's operators for the slot, and start this node with --hard-fork SLOT; if the \
         entrypoint's cluster has a different genesis, use that cluster's --genesis and an empty --ledger, or an \
         --entrypoint in this node's cluster"
    )]
    Entrypoint {
        entrypoint: SocketAddr,
        theirs: u16,
        ours: u16,
        genesis: Hash,
    },
    /// Ports cannot be reached from outside.
    #[error(
        "{ports} cannot be reached from outside: nothing arrived from {entrypoint}; open them in the firewall or \
         forward them to this machine, or start with --port-check false if they do not need to be reachable"
    )]
    Unreachable {
        entrypoint: SocketAddr,
        /// The ports and their settings.
        ports: String,
    },
    /// No entrypoint says which address this machine has.
    #[error(
        "bind-address is {bind}, which cannot be advertised, and no entrypoint reported this machine's public address \
         ({why}); set it with --public-address"
    )]
    NoPublicAddress {
        bind: IpAddr,
        /// What came of asking the entrypoints.
        why: String,
    },
}

/// Compares the genesis with what the operator expects.
///
/// # Errors
/// If the genesis or the shred version differs.
pub fn check_expected(settings: &Settings, genesis: Hash, ours: u16) -> Result<(), JoinError> {
    check_genesis(settings, genesis)?;
    match settings.expected_shred_version {
        Some(expected) if expected != ours => Err(JoinError::Expected {
            genesis,
            ours,
            expected,
        }),
        _ => Ok(()),
    }
}

/// The part of [`check_expected`] that needs no ledger.
///
/// # Errors
/// If the genesis differs.
pub fn check_genesis(settings: &Settings, genesis: Hash) -> Result<(), JoinError> {
    match &settings.expected_genesis_hash {
        Some(expected) if *expected != genesis.to_string() => Err(JoinError::Genesis {
            ours: genesis,
            expected: expected.clone(),
        }),
        _ => Ok(()),
    }
}

/// Checks the ports, and finds the public address with `find_address`, which may block. Meanwhile it answers others, who
/// may be waiting for the same.
///
/// # Errors
/// If a port cannot be reached, or as `find_address`.
pub async fn introduce(
    settings: &Settings,
    sockets: &Sockets,
    shred_version: u16,
    find_address: impl FnOnce() -> Result<IpAddr, JoinError>,
) -> anyhow::Result<IpAddr> {
    let (listener, bind) = (
        tokio::net::TcpListener::from_std(sockets.ip_echo.try_clone()?)?,
        settings.bind_address(),
    );
    let echo = tokio::spawn(ip_echo::serve(listener, shred_version, Arc::default()));
    let public = tokio::task::block_in_place(|| check_ports(settings, sockets, bind).and_then(|()| find_address()));
    echo.abort();
    let _ = echo.await;
    Ok(public?)
}

/// The address that other nodes are told. Blocks for a while if entrypoints must be asked.
///
/// # Errors
/// If the node is bound to all addresses, no public address is given, and no entrypoint answers.
pub fn public_address(settings: &Settings, bind: IpAddr) -> Result<IpAddr, JoinError> {
    if let Some(given) = settings.public_address {
        return Ok(given);
    }
    if !bind.is_unspecified() {
        return Ok(bind);
    }
    let entrypoints = settings.entrypoint_addresses();
    let mut why = "none is configured".to_owned();
    for _ in 0..PUBLIC_TRIES {
        for entrypoint in &entrypoints {
            match ip_echo::ask(*entrypoint, &[], &[]) {
                Ok(response) => return Ok(response.public_ip),
                Err(error) => why = error.to_string(),
            }
        }
        if entrypoints.is_empty() {
            break;
        }
        std::thread::sleep(ASK_FIRST);
    }
    Err(JoinError::NoPublicAddress { bind, why })
}

/// Has an entrypoint try this node's ports, unless the settings say otherwise or everything is on this machine. Blocks
/// for some seconds if a port is not reached. If no entrypoint answers, the ports stay unchecked and the node starts.
fn check_ports(settings: &Settings, sockets: &Sockets, bind: IpAddr) -> Result<(), JoinError> {
    if !settings.port_check.unwrap_or(!bind.is_loopback()) {
        return Ok(());
    }
    let port = |bound: std::io::Result<SocketAddr>| bound.map_or(0, |bound| bound.port());
    let udp = [
        ("gossip-port", &sockets.gossip),
        ("tvu-port", &sockets.tvu),
        ("tvu-quic-port", &sockets.tvu_quic),
        ("tpu-quic-port", &sockets.tpu_quic),
        ("tpu-port", &sockets.tpu),
        ("tpu-vote-port", &sockets.tpu_vote),
        ("repair-port", &sockets.repair),
        ("serve-repair-port", &sockets.serve_repair),
    ];
    let tcp = [
        ("gossip-port", port(sockets.ip_echo.local_addr())),
        ("serve-repair-port", port(sockets.sync.local_addr())),
    ];
    let own = sockets.gossip.local_addr().ok();
    // An entrypoint on this machine says nothing about what reaches it from outside.
    let can_tell = |address: &SocketAddr| settings.port_check.is_some() || !is_own_address(address.ip());
    let entrypoints = settings.entrypoint_addresses();
    for entrypoint in entrypoints
        .iter()
        .filter(|address| Some(**address) != own && can_tell(address))
    {
        match ip_echo::unreachable(*entrypoint, &Ports { tcp: &tcp, udp: &udp }) {
            Ok(unreached) if unreached.is_empty() => {
                tracing::info!(%entrypoint, "all ports are reachable");
                return Ok(());
            }
            Ok(unreached) => {
                return Err(JoinError::Unreachable {
                    entrypoint: *entrypoint,
                    ports: named(&unreached),
                });
            }
            Err(error) => {
                let hint = bind_hint(*entrypoint)
                    .map(|hint| format!("; {hint}"))
                    .unwrap_or_default();
                tracing::warn!(%entrypoint, "skipped the port check: {error}{hint}");
            }
        }
    }
    Ok(())
}

fn named(unreached: &[UnreachablePort]) -> String {
    unreached
        .iter()
        .map(UnreachablePort::to_string)
        .collect::<Vec<_>>()
        .join(", ")
}

/// Asks every entrypoint in the background which chain it is on, until it answers, since it may start later than this
/// node. An entrypoint on another chain ends the process, unless another one has already proved to be on ours.
pub struct ChainChecks {
    chain: Chain,
    fail: Sender<anyhow::Error>,
    faults: Faults,
    running: Vec<(SocketAddr, AbortHandle)>,
}

impl ChainChecks {
    /// Must be called within a runtime. The checks go on when the result is dropped.
    pub fn start(entrypoints: &[SocketAddr], chain: Chain, fail: &Sender<anyhow::Error>, faults: &Faults) -> Self {
        let mut checks = Self {
            chain,
            fail: fail.clone(),
            faults: faults.clone(),
            running: Vec::new(),
        };
        checks.add(entrypoints, false);
        checks
    }

    /// Follows a change of addresses. A node of another cluster may have got an old one, so those are not asked any more.
    /// A new one on another chain gets only a warning, because DNS must not be able to end a running node.
    pub fn set_entrypoints(&mut self, entrypoints: &[SocketAddr]) {
        for (_, check) in self
            .running
            .extract_if(.., |(address, _)| !entrypoints.contains(address))
        {
            check.abort();
        }
        self.add(entrypoints, true);
    }

    fn add(&mut self, entrypoints: &[SocketAddr], only_warns: bool) {
        let agreed = Arc::new(AtomicBool::new(only_warns));
        for &entrypoint in entrypoints {
            if self.running.iter().any(|(address, _)| *address == entrypoint) {
                continue;
            }
            let check = check_chain(
                entrypoint,
                self.chain,
                Arc::clone(&agreed),
                self.fail.clone(),
                self.faults.clone(),
            );
            self.running.push((entrypoint, tokio::spawn(check).abort_handle()));
        }
    }
}

async fn check_chain(
    entrypoint: SocketAddr,
    chain: Chain,
    agreed: Arc<AtomicBool>,
    fail: Sender<anyhow::Error>,
    faults: Faults,
) {
    let judged = loop {
        let response = ask_until_answered(entrypoint, &faults).await;
        match judge(entrypoint, response, chain) {
            Err(error) if chain.restarting => {
                tracing::warn!("{error}; it may not have been restarted yet, retrying");
                tokio::time::sleep(ASK_RESTARTING).await;
            }
            judged => break judged,
        }
    };

    match judged {
        Ok(true) => {
            agreed.store(true, Ordering::Release);
            tracing::info!(%entrypoint, shred_version = chain.shred_version, "the entrypoint is on our chain");
        }
        Ok(false) => {}
        Err(error) if agreed.load(Ordering::Acquire) => tracing::warn!("{error}"),
        Err(error) => {
            let _ = fail.send(error.into()).await;
        }
    }
}

/// Whether an entrypoint is on our chain; `false` if it does not say.
fn judge(entrypoint: SocketAddr, response: IpEchoResponse, chain: Chain) -> Result<bool, JoinError> {
    let ours = chain.shred_version;
    match response.shred_version.filter(|version| *version != 0) {
        None => Ok(false),
        Some(theirs) if theirs == ours => Ok(true),
        Some(theirs) => Err(JoinError::Entrypoint {
            entrypoint,
            theirs,
            ours,
            genesis: chain.genesis,
        }),
    }
}

async fn ask_until_answered(entrypoint: SocketAddr, faults: &Faults) -> IpEchoResponse {
    let mut wait = ASK_FIRST;
    loop {
        if faults.refuses_address(Flow::Gossip, entrypoint) {
            tokio::time::sleep(ASK_FIRST).await;
            continue;
        }
        let asked = tokio::task::spawn_blocking(move || ip_echo::ask(entrypoint, &[], &[])).await;
        match asked {
            Ok(Ok(response)) => return response,
            Ok(Err(error @ (EchoError::Http { .. } | EchoError::Foreign { .. }))) => tracing::warn!("{error}"),
            Ok(Err(error)) => tracing::debug!("{error}"),
            Err(_) => {}
        }
        tokio::time::sleep(wait).await;
        wait = (wait * 2).min(ASK_LAST);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::entrypoints::Entrypoint;
    use std::net::Ipv4Addr;

    const HERE: IpAddr = IpAddr::V4(Ipv4Addr::LOCALHOST);
    const CHAIN: Chain = Chain {
        genesis: Hash::new_from_array([3; 32]),
        shred_version: 7,
        rules: sundog_runtime::Rules::V4_4,
        restarting: false,
    };

    fn settings() -> Settings {
        Settings {
            entrypoints: Some(Vec::new()),
            ..Settings::default()
        }
    }

    fn free_sockets() -> Sockets {
        Sockets::bind(Default::default(), Default::default(), HERE, &Default::default()).expect("free ports")
    }

    #[test]
    fn another_genesis_or_shred_version_than_expected_is_refused_by_name() {
        let check = |settings: &Settings| check_expected(settings, CHAIN.genesis, 7).map_err(|e| e.to_string());
        assert_eq!(check(&settings()), Ok(()));
        let hash = |hash: String| Settings {
            expected_genesis_hash: Some(hash),
            ..settings()
        };
        assert_eq!(check(&hash(CHAIN.genesis.to_string())), Ok(()));
        let error = check(&hash(Hash::default().to_string())).unwrap_err();
        assert!(
            error.starts_with("genesis mismatch") && error.contains("--genesis"),
            "{error}"
        );
        let version = |version| Settings {
            expected_shred_version: Some(version),
            ..settings()
        };
        assert_eq!(check(&version(7)), Ok(()));
        let error = check(&version(8)).unwrap_err();
        assert!(
            error.starts_with("shred version mismatch") && error.contains("hard fork"),
            "{error}"
        );
    }

    #[test]
    fn an_entrypoint_on_another_chain_is_told_from_one_that_does_not_say() {
        let told = |shred_version| {
            judge(
                ([10, 0, 0, 1], 8_000).into(),
                IpEchoResponse {
                    public_ip: HERE,
                    shred_version,
                },
                CHAIN,
            )
        };
        assert!(matches!(told(Some(7)), Ok(true)));
        assert!(matches!(told(None), Ok(false)) && matches!(told(Some(0)), Ok(false)));
        let error = told(Some(8)).unwrap_err().to_string();
        for part in [
            "10.0.0.1:8000",
            "8, but this node has 7",
            "a different genesis",
            "hard fork",
            "--genesis",
            "--entrypoint",
        ] {
            assert!(error.contains(part), "{part} is missing in {error}");
        }
    }

    #[test]
    fn every_address_bound_and_nobody_to_ask_is_an_error_with_the_remedy() {
        let every = IpAddr::V4(Ipv4Addr::UNSPECIFIED);
        let error = public_address(&settings(), every).unwrap_err().to_string();
        assert!(error.contains("--public-address"), "{error}");
        let given = Settings {
            public_address: Some([198, 51, 100, 7].into()),
            ..settings()
        };
        assert_eq!(
            public_address(&given, every).expect("given"),
            IpAddr::from([198, 51, 100, 7])
        );
        assert_eq!(public_address(&settings(), HERE).expect("bound"), HERE);
    }

    #[test]
    fn on_one_machine_ports_are_not_checked() {
        let sockets = free_sockets();
        let nobody = Settings {
            entrypoints: Some(vec![Entrypoint::Address((HERE, 9).into())]),
            ..settings()
        };
        check_ports(&nobody, &sockets, HERE).expect("not checked");
        check_ports(
            &Settings {
                port_check: Some(true),
                ..nobody
            },
            &sockets,
            HERE,
        )
        .expect("nobody answers");
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 1)]
    async fn a_port_that_no_byte_gets_through_to_is_named_with_its_setting() {
        let sockets = free_sockets();
        sockets.tvu.connect("127.0.0.1:9").expect("it hears nobody else");
        let port = sockets.tvu.local_addr().expect("bound").port();
        let echo = tokio::net::TcpListener::bind("127.0.0.1:0").await.expect("a free port");
        let entrypoint = echo.local_addr().expect("bound");
        tokio::spawn(ip_echo::serve(echo, 7, Arc::default()));
        let settings = Settings {
            entrypoints: Some(vec![Entrypoint::Address(entrypoint)]),
            port_check: Some(true),
            ..settings()
        };
        let checked = tokio::task::spawn_blocking(move || check_ports(&settings, &sockets, HERE));
        let error = checked.await.expect("no panic").unwrap_err().to_string();
        let named = format!("UDP port {port} (--tvu-port) cannot be reached");
        assert!(error.contains(&named) && error.contains("--port-check"), "{error}");
    }

    #[tokio::test]
    async fn another_chain_at_a_former_or_later_address_does_not_end_the_process() {
        for (at_start, later) in [(true, true), (true, false), (false, true)] {
            let echo = tokio::net::TcpListener::bind("127.0.0.1:0").await.expect("a free port");
            let entrypoints = [echo.local_addr().expect("bound")];
            tokio::spawn(ip_echo::serve(echo, 8, Arc::default()));

            let (fail, mut failed) = tokio::sync::mpsc::channel(1);
            let listed = |is_listed| if is_listed { &entrypoints[..] } else { &[] };
            let mut checks = ChainChecks::start(listed(at_start), CHAIN, &fail, &Faults::off());
            checks.set_entrypoints(listed(later));
            drop((fail, checks));
            assert_eq!(failed.recv().await.is_some(), at_start && later);
        }
    }
}
