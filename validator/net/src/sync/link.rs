//! One link: delivers incoming frames to the node, and writes the frames that the node queues.

use super::{
    Fault, Owner,
    frames::{FRAME_TIMEOUT, FrameError, Frames, IDLE_TIMEOUT, LENGTH_BYTES},
};
use crate::traffic::TrafficKind;
use bytes::Bytes;
use std::{
    pin::pin,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
    time::Duration,
};
use sundog_turbine::sync::{Input, LinkId};
use tokio::{
    io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _},
    sync::{Semaphore, mpsc, watch},
    time::timeout,
};

/// Frames that may wait to be written on a link.
const QUEUE_FRAMES_MAX: usize = 256;
/// Bytes that may wait to be written on a link, unless it is a single frame: sixteen frames of blocks, which a peer
/// on a 100 Mbit/s connection reads in six seconds.
const QUEUE_BYTES_MAX: usize = 64 << 20;
/// How long one frame may take to be written.
const WRITE_TIMEOUT: Duration = Duration::from_secs(20);
/// How long a link that is being closed may take to write its queue and to read to the end of the peer's stream.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(5);

/// The node's handle to a link. When it is dropped, the link is closed once its queue is written.
pub(crate) struct Handle {
    queue: mpsc::Sender<Queued>,
    queued: Arc<AtomicUsize>,
    /// Sending on it aborts the link. Dropping it starts a graceful close.
    abort: watch::Sender<()>,
}

/// The link's side of a [`Handle`].
pub(crate) struct Commands {
    queue: mpsc::Receiver<Queued>,
    abort: watch::Receiver<()>,
}

/// A frame's body that waits to be written. Its bytes are counted until then.
struct Queued {
    bytes: Bytes,
    link_bytes: Arc<AtomicUsize>,
    total_bytes: Arc<AtomicUsize>,
}

impl Drop for Queued {
    fn drop(&mut self) {
        self.link_bytes.fetch_sub(self.bytes.len(), Ordering::Relaxed);
        self.total_bytes.fetch_sub(self.bytes.len(), Ordering::Relaxed);
    }
}

/// The channel from the node to a new link.
pub(crate) fn channel() -> (Handle, Commands) {
    let (queue_sender, queue_receiver) = mpsc::channel(QUEUE_FRAMES_MAX);
    let (abort_sender, abort_receiver) = watch::channel(());
    let handle = Handle {
        queue: queue_sender,
        queued: Arc::default(),
        abort: abort_sender,
    };
    let commands = Commands {
        queue: queue_receiver,
        abort: abort_receiver,
    };
    (handle, commands)
}

impl Handle {
    /// Queues a frame, and adds its size to `total_bytes` until it is written. Returns false if the queue is full.
    pub(crate) fn try_queue(&self, bytes: Bytes, total_bytes: &Arc<AtomicUsize>) -> bool {
        let already_queued = self.queued.fetch_add(bytes.len(), Ordering::Relaxed);
        total_bytes.fetch_add(bytes.len(), Ordering::Relaxed);
        let fits = already_queued == 0 || already_queued + bytes.len() <= QUEUE_BYTES_MAX;

        // Built even if it does not fit, because dropping it undoes both additions.
        let frame = Queued {
            bytes,
            link_bytes: Arc::clone(&self.queued),
            total_bytes: Arc::clone(total_bytes),
        };
        if !fits {
            return false;
        }

        // A link that has just ended accepts the frame and drops it. The node is about to get its `Closed`.
        !matches!(self.queue.try_send(frame), Err(mpsc::error::TrySendError::Full(_)))
    }

    /// Bytes that wait to be written.
    pub(crate) fn queued(&self) -> usize {
        self.queued.load(Ordering::Relaxed)
    }

    /// Ends the link at once, and drops its queue.
    pub(crate) fn abort(self) {
        let _ = self.abort.send(());
    }
}

/// How a link ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Ended {
    /// One side closed it.
    Closed,
    /// The peer or the connection failed.
    Fault(Fault),
}

/// What a link needs to run.
pub(crate) struct Link<'a> {
    pub id: LinkId,
    pub owner: &'a Owner,
    pub frame_bytes_max: usize,
    pub frame_memory: Option<&'a Arc<Semaphore>>,
}

