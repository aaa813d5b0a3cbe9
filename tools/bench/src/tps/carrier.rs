//! How transactions are sent: over QUIC to the leaders, or to JSON-RPC on several connections at once.

use base64::{Engine as _, prelude::BASE64_STANDARD};
use bytes::Bytes;
use flume::{Receiver, Sender, bounded};
use serde_json::json;
use solana_keypair::Keypair;
use std::{
    net::{SocketAddr, UdpSocket},
    sync::Arc,
    time::Instant,
};
use sundog_client::{Client, Preflight};
use sundog_net::{
    quic::{Dialer, Port, Protocol, QuicLimits},
    tls::Credentials,
    traffic::Traffic,
};
use sundog_types::{Pubkey, Signature};

/// The most transactions that are sent together: with JSON-RPC, one request holds them.
pub(super) const BATCH_MAX: usize = 64;
/// Connections to JSON-RPC, each of which waits for its answer: enough to keep a node busy.
const CONNECTIONS: usize = 4;
/// The same for single transactions, whose round trips add up.
const PREFLIGHT_CONNECTIONS: usize = 16;
/// Batches that wait for a connection, or for the leaders to allow more streams. When full, no more are made.
const UNSENT_MAX: usize = 16;
/// Answers that wait to be read. When full, the connections wait.
const ANSWERS_MAX: usize = 4_096;

/// A transaction that was sent.
#[derive(Clone, Copy)]
pub(super) struct Sent {
    pub signature: Signature,
    /// Its position in the load.
    pub number: u64,
    /// Block height after which it cannot land.
    pub last_valid: u64,
    pub at: Instant,
}

/// Transactions with their bytes.
pub(super) type Batch = Vec<(Sent, Bytes)>;

/// A batch, and which of its transactions the node accepted; `None` if it did not answer in time.
pub(super) type Answer = (Batch, Option<Vec<bool>>);

/// The way transactions are sent.
pub(super) enum Carrier {
    /// To the leaders, which send no answer.
    Quic(Arc<Dialer>),
    /// To a node that answers each one.
    Rpc {
        batches: Sender<Batch>,
        answers: Receiver<Answer>,
    },
}

impl Carrier {
    /// Sends as any client of the TPU does. Must be called inside a Tokio runtime.
    pub(super) fn quic() -> anyhow::Result<Self> {
        let credentials = Credentials::new(&Keypair::new())?;
        let socket = UdpSocket::bind(("0.0.0.0", 0))?;
        socket.set_nonblocking(true)?;
        let port = Port::open(
            Protocol::Tpu,
            &credentials,
            socket,
            Arc::new(Traffic::default()),
            QuicLimits::DEFAULT,
        )?;
        Ok(Self::Quic(Dialer::new(port)))
    }

    /// Sends with `sendTransaction`. With `preflight`, each transaction has a request of its own.
    pub(super) fn rpc(url: &str, preflight: bool) -> std::io::Result<Self> {
        let (batches, unsent) = bounded::<Batch>(UNSENT_MAX);
        let (answered, answers) = bounded(ANSWERS_MAX);
        for _ in 0..if preflight { PREFLIGHT_CONNECTIONS } else { CONNECTIONS } {
            let (client, unsent, answered) = (Client::new(url).as_app(), Receiver::clone(&unsent), answered.clone());
            std::thread::Builder::new().name("sender".into()).spawn(move || {
                for batch in unsent {
                    let accepted = submit(&client, &batch, preflight);
                    let _ = answered.send((batch, accepted));
                }
            })?;
        }
        Ok(Self::Rpc { batches, answers })
    }

    /// Whether one more batch can be sent at once.
    pub(super) fn has_room(&self) -> bool {
        match self {
            Self::Quic(dialer) => dialer.waiting() < UNSENT_MAX * BATCH_MAX,
            Self::Rpc { batches, .. } => !batches.is_full(),
        }
    }

    /// Sends a batch. Returns it if no answer will come.
    pub(super) fn send(&self, batch: Batch, leaders: &[(Pubkey, SocketAddr)]) -> Option<Batch> {
        match self {
            Self::Quic(dialer) => {
                for (identity, address) in leaders {
                    dialer.send_all(
                        *address,
                        Some(*identity),
                        batch.iter().map(|(_, bytes)| bytes.clone()).collect(),
                    );
                }
                Some(batch)
            }
            Self::Rpc { batches, .. } => {
                let _ = batches.send(batch);
                None
            }
        }
    }

    /// The next answer, if one has come.
    pub(super) fn answer(&self) -> Option<Answer> {
        if let Self::Rpc { answers, .. } = self {
            answers.try_recv().ok()
        } else {
            None
        }
    }
}

/// Which transactions the node accepted. `None` if it did not respond to a whole batch.
fn submit(client: &Client, batch: &Batch, preflight: bool) -> Option<Vec<bool>> {
    if preflight {
        let is_accepted = |bytes| client.send_transaction(bytes, Preflight::Confirmed, None).is_ok();
        return Some(batch.iter().map(|(_, bytes)| is_accepted(bytes)).collect());
    }

    let options = json!({"encoding": "base64", "skipPreflight": true, "preflightCommitment": "confirmed"});
    let calls = Vec::from_iter(batch.iter().map(|(_, bytes)| (BASE64_STANDARD.encode(bytes), &options)));
    client.call_each("sendTransaction", &calls).ok()
}
