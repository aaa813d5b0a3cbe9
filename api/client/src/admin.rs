//! The messages and the client of a validator's admin port, on loopback. Only those who can read `admin.json` in its
//! ledger directory may use it.
//!
//! ```text
//!   client: token  ->  node: proof  ->  client: request (JSON)  ->  node: response (JSON)
//! ```
//!
//! A request holds a secret key, so the node proves itself first: after a crash, any program may have its port.

use anyhow::{anyhow, ensure};
use serde::{Deserialize, Serialize};
use solana_keypair::Keypair;
use std::{
    io::{self, Read as _, Write as _},
    net::{Ipv4Addr, Shutdown, SocketAddr, TcpStream},
    path::Path,
    time::Duration,
};
use sundog_storage::files;

/// The file in a ledger directory that holds the port and its token.
pub const FILE: &str = "admin.json";
/// The limit for that file and for each message. The largest part of either is a path.
pub const BYTES_MAX: u64 = 16 << 10;
/// How long the handshake and the request may take.
pub const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);
/// How long a node may take to respond. It verifies its accounts as it does at startup.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(600);

/// A secret key that `Debug` does not show.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SecretKey([u8; 32]);

impl SecretKey {
    #[must_use]
    pub fn of(keypair: &Keypair) -> Self {
        Self(*keypair.secret_bytes())
    }

    #[must_use]
    pub fn keypair(&self) -> Keypair {
        Keypair::new_from_array(self.0)
    }
}

impl std::fmt::Debug for SecretKey {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("SecretKey(..)")
    }
}

/// Asks a node to take another identity.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SetIdentity {
    pub identity: SecretKey,
    pub require_tower: bool,
    pub require_vote_history: bool,
    pub scope: Scope,
}

/// How long a new identity lasts.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Scope {
    /// Until the process ends. The node keeps its vote account and authorized voters.
    Process,
    /// Permanently: the node stores the keypair for its supervisor, and takes this vote account with it.
    Localnet { vote_account: Option<SecretKey> },
}

/// The contents of [`FILE`].
#[derive(Serialize, Deserialize)]
pub struct AdminFile {
    pub port: u16,
    pub pid: u32,
    pub token: [u8; 32],
    pub proof: [u8; 32],
    /// A copy of a ledger directory must not lead to the original's node.
    pub ledger: String,
    pub service: RpcService,
}

/// What a command needs to follow the node over JSON-RPC.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct RpcService {
    pub address: SocketAddr,
    pub slot_time: Duration,
    /// Whether the node takes no snapshots. A node of an earlier release does not say.
    #[serde(default)]
    pub has_no_snapshots: bool,
}

impl RpcService {
    /// A server that is bound to all interfaces is reached on loopback.
    #[must_use]
    pub fn new(mut address: SocketAddr, slot_time: Duration) -> Self {
        if address.ip().is_unspecified() {
            address.set_ip(Ipv4Addr::LOCALHOST.into());
        }
        Self {
            address,
            slot_time,
            has_no_snapshots: false,
        }
    }
}

/// A ledger directory as [`AdminFile`] names it.
pub fn canonical(ledger: &Path) -> io::Result<String> {
    Ok(ledger.canonicalize()?.to_string_lossy().into_owned())
}

/// A connection to the node that runs in a ledger directory.
#[derive(Debug)]
pub struct AdminClient {
    stream: TcpStream,
    /// The node's process.
    pub pid: u32,
    /// Where it serves JSON-RPC.
    pub service: RpcService,
}

impl AdminClient {
    /// Connects, and verifies that the node is on the other end.
    pub fn connect(ledger: &Path) -> anyhow::Result<Self> {
        let absent = || {
            anyhow!(
                "no validator responds in {}; check the path, or wait until it has started",
                ledger.display()
            )
        };
        let text = files::read_if_there(&ledger.join(FILE), BYTES_MAX)?.ok_or_else(absent)?;
        let file: AdminFile = serde_json::from_slice(&text).map_err(|_| absent())?;
        ensure!(file.ledger == canonical(ledger)?, absent());

        let handshake = || {
            let address = SocketAddr::from((Ipv4Addr::LOCALHOST, file.port));
            let mut stream = TcpStream::connect_timeout(&address, REQUEST_TIMEOUT)?;
            stream.set_read_timeout(Some(REQUEST_TIMEOUT))?;
            stream.write_all(&file.token)?;

            let mut proof = [0; 32];
            stream.read_exact(&mut proof)?;
            ensure!(proof == file.proof, "wrong proof");
            Ok(stream)
        };
        Ok(Self {
            stream: handshake().map_err(|_| absent())?,
            pid: file.pid,
            service: file.service,
        })
    }

    /// Returns the node's report once the change is durable, or its refusal. An outer error means the outcome is unknown.
    pub fn set_identity(mut self, request: &SetIdentity) -> anyhow::Result<Result<String, String>> {
        let mut exchange = || -> io::Result<Result<String, String>> {
            self.stream.set_read_timeout(Some(RESPONSE_TIMEOUT))?;
            self.stream.write_all(&serde_json::to_vec(request)?)?;
            self.stream.shutdown(Shutdown::Write)?;
            Ok(serde_json::from_reader(
                io::BufReader::new(&self.stream).take(BYTES_MAX),
            )?)
        };
        let silent =
            |_| anyhow!("the node did not respond, so its identity is unknown; see its log before you continue");
        exchange().map_err(silent)
    }
}
