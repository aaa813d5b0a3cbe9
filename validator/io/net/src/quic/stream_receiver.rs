//! Receives transactions, one on each unidirectional stream (protocol/transport.md#transactions).

use super::{
    Closing, Protocol, connection_table::Activity, inbound::Inbound, throttle::Throttle,
    transport::TRANSACTION_BYTES_MAX,
};
use crate::traffic::{Refused, TrafficKind};
use bytes::Bytes;
use futures_util::FutureExt as _;
use quinn::{ReadError, RecvStream};
use std::{pin::pin, time::Duration};
use sundog_gulfstream::{Source, bundles};
use tokio::time::timeout;

/// The most streams of one peer that are read into one batch.
const BATCH_MAX: u32 = 64;
/// How long the rest of a stream may take to arrive.
const STREAM_TIMEOUT: Duration = Duration::from_secs(2);

/// Delivers transactions to the node until the connection ends, or until the peer violates the protocol.
pub(super) async fn receive(inbound: &Inbound<'_>, throttle: &Throttle) {
    let mut batch = Batch { inbound, transactions: Vec::new() };
    while let Ok(first) = inbound.connection.accept_uni().await {
        inbound.set_activity(Activity::Busy);
        let result = batch.fill(first).await;
        batch.deliver();

        let Ok(streams) = result else {
            inbound.port.traffic.refuse(Refused::Stream);
            Closing::Stream.close(Protocol::Tpu, inbound.connection);
            return;
        };
        inbound.set_activity(Activity::Idle);

        // While we do not read, flow control holds the client back. Nodes that forward transactions are not throttled.
        if !inbound.stake().known {
            throttle.consume(streams, || inbound.inbox.client_interval()).await;
        }
    }
}

/// A stream that is empty, or longer than its peer may send.
struct InvalidStream;

/// The transactions of one peer that are delivered together. A packet may hold several, and a busy client's queue up.
struct Batch<'a> {
    inbound: &'a Inbound<'a>,
    transactions: Vec<Bytes>,
}

impl Batch<'_> {
    /// Reads `first` and the streams that have already arrived behind it. Returns the number of streams.
    async fn fill(&mut self, first: RecvStream) -> Result<u32, InvalidStream> {
        self.read(first).await?;

        let mut streams = 1;
        while streams < BATCH_MAX
            && let Some(Ok(stream)) = self.inbound.connection.accept_uni().now_or_never()
        {
            self.read(stream).await?;
            streams += 1;
        }
        Ok(streams)
    }

    /// Adds a stream's transaction to the batch. A stream that breaks off or times out is counted and skipped.
    async fn read(&mut self, mut stream: RecvStream) -> Result<(), InvalidStream> {
        let mut reading = pin!(read_transaction(&mut stream));
        let complete = match reading.as_mut().now_or_never() {
            Some(result) => result.ok(),
            None => {
                // A slow stream must not delay the transactions that were read before it.
                self.deliver();
                timeout(STREAM_TIMEOUT, reading).await.ok().and_then(Result::ok)
            }
        };
        let Some(bytes) = complete else {
            self.inbound.port.traffic.refuse(Refused::Stream);
            return Ok(());
        };

        if bytes.is_empty() || bytes.len() > size_limit(&bytes) {
            return Err(InvalidStream);
        }
        // Only a bundle can be this long, and only nodes send bundles.
        if bytes.len() > TRANSACTION_BYTES_MAX && !self.inbound.stake().known {
            return Err(InvalidStream);
        }

        self.transactions.push(Bytes::from(bytes));
        Ok(())
    }

    /// Moves the batch into the node's inbox.
    fn deliver(&mut self) {
        if self.transactions.is_empty() {
            return;
        }

        let Inbound { peer, port, inbox, .. } = *self.inbound;
        let transactions = std::mem::take(&mut self.transactions);
        for transaction in &transactions {
            port.traffic.count(TrafficKind::TpuQuicIn, transaction.len());
        }

        // A peer that gossip knows is a node that forwards transactions. Any other peer is a client.
        let source = if self.inbound.stake().known { Source::Forwarded(peer) } else { Source::Client(Some(peer)) };
        inbox.transactions(source, transactions);
    }
}

/// Reads a stream to its end, or until it exceeds its size limit. Reading in order is cheaper than quinn's
/// `read_to_end`, which sorts the chunks although there is usually just one.
async fn read_transaction(stream: &mut RecvStream) -> Result<Vec<u8>, ReadError> {
    let mut bytes = Vec::new();
    while bytes.len() <= size_limit(&bytes)
        && let Some(chunk) = stream.read_chunk(TRANSACTION_BYTES_MAX + 1, true).await?
    {
        bytes.reserve_exact(chunk.bytes.len());
        bytes.extend_from_slice(&chunk.bytes);
    }
    Ok(bytes)
}

/// The size limit, in bytes, of a stream that starts with `prefix`.
fn size_limit(prefix: &[u8]) -> usize {
    if bundles::is_message(prefix) { bundles::MESSAGE_BYTES_MAX } else { TRANSACTION_BYTES_MAX }
}
