//! A validator's admin port, on loopback. [`sundog_client::admin`] describes the protocol.

use anyhow::{Context as _, ensure};
use sha2::{Digest as _, Sha256};
use solana_keypair::Keypair;
use std::{
    net::Ipv4Addr,
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};
use sundog_client::admin::{AdminFile, BYTES_MAX, FILE, REQUEST_TIMEOUT, RpcService, SetIdentity, canonical};
use sundog_storage::unflushed;
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::TcpListener,
    sync::{Semaphore, oneshot},
    time::timeout,
};

/// Connections served at once. Further ones are closed.
const CONNECTIONS_MAX: usize = 16;
/// The pause after a failed `accept`, so that running out of file descriptors causes no busy loop.
const ACCEPT_BACKOFF: Duration = Duration::from_millis(100);

/// Takes the report of a change, or the reason for refusing it.
pub type Responder = oneshot::Sender<Result<String, String>>;
/// A request that waits for the node.
pub type Pending = (SetIdentity, Responder);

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

#[cfg(test)]
mod tests {
    use super::*;
    use sundog_client::admin::{AdminClient, Scope, SecretKey};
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
            identity: SecretKey::of(&Keypair::new_from_array([77; 32])),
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
