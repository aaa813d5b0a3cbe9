//! The task behind one `Subscribe` call: it encodes updates in the client's turns and within the memory budget.
//!
//! A stream reserves all the memory that a block needs before it sends any of it. If the budget refuses, the stream drops
//! the block and waits empty-handed, so streams cannot deadlock.

use crate::geyser::{
    Peer,
    batch::{BATCH_BYTES, Batch, Encoding, rest_of_message},
    filters::Filters,
    journal::estimated_bytes,
    peer::Guard,
    reader::Reader,
    updates,
};
use bytes::Bytes;
use futures_util::{
    StreamExt as _,
    stream::{self, BoxStream},
};
use std::{pin::pin, sync::Arc, time::Duration};
use sundog_rpc::Purse;
use sundog_types::Slot;
use tokio::{
    sync::{OwnedSemaphorePermit, Semaphore, mpsc},
    time::{Interval, MissedTickBehavior, sleep, timeout},
};
use yellowstone_grpc_proto::{
    geyser::{self as proto, subscribe_update::UpdateOneof as Kind},
    tonic::Status,
};

pub(crate) const PING_EVERY: Duration = Duration::from_secs(10);
/// HTTP/2 gets copies of this size, because it cannot be made to release what a stalled client has not read.
pub(crate) const PIECE_BYTES: usize = 32 << 10;
/// A stream that reserves more than this must keep reading. Below it, a client may pause until it falls off the journal.
const PAUSED_BYTES_MAX: usize = 512 << 10;
/// The slowest client reads this much in this time, as for JSON-RPC.
const READ_BYTES_MIN: usize = 256 << 10;
const READ_TIMEOUT: Duration = Duration::from_secs(10);
const BUDGET_POLL: Duration = Duration::from_millis(250);

/// Streams at a time. Each holds at most one block; further ones are refused.
pub(crate) const STREAMS_MAX: usize = 64;

pub(crate) type Messages<T> = BoxStream<'static, Result<T, Status>>;

/// An accepted `Subscribe` call.
pub(crate) struct Subscription {
    pub(crate) reader: Reader,
    pub(crate) requests: Messages<proto::SubscribeRequest>,
    /// Lets one stream at a time go outside the budget, so that a block of any size can be sent.
    pub(crate) overflow: Arc<Semaphore>,
    /// Counts the stream against the node's limit.
    pub(crate) permit: OwnedSemaphorePermit,
}

impl Subscription {
    /// Starts the task and returns the bytes of the response. Dropping them ends the task.
    pub(crate) fn start(self, peer: Arc<dyn Peer>, encoding: Encoding) -> Messages<Bytes> {
        let Self {
            reader,
            requests,
            overflow,
            permit,
        } = self;
        let (output, mut pieces) = mpsc::channel(1);
        let mut pings = tokio::time::interval(PING_EVERY);
        pings.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let task = Task {
            reader,
            overflow,
            peer: Arc::clone(&peer),
            encoding,
            pings,
            output: output.clone(),
        };
        tokio::spawn(async move {
            tokio::select! {
                () = output.closed() => {}
                () = peer.server_closing() => drop(output.send(Err(shutting_down(()))).await),
                Err(status) = task.run(requests) => drop(output.send(Err(status)).await),
            }
        });
        let permit = Arc::new(permit);
        let piece = move |bytes| {
            Bytes::from_owner(Piece {
                bytes,
                _permit: Arc::clone(&permit),
            })
        };
        stream::poll_fn(move |context| pieces.poll_recv(context).map_ok(&piece)).boxed()
    }
}

/// Unsent bytes. Their stream counts as open until they are gone, which bounds how many there are.
struct Piece {
    bytes: Vec<u8>,
    _permit: Arc<OwnedSemaphorePermit>,
}

impl AsRef<[u8]> for Piece {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

/// The first batch of the next event or block.
struct Step {
    batch: Batch,
    /// The stream's position once every batch is sent.
    reader: Reader,
    /// The most memory that is held until then.
    bytes: usize,
}

impl Step {
    fn new(mut reader: Reader, encoding: Encoding) -> Result<Self, Status> {
        let batch = encoding.batch(reader.step()?)?;
        let mut bytes = batch.bytes.len();
        if let Some(block) = reader.last_block.upgrade().filter(|_| batch.rest.is_some()) {
            // The journal's estimate leaves out long logs and inner instructions.
            let statuses = block
                .transactions
                .iter()
                .flat_map(|executed| bincode::serialized_size(&executed.meta));
            let block_bytes = estimated_bytes(&block) + statuses.sum::<u64>() as usize;
            // A later batch may hold the whole block as one message.
            bytes = block_bytes + bytes.max(BATCH_BYTES + block_bytes);
        }
        Ok(Self { batch, reader, bytes })
    }
}

/// Memory from the budget, or the overflow permit.
struct Reservation {
    bytes: usize,
    _guard: Guard,
}

impl Reservation {
    fn take(purse: &Arc<Purse>, bytes: usize) -> Option<Self> {
        Some(Self {
            bytes,
            _guard: Box::new(purse.take(bytes)?),
        })
    }
}

struct Task {
    reader: Reader,
    overflow: Arc<Semaphore>,
    peer: Arc<dyn Peer>,
    encoding: Encoding,
    pings: Interval,
    output: mpsc::Sender<Result<Vec<u8>, Status>>,
}

pub(crate) fn shutting_down<E>(_: E) -> Status {
    Status::unavailable("the node is shutting down")
}

impl Task {
    async fn run(mut self, requests: Messages<proto::SubscribeRequest>) -> Result<(), Status> {
        // A client that has closed its side keeps its stream.
        let mut requests = requests.fuse();
        loop {
            tokio::select! {
                biased;
                _ = self.pings.tick() => self.send_one(Kind::Ping(proto::SubscribeUpdatePing {})).await?,
                Some(request) = requests.next() => self.handle(request?).await?,
                () = std::future::ready(()), if self.reader.is_behind() => self.advance().await?,
                changed = self.reader.journal.changed() => changed.map_err(shutting_down)?,
            }
        }
    }

