//! What a console needs of a node: its report, and the operator port if the settings name an operator.

use super::startup::Startup;
use anyhow::{Context as _, ensure};
use solana_signer::Signer as _;
use std::net::SocketAddr;
use sundog_backend::handles::shell::Shell;
use sundog_client::{
    node_report::{ChainReport, NodeReport},
    operator,
};
use sundog_net::{bound::Bound, sockets::bind_exclusively, tls::Credentials};
use sundog_server::operator::OperatorPort;

pub(super) struct RemoteControl {
    pub(super) report: NodeReport,
    pub(super) port: Option<OperatorPort>,
}

impl RemoteControl {
    /// Starts serving the operator port, if there is to be one.
    pub(super) fn open(startup: &Startup<'_>, shell: &Shell, bound: Bound) -> anyhow::Result<Self> {
        let settings = startup.settings;
        let mut chain = ChainReport::of(&startup.genesis, &startup.chain.genesis);
        chain.ledger_slots = settings.ledger_slots;
        chain.ledger_mib = match settings.ledger_mib() {
            u32::MAX => None,
            mib => Some(mib),
        };
        chain.ledger_shreds = settings.limit_ledger_size;
        let mut report = NodeReport::new(bound, chain, startup.voter.is_some());

        let operators: Vec<_> = settings.operators().iter().map(|operator| operator.0).collect();
        if operators.is_empty() {
            // Scripts set every port to 0, to run several nodes on one machine.
            if settings.operator_port.is_some_and(|port| port != 0) {
                tracing::warn!("--operator-port has no effect without --operator");
            }
            return Ok(Self { report, port: None });
        }
        ensure!(
            !operators.contains(&startup.identity.pubkey()),
            "--operator names this node's own identity; give the console a key of its own from `sundog keygen`"
        );

        let bind = |port| bind_exclusively(SocketAddr::new(settings.bind_address(), port));
        let listener = match settings.operator_port {
            Some(port) => bind(port),
            // As for the other default ports, a busy one is replaced. The console reads it from the report.
            None => bind(operator::DEFAULT_PORT).or_else(|_| bind(0)),
        };
        let listener = listener.context("cannot open the operator port; choose another with --operator-port")?;
        listener.set_nonblocking(true)?;
        let address = listener.local_addr()?;
        report.operator_port = Some(address.port());
        tracing::info!(%address, ?operators, "accepting orders from operators");

        let credentials = Credentials::new(&startup.identity)?;
        let port = OperatorPort::new(&credentials, operators, shell.faults.clone(), shell.traffic.clone())?;
        tokio::spawn(port.clone().serve(tokio::net::TcpListener::from_std(listener)?));
        Ok(Self {
            report,
            port: Some(port),
        })
    }
}
