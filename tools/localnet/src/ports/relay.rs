//! A process that owns ports in place of `sundog test`.
//!
//! Suites end a validator by signaling whoever has a socket on its port. That must not be the runner, so a small process
//! listens there, and relays each connection to the runner's gateway.

use anyhow::{Context as _, bail};
use std::{
    io::{self, BufRead as _, BufReader, ErrorKind, Write as _},
    net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, TcpListener},
    os::unix::process::CommandExt as _,
    process::{Child, Command, Stdio},
    sync::Mutex,
};
use sundog_console::{events, server};
use sundog_net::sockets::bind_exclusively;
use sundog_types::lock;
use tokio::{io::AsyncWriteExt as _, net::TcpStream};

/// The hidden command that calls [`serve`].
pub const COMMAND: &str = "relay";
/// Connections on each address. It is above the gateway's limit, so that the gateway's policy applies first.
const CONNECTIONS_MAX: usize = 2_048;

/// A running relay. Dropping it closes its ports.
pub struct Relay(Mutex<Child>);

impl Relay {
    /// Listens on each of `ports`, and leads it to the loopback port at the same index of `targets`.
    ///
    /// # Errors
    /// If a port is taken.
    pub fn open(ip: IpAddr, ports: &[u16], targets: &[u16]) -> anyhow::Result<Self> {
        let routes = Vec::from_iter(ports.iter().map(|port| SocketAddr::new(ip, *port)).zip(targets));
        let mut command = Command::new(std::env::current_exe().context("cannot locate this executable")?);
        command
            .arg(COMMAND)
            .arg(serde_json::to_string(&routes)?)
            .env_remove(events::VARIABLE);
        // After Ctrl-C, the app may need the cluster to clean up.
        command
            .process_group(0)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::null());
        let mut child = command
            .spawn()
            .context("cannot start a process to listen on the validator's ports")?;
        let output = child.stdout.take().expect("it is piped");
        let relay = Self(Mutex::new(child));

        let mut line = String::new();
        BufReader::new(output).read_line(&mut line)?;
        let bound: Result<(), String> =
            serde_json::from_str(&line).context("the process that listens on the validator's ports has exited")?;
        bound.map(|()| relay).map_err(anyhow::Error::msg)
    }

    /// Whether somebody has ended it.
    pub fn has_ended(&self) -> bool {
        !matches!(lock(&self.0).try_wait(), Ok(None))
    }
}

impl Drop for Relay {
    fn drop(&mut self) {
        let mut child = lock(&self.0);
        let _ = child.kill();
        let _ = child.wait();
    }
}

/// The relay's process. It reports whether it listens as a line of JSON, and ends when its standard input closes.
///
/// # Errors
/// If `routes` is not what [`Relay::open`] passes.
pub fn serve(routes: &str) -> anyhow::Result<()> {
    let routes: Vec<(SocketAddr, u16)> =
        serde_json::from_str(routes).context("only `sundog test` runs this command")?;
    // The signal that makes nodes reopen their logs may be sent to every `sundog` process.
    sundog_os::signals::ReopenSignal::listen()?;

    let bound = routes
        .into_iter()
        .try_for_each(listen)
        .map_err(|error| format!("{error:#}"));
    writeln!(io::stdout(), "{}", serde_json::to_string(&bound)?)?;
    io::copy(&mut io::stdin(), &mut io::sink())?;
    Ok(())
}

fn listen((address, target): (SocketAddr, u16)) -> anyhow::Result<()> {
    let target = SocketAddr::from((Ipv4Addr::LOCALHOST, target));
    for listener in bind(address)? {
        server::spawn(
            listener,
            CONNECTIONS_MAX,
            move |client| forward(client, target),
            std::future::pending::<()>(),
        )?;
    }
    Ok(())
}

/// Also binds `::1`, to which Node may resolve `localhost`.
fn bind(address: SocketAddr) -> anyhow::Result<Vec<TcpListener>> {
    let taken = || {
        format!(
            "cannot listen on port {}; stop what uses it, or change --rpc-port",
            address.port()
        )
    };
    let mut listeners = vec![bind_exclusively(address).with_context(taken)?];
    if address.ip() == Ipv4Addr::LOCALHOST || address.ip() == Ipv4Addr::UNSPECIFIED {
        match bind_exclusively((Ipv6Addr::LOCALHOST, address.port()).into()) {
            Err(error) if error.kind() == ErrorKind::AddrInUse => bail!("{}: {error}", taken()),
            // The machine may have no IPv6.
            twin => listeners.extend(twin),
        }
    }
    Ok(listeners)
}

/// The gateway decides when a connection ends. A client that has only stopped sending still gets its response.
async fn forward(mut client: TcpStream, target: SocketAddr) -> io::Result<()> {
    let mut gateway = TcpStream::connect(target).await?;
    client.set_nodelay(true).and(gateway.set_nodelay(true))?;
    let ((mut requests, mut to_client), (mut responses, mut to_gateway)) = (client.split(), gateway.split());

    let send = async {
        // If the gateway has hung up, its last response is still to be delivered.
        let _ = tokio::io::copy(&mut requests, &mut to_gateway).await;
        let _ = to_gateway.shutdown().await;
        std::future::pending().await
    };
    tokio::select! {
        never = send => never,
        received = tokio::io::copy(&mut responses, &mut to_client) => received.map(drop),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::{io::Read as _, net::Shutdown};
    use sundog_net::port_claim::PortClaim;

    #[test]
    fn a_client_that_stops_sending_gets_its_response_and_then_the_gateways_close() {
        let (claim, gateway) = (
            PortClaim::take(68).unwrap(),
            TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap(),
        );
        let route = (
            SocketAddr::from((Ipv4Addr::LOCALHOST, claim.port(0))),
            gateway.local_addr().unwrap().port(),
        );
        listen(route).unwrap();
        assert!(format!("{:#}", listen(route).unwrap_err()).contains(&format!("port {}", claim.port(0))));

        let has_ipv6 = TcpListener::bind((Ipv6Addr::LOCALHOST, 0)).is_ok();
        let ip = if has_ipv6 {
            Ipv6Addr::LOCALHOST.into()
        } else {
            route.0.ip()
        };
        let mut client = std::net::TcpStream::connect((ip, claim.port(0))).unwrap();
        client
            .write_all(b"request")
            .and_then(|()| client.shutdown(Shutdown::Write))
            .unwrap();

        let (mut served, mut text) = (gateway.accept().unwrap().0, String::new());
        served
            .read_to_string(&mut text)
            .and_then(|_| served.write_all(b", response"))
            .unwrap();
        drop(served);
        client.read_to_string(&mut text).unwrap();
        assert_eq!(text, "request, response");
    }
}