    async fn handle(&mut self, request: proto::SubscribeRequest) -> Result<(), Status> {
        if let Some(ping) = request.ping {
            return self
                .send_one(Kind::Pong(proto::SubscribeUpdatePong { id: ping.id }))
                .await;
        }
        let from = request.from_slot.map(Slot::new);
        let filters = self
            .in_turn(|| Filters::new(request).map_err(Status::invalid_argument))
            .await?;
        let listed = filters.listed_accounts();
        self.reader.ask(filters, from);

        // The stream has its position by now, so it misses nothing while a fork waits for its source.
        if !listed.is_empty() {
            let source = Arc::clone(&self.reader.source);
            let fetched = tokio::task::spawn_blocking(move || source.fetch(listed)).await;
            fetched.map_err(shutting_down)?.map_err(Status::unavailable)?;
        }
        Ok(())
    }

    /// Sends the updates of the next event or block.
    async fn advance(&mut self) -> Result<(), Status> {
        let (Step { mut batch, reader, .. }, memory) = self.reserve_step().await?;
        let limit = if memory.bytes > PAUSED_BYTES_MAX {
            READ_TIMEOUT
        } else {
            Duration::MAX
        };
        let encoding = self.encoding;
        loop {
            if let Some(sent) = self.send_unless_stalled(&batch.bytes, limit).await? {
                // A client that gets part of a message reports that instead of the status, which says where to resume.
                let end = Some(rest_of_message(&batch.bytes, sent)).filter(|end| end.len() <= PIECE_BYTES);
                let (end, status) = (end.unwrap_or_default().to_vec(), self.reader.lagged());
                drop((batch, memory));
                self.send(&end).await?;
                return Err(status);
            }
            drop(batch.bytes);
            let Some(rest) = batch.rest else { break };
            batch = self.in_turn(move || encoding.batch(rest)).await?;
        }
        self.reader = reader;
        Ok(())
    }

    /// Returns how many of the bytes were sent if the client takes longer than `limit` for [`READ_BYTES_MIN`].
    async fn send_unless_stalled(&self, bytes: &[u8], limit: Duration) -> Result<Option<usize>, Status> {
        let mut sent = 0;
        for part in bytes.chunks(READ_BYTES_MIN) {
            let send_part = async {
                for piece in part.chunks(PIECE_BYTES) {
                    self.send(piece).await?;
                    sent += piece.len();
                }
                Ok::<(), Status>(())
            };
            match timeout(limit, send_part).await {
                Ok(result) => result?,
                Err(_) => return Ok(Some(sent)),
            }
        }
        Ok(None)
    }

    async fn reserve_step(&mut self) -> Result<(Step, Reservation), Status> {
        let encoding = self.encoding;
        let mut reserved: Option<Reservation> = None;
        loop {
            let reader = self.reader.clone();
            let purse = Arc::clone(self.peer.purse());
            // The charge is made within the turn, so the number of turns bounds the memory that is not charged yet.
            let attempt = self.in_turn(move || {
                let step = Step::new(reader, encoding)?;
                let bytes = step.bytes;
                let memory = reserved
                    .filter(|memory| memory.bytes >= bytes)
                    .or_else(|| Reservation::take(&purse, bytes));
                Ok(memory.map(|memory| (step, memory)).ok_or(bytes))
            });
            match attempt.await? {
                Ok(ready) => return Ok(ready),
                Err(bytes) => reserved = Some(self.wait_for_memory(bytes).await?),
            }
        }
    }

    async fn wait_for_memory(&mut self, bytes: usize) -> Result<Reservation, Status> {
        let mut overflow = pin!(Arc::clone(&self.overflow).acquire_owned());
        loop {
            tokio::select! {
                permit = &mut overflow => return Ok(Reservation { bytes: usize::MAX, _guard: Box::new(permit) }),
                // Nothing here may wait for the client, because the permit can be assigned at any moment.
                _ = self.pings.tick(), if self.output.capacity() > 0 => {
                    self.send_one(Kind::Ping(proto::SubscribeUpdatePing {})).await?;
                }
                () = sleep(BUDGET_POLL) => {
                    if let Some(memory) = Reservation::take(self.peer.purse(), bytes) {
                        return Ok(memory);
                    }
                }
            }
        }
    }

    async fn in_turn<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> Result<T, Status> + Send + 'static,
    ) -> Result<T, Status> {
        let turn = self.peer.turn().await;
        let done = tokio::task::spawn_blocking(move || {
            let _turn = turn;
            work()
        });
        done.await.map_err(shutting_down)?
    }

    async fn send_one(&self, kind: Kind) -> Result<(), Status> {
        let mut bytes = Vec::new();
        self.encoding.append(&updates::update(Vec::new(), kind), &mut bytes)?;
        self.send(&bytes).await
    }

    async fn send(&self, bytes: &[u8]) -> Result<(), Status> {
        for piece in bytes.chunks(PIECE_BYTES) {
            let room = self
                .output
                .reserve()
                .await
                .map_err(|_| Status::cancelled("the client has disconnected"))?;
            room.send(Ok(piece.to_vec()));
        }
        Ok(())
    }
}
