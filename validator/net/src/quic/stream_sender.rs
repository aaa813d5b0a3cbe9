//! Sends transactions, one on each unidirectional stream (protocol/gulfstream.md#tpu).

use super::Port;
use crate::traffic::{SendFailure, Traffic, TrafficKind};
use bytes::Bytes;
use quinn::{Connection, WriteError};
use std::{
    collections::HashMap,
    sync::{Arc, Mutex},
    time::Duration,
};
use sundog_types::lock;
use tokio::{runtime::Handle, sync::Semaphore, time::timeout};

/// The most transactions that wait for a stream, over all connections: 20 MB.
const QUEUED_MAX: usize = 16_384;

/// Writes each batch of transactions in a task of its own, because a peer limits how many streams may be open.
pub(super) struct StreamSender {
    /// One permit for each transaction that may wait.
    capacity: Arc<Semaphore>,
    /// A fair lock for each connection with waiting batches, by quinn's stable id. [`QUEUED_MAX`] bounds their number.
    send_locks: Mutex<HashMap<usize, Arc<Semaphore>>>,
    batch_timeout: Duration,
    traffic: Arc<Traffic>,
    runtime: Handle,
}

impl StreamSender {
    pub(crate) fn new(port: &Port, runtime: Handle) -> Self {
        Self {
            capacity: Arc::new(Semaphore::new(QUEUED_MAX)),
            send_locks: Mutex::default(),
            batch_timeout: port.limits.stream_wait,
            traffic: Arc::clone(&port.traffic),
            runtime,
        }
    }

    /// The number of transactions in batches that have not finished.
    pub(crate) fn queued(&self) -> usize {
        QUEUED_MAX - self.capacity.available_permits()
    }

    /// Queues a batch, or drops all of it if it does not fit. Never blocks.
    pub(crate) fn send(&self, connection: &Connection, transactions: Vec<Bytes>) {
        let mut unsent = transactions.len();
        let permits = u32::try_from(unsent).unwrap_or(u32::MAX);
        let Ok(reservation) = Arc::clone(&self.capacity).try_acquire_many_owned(permits) else {
            self.traffic.lose(SendFailure::SlowPeer, unsent);
            return;
        };

        let send_lock = self.send_lock(connection);
        let connection = connection.clone();
        let traffic = Arc::clone(&self.traffic);
        let batch_timeout = self.batch_timeout;
        self.runtime.spawn(async move {
            let write_batch = async {
                let _guard = send_lock.acquire().await;
                for transaction in transactions {
                    let len = transaction.len();
                    if write_stream(&connection, transaction).await.is_err() {
                        break;
                    }
                    traffic.count(TrafficKind::TpuQuicOut, len);
                    unsent -= 1;
                }
            };
            let _ = timeout(batch_timeout, write_batch).await;

            traffic.lose(SendFailure::Unreachable, unsent);
            drop(reservation);
        });
    }

    /// The lock that orders a connection's batches. If they raced for streams, one could starve until it timed out.
    fn send_lock(&self, connection: &Connection) -> Arc<Semaphore> {
        let mut send_locks = lock(&self.send_locks);
        // A lock that only this map refers to has no batch left.
        send_locks.retain(|_, send_lock| Arc::strong_count(send_lock) > 1);
        Arc::clone(
            send_locks
                .entry(connection.stable_id())
                .or_insert_with(|| Arc::new(Semaphore::new(1))),
        )
    }
}

async fn write_stream(connection: &Connection, transaction: Bytes) -> Result<(), WriteError> {
    let mut stream = connection.open_uni().await?;
    stream.write_chunk(transaction).await?;
    stream.finish()?;
    Ok(())
}
