//! A validator's control port, on loopback. Only those who can read `admin.json` in its ledger directory may use it.
//!
//! ```text
//!   client: token  ->  node: proof  ->  client: request (JSON)  ->  node: response (JSON)
//! ```
//!
//! A request holds a secret key, so the node proves itself first: after a crash, any program may have its port.

use anyhow::{Context as _, anyhow, ensure};
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};
use solana_keypair::Keypair;
use std::{
    io::{self, Read as _, Write as _},
    net::{Ipv4Addr, Shutdown, SocketAddr, TcpStream},
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};
use sundog_storage::{files, unflushed};
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::TcpListener,
    sync::{Semaphore, oneshot},
    time::timeout,
};

/// The file in a ledger directory that holds the port and its token.
pub const FILE: &str = "admin.json";
/// The limit for that file and for each message. The largest part of either is a path.
const BYTES_MAX: u64 = 16 << 10;
/// Connections served at once. Further ones are closed.
const CONNECTIONS_MAX: usize = 16;
/// How long the handshake and the request may take.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);
/// How long a node may take to respond. It verifies its accounts as it does at startup.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(600);
/// The pause after a failed `accept`, so that running out of file descriptors causes no busy loop.
const ACCEPT_BACKOFF: Duration = Duration::from_millis(100);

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

/// Takes the report of a change, or the reason for refusing it.
pub type Responder = oneshot::Sender<Result<String, String>>;
/// A request that waits for the node.
pub type Pending = (SetIdentity, Responder);

#[derive(Serialize, Deserialize)]
struct AdminFile {
    port: u16,
    pid: u32,
    token: [u8; 32],
    proof: [u8; 32],
    /// A copy of a ledger directory must not lead to the original's node.
    ledger: String,
    service: RpcService,
}

/// What a command needs to follow the node over JSON-RPC.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct RpcService {
    pub address: SocketAddr,
    pub slot_time: Duration,
}

impl RpcService {
    /// A server that is bound to all interfaces is reached on loopback.
    #[must_use]
    pub fn new(mut address: SocketAddr, slot_time: Duration) -> Self {
        if address.ip().is_unspecified() {
            address.set_ip(Ipv4Addr::LOCALHOST.into());
        }
        Self { address, slot_time }
    }
}

fn canonical(ledger: &Path) -> io::Result<String> {
    Ok(ledger.canonicalize()?.to_string_lossy().into_owned())
}

/// An open control port. Dropping it removes its file.
pub struct AdminPort(PathBuf);

impl AdminPort {
    /// Forwards requests to the node until the runtime ends, and refuses them while `requests` is full. Clients learn
    /// `service` from the port's file.
    pub async fn open(ledger: &Path, service: RpcService, requests: flume::Sender<Pending>) -> anyhow::Result<Self> {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))
            .await
            .context("no free port on loopback")?;
        let file = Arc::new(AdminFile {
            port: listener.local_addr()?.port(),
            pid: std::process::id(),
            token: *Keypair::new().secret_bytes(),
            proof: *Keypair::new().secret_bytes(),
            ledger: canonical(ledger)?,
            service,
        });
        unflushed::write_secret(&ledger.join(FILE), &*file)?;

        let capacity = Arc::new(Semaphore::new(CONNECTIONS_MAX));
        tokio::spawn(async move {
            loop {
                let Ok((stream, _)) = listener.accept().await else {
                    tokio::time::sleep(ACCEPT_BACKOFF).await;
                    continue;
                };
                let Ok(permit) = Arc::clone(&capacity).try_acquire_owned() else {
                    continue;
                };

                let file = Arc::clone(&file);
                let requests = requests.clone();
                tokio::spawn(async move {
                    // The error is not logged, because it could quote the request.
                    let _ = serve(stream, &file, &requests).await;
                    drop(permit);
                });
            }
        });
        Ok(Self(ledger.join(FILE)))
    }
}

impl Drop for AdminPort {
    fn drop(&mut self) {
        let _ = std::fs::remove_file(&self.0);
    }
}

async fn serve(
    mut stream: tokio::net::TcpStream,
    file: &AdminFile,
    requests: &flume::Sender<Pending>,
) -> anyhow::Result<()> {
    let read = async {
        let mut token = [0; 32];
        stream.read_exact(&mut token).await?;
        // Comparing hashes reveals nothing about the token through timing.
        ensure!(Sha256::digest(token) == Sha256::digest(file.token), "wrong token");
        stream.write_all(&file.proof).await?;

        let mut request = Vec::new();
        (&mut stream).take(BYTES_MAX).read_to_end(&mut request).await?;
        Ok(request)
    };
    let request = serde_json::from_slice(&timeout(REQUEST_TIMEOUT, read).await??)?;

    let (respond, response) = oneshot::channel();
    let response = match requests.try_send((request, respond)) {
        Ok(()) => response.await?,
        Err(_) => Err("the node is busy with another set-identity; try again".to_owned()),
    };
    Ok(stream.write_all(&serde_json::to_vec(&response)?).await?)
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

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::runtime::Runtime;

    struct Node {
        ledger: tempfile::TempDir,
        requests: flume::Receiver<Pending>,
        _running: (AdminPort, Runtime),
    }

    fn node(queue: usize) -> Node {
        let ledger = tempfile::tempdir().unwrap();
        let runtime = Runtime::new().unwrap();
        let (sender, requests) = flume::bounded(queue);
        let service = RpcService::new((Ipv4Addr::LOCALHOST, 8_899).into(), Duration::from_millis(400));
        let port = runtime
            .block_on(AdminPort::open(ledger.path(), service, sender))
            .unwrap();
        Node {
            ledger,
            requests,
            _running: (port, runtime),
        }
    }

    fn request() -> SetIdentity {
        SetIdentity {
            identity: SecretKey([77; 32]),
            require_tower: true,
            require_vote_history: true,
            scope: Scope::Process,
        }
    }

    #[test]
    fn a_request_reaches_the_node_and_never_shows_its_key() {
        let node = node(1);
        let client = AdminClient::connect(node.ledger.path()).unwrap();
        let response = std::thread::spawn(|| client.set_identity(&request()).unwrap());
        let (received, respond) = node.requests.recv().unwrap();
        respond.send(Ok("done".to_owned())).unwrap();
        assert_eq!(
            (&received, response.join().unwrap().as_deref()),
            (&request(), Ok("done"))
        );
        assert!(!format!("{received:?}").contains("77"));
    }

    #[test]
    fn a_file_from_another_run_or_directory_connects_to_nothing() {
        let changes: [fn(&mut AdminFile); 3] = [
            |file| file.token[0] ^= 1,
            |file| file.proof[0] ^= 1,
            |file| file.ledger.push('2'),
        ];
        for change in changes {
            let node = node(1);
            let path = node.ledger.path().join(FILE);
            let mut file = serde_json::from_slice(&std::fs::read(&path).unwrap()).unwrap();
            change(&mut file);
            unflushed::write_secret(&path, &file).unwrap();
            let error = AdminClient::connect(node.ledger.path()).unwrap_err();
            assert!(error.to_string().starts_with("no validator responds"), "{error}");
        }
    }

    #[test]
    fn connections_and_requests_beyond_their_limits_are_refused() {
        let node = node(0);
        let connect = || AdminClient::connect(node.ledger.path());
        let mut clients: Vec<_> = (0..CONNECTIONS_MAX).map(|_| connect().unwrap()).collect();
        assert!(connect().is_err());
        assert!(
            clients
                .remove(0)
                .set_identity(&request())
                .unwrap()
                .unwrap_err()
                .contains("busy")
        );
    }
}
