//! `solana-test-validator` and `surfpool` in a suite under `sundog test`.
//!
//! The process that the suite spawns only asks the runner for a cluster, which lasts while their connection is open.
//! The runner can thus still read the chain after the suite has sent SIGKILL.

pub use crate::flags::persona::SURFPOOL;

use crate::{
    FlagLine, StartArgs,
    agave_lines::{self, Overview, STATUS_EVERY, Status},
    flags::test_validator,
};
use anyhow::{Context as _, bail};
use serde::{Deserialize, Serialize};
use std::{
    env,
    ffi::OsString,
    io::{BufRead as _, BufReader, Read as _, Write as _},
    net::{IpAddr, Ipv4Addr, Shutdown},
    os::unix::net::UnixStream,
    path::{Path, PathBuf},
    time::{Duration, Instant},
};
use sundog_client::Client;
use sundog_os::signals::BlockingSignals;
use sundog_terminal::{say, tell};

/// The programs that Sundog stands in for.
pub const PROGRAMS: [&str; 2] = [test_validator::NAME, SURFPOOL];
/// The variable with the path of the runner's socket.
pub const SOCKET: &str = "_SUNDOG_RUNNER";
/// More than any command line and environment need.
const REQUEST_BYTES_MAX: u64 = 16 << 20;

/// What a stand-in asks of the runner, as a line of JSON.
#[derive(Serialize, Deserialize)]
pub enum Request {
    Start(Box<Spawn>),
    Stop { ledger: Option<PathBuf>, port: Option<u16> },
}

/// A validator that a suite started.
#[derive(Serialize, Deserialize)]
pub struct Spawn {
    /// One of [`PROGRAMS`].
    pub program: String,
    pub flags: FlagLine,
    pub directory: PathBuf,
    pub environment: Vec<(OsString, OsString)>,
    /// An absolute path. Surfpool has no ledger.
    pub ledger: Option<PathBuf>,
    pub ip: IpAddr,
    pub rpc_port: u16,
    pub websocket_port: Option<u16>,
    /// Whether the cluster outlives the process that asked for it.
    pub is_daemon: bool,
}

/// What the runner tells a stand-in. It closes the connection once the cluster has ended.
#[derive(Serialize, Deserialize)]
pub enum Reply {
    /// The gateway's URLs, and that of a node behind it.
    Ready {
        rpc: String,
        websocket: String,
        node: String,
    },
    Failed(String),
}

impl Request {
    /// `None` if the stand-in was killed before it had asked.
    pub fn read(stream: &UnixStream) -> Option<Self> {
        let line = BufReader::new(stream.take(REQUEST_BYTES_MAX)).lines().next()?.ok()?;
        serde_json::from_str(&line).ok()
    }

    /// Sends it, and passes on the replies until `is_done` returns true or the runner hangs up.
    fn send(&self, mut is_done: impl FnMut(&Reply) -> bool) -> anyhow::Result<()> {
        // The signal that makes nodes reopen their logs may be sent to every `sundog` process.
        sundog_os::signals::ReopenSignal::listen()?;
        let mut signals = BlockingSignals::listen()?;
        let stream = UnixStream::connect(env::var_os(SOCKET).unwrap_or_default());
        let mut stream = stream.context("the `sundog test` that provides this command has ended")?;
        writeln!(stream, "{}", serde_json::to_string(self)?)?;

        let sending = stream.try_clone()?;
        std::thread::Builder::new().name("signals".into()).spawn(move || {
            signals.wait();
            let _ = sending.shutdown(Shutdown::Write);
        })?;

        for line in BufReader::new(stream).lines() {
            match serde_json::from_str(&line?)? {
                Reply::Failed(why) => bail!(why),
                reply if is_done(&reply) => break,
                Reply::Ready { .. } => {}
            }
        }
        Ok(())
    }
}

impl Reply {
    /// A stand-in that was killed needs no reply.
    pub fn send(&self, mut stream: &UnixStream) {
        let _ = writeln!(stream, "{}", serde_json::json!(self));
    }
}

/// Whether a suite under `sundog test` started this process.
pub fn is_active() -> bool {
    env::var_os(SOCKET).is_some()
}

/// Asks for a cluster, and runs until that has ended. Without a ledger, it is Surfpool's.
pub fn start(args: &StartArgs, ledger: Option<&Path>, is_start_command: bool) -> anyhow::Result<()> {
    let (started, is_daemon) = (Instant::now(), args.wait.is_some() || is_start_command);
    let spawn = Spawn {
        program: if ledger.is_some() {
            test_validator::NAME
        } else {
            SURFPOOL
        }
        .to_owned(),
        flags: args.given.clone(),
        directory: env::current_dir().context("the working directory does not exist")?,
        environment: env::vars_os().filter(|(name, _)| name != SOCKET).collect(),
        ledger: ledger.map(std::path::absolute).transpose()?,
        ip: args.bind_address.unwrap_or(Ipv4Addr::LOCALHOST.into()),
        rpc_port: args.rpc_port,
        websocket_port: args.websocket_port.filter(|port| *port != 0),
        is_daemon,
    };

    Request::Start(Box::new(spawn)).send(|reply| {
        if let Reply::Ready { rpc, websocket, node } = reply
            && !args.quiet
        {
            say(format_args!(
                "localnet ready after {:.1} s",
                started.elapsed().as_secs_f64()
            ));
            let client = Client::new(node).as_app();
            match ledger {
                Some(ledger) => agave_lines::opening(ledger.display()).into_iter().for_each(say),
                // If the node is silent, the warning below says so.
                None => agave_lines::surfpool_ready(&client).into_iter().for_each(say),
            }
            let repeats = ledger.is_some() && !is_daemon;
            if let Err(error) = announce(client, [rpc, websocket], repeats.then_some(started)) {
                tell(format_args!(
                    "warning: the validator's addresses and status cannot be shown: {error:#}"
                ));
            }
        }
        is_daemon
    })
}

/// Prints the lines of Agave's test validator that suites wait for. Given the start time, it goes on printing the status.
fn announce(client: Client, [rpc, websocket]: [&str; 2], started: Option<Instant>) -> anyhow::Result<()> {
    let overview = Overview::ask(&client)?;
    overview.lines(rpc, websocket).into_iter().for_each(say);
    let Status {
        processed,
        confirmed,
        finalized,
        ..
    } = overview.status(&client, Duration::ZERO)?;
    say(format_args!(
        "Processed Slot: {processed} | Confirmed Slot: {confirmed} | Finalized Slot: {finalized}"
    ));

    let Some(started) = started else { return Ok(()) };
    std::thread::Builder::new().name("status".into()).spawn(move || {
        loop {
            // The runner reports a node that has failed.
            overview.status(&client, started.elapsed()).into_iter().for_each(say);
            std::thread::sleep(STATUS_EVERY);
        }
    })?;
    Ok(())
}

/// Ends the clusters with this ledger, and waits for that.
pub fn stop(ledger: Option<&Path>, port: Option<u16>) -> anyhow::Result<()> {
    Request::Stop {
        ledger: ledger.map(std::path::absolute).transpose()?,
        port,
    }
    .send(|_| false)
}