/// How to end a link once its reader or writer has stopped.
enum Stop {
    /// The link ends at once.
    Immediate(Ended),
    /// No more frames are delivered to the node, but the queue is still written.
    Graceful(Ended),
}

impl Link<'_> {
    /// Reads and writes until the link ends.
    pub(crate) async fn run(self, stream: impl AsyncRead + AsyncWrite, commands: Commands) -> Ended {
        let (mut read, write) = tokio::io::split(stream);
        let mut abort = commands.abort;
        let mut writing = pin!(self.write(write, commands.queue));
        let mut is_writer_done = false;

        let stop = tokio::select! {
            stop = self.read(&mut read) => stop,
            ended = &mut writing => {
                is_writer_done = true;
                if ended == Ended::Closed { Stop::Graceful(ended) } else { Stop::Immediate(ended) }
            }
            command = abort.changed() => match command {
                Ok(()) => Stop::Immediate(Ended::Closed),
                Err(_) => Stop::Graceful(Ended::Closed),
            },
        };
        let ended = match stop {
            Stop::Immediate(ended) => return ended,
            Stop::Graceful(ended) => ended,
        };

        // What still arrives is read and dropped. Unread bytes would make TCP reset the connection, and a refusal on
        // its way to the peer would be lost.
        let flush = async {
            if !is_writer_done {
                writing.await;
            }
        };
        let finishing = async { tokio::join!(flush, discard(read)) };
        tokio::select! {
            _ = timeout(CLOSE_TIMEOUT, finishing) => {}
            Ok(()) = abort.changed() => {}
        }
        ended
    }

    async fn read(&self, stream: impl AsyncRead + Unpin) -> Stop {
        let mut frames = Frames {
            stream,
            bytes_max: self.frame_bytes_max,
            idle_timeout: IDLE_TIMEOUT,
            frame_timeout: FRAME_TIMEOUT,
            frame_memory: self.frame_memory,
        };
        let link = self.id;

        loop {
            match frames.next().await {
                Ok((bytes, _memory_permit)) => {
                    self.owner
                        .traffic
                        .count(TrafficKind::SyncTcpIn, LENGTH_BYTES + bytes.len());
                    if !self.owner.inbox.sync(Input::Frame { link, bytes }).await {
                        return Stop::Immediate(Ended::Closed);
                    }
                }
                Err(FrameError::End) => return Stop::Immediate(Ended::Closed),
                Err(FrameError::Fault(fault)) => return Stop::Immediate(Ended::Fault(fault)),
                Err(FrameError::Oversized(bytes)) => {
                    self.owner.inbox.sync(Input::Oversized { link, bytes }).await;
                    return Stop::Graceful(Ended::Fault(Fault::Oversized));
                }
            }
        }
    }

    async fn write(&self, mut stream: impl AsyncWrite + Unpin, mut queue: mpsc::Receiver<Queued>) -> Ended {
        while let Some(frame) = queue.recv().await {
            let bytes = &frame.bytes;
            let length = u32::try_from(bytes.len()).expect("the limit of frames is below 4 GB");
            let writing = async {
                stream.write_all(&length.to_le_bytes()).await?;
                stream.write_all(bytes).await?;
                stream.flush().await
            };
            match timeout(WRITE_TIMEOUT, writing).await {
                Ok(Ok(())) => self
                    .owner
                    .traffic
                    .count(TrafficKind::SyncTcpOut, LENGTH_BYTES + bytes.len()),
                Ok(Err(_)) => return Ended::Fault(Fault::Lost),
                Err(_) => return Ended::Fault(Fault::Slow),
            }
        }

        // The node has dropped its handle, and the queue is empty.
        let _ = timeout(CLOSE_TIMEOUT, stream.shutdown()).await;
        Ended::Closed
    }
}

/// Reads and drops everything until the peer ends the stream.
async fn discard(mut stream: impl AsyncRead + Unpin) {
    let mut ignored = [0; 4_096];
    while stream.read(&mut ignored).await.is_ok_and(|read| read > 0) {}
}
