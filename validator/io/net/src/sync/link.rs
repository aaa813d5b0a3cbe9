//! One link: hands what arrives to the node, and writes what the node hands over, until the link ends.

use super::{
    Fault, Owner,
    frames::{FRAME_TIMEOUT, Frames, IDLE_TIMEOUT, LENGTH_BYTES, NoFrame},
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
/// with a line of 100 Mbit/s reads in six seconds.
const QUEUE_BYTES_MAX: usize = 64 << 20;
/// How long one frame may take to be written.
const WRITE_TIMEOUT: Duration = Duration::from_secs(20);
/// How long a link that is being closed may take to write its queue and to read to the end of the peer's stream.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(5);

/// The node's handle to a link. When it is dropped, the link is closed once its queue is written.
pub(crate) struct Handle {
    queue: mpsc::Sender<Queued>,
    queued: Arc<AtomicUsize>,
    cut: watch::Sender<()>,
}

/// What the node asks of a link.
pub(crate) struct Commands {
    queue: mpsc::Receiver<Queued>,
    cut: watch::Receiver<()>,
}

/// A frame's body that waits to be written. Its bytes are counted until then.
struct Queued {
    bytes: Bytes,
    counts: [Arc<AtomicUsize>; 2],
}

impl Drop for Queued {
    fn drop(&mut self) {
        for count in &self.counts {
            count.fetch_sub(self.bytes.len(), Ordering::Relaxed);
        }
    }
}

/// The two ends between the node and a link.
pub(crate) fn handle() -> (Handle, Commands) {
    let (queue, queue_end) = mpsc::channel(QUEUE_FRAMES_MAX);
    let (cut, cut_end) = watch::channel(());
    (
        Handle {
            queue,
            queued: Arc::default(),
            cut,
        },
        Commands {
            queue: queue_end,
            cut: cut_end,
        },
    )
}

impl Handle {
    /// Queues a frame, and counts its bytes in `all` too. False if there is no room for it.
    pub(crate) fn queue(&self, bytes: Bytes, all: &Arc<AtomicUsize>) -> bool {
        let before = self.queued.fetch_add(bytes.len(), Ordering::Relaxed);
        all.fetch_add(bytes.len(), Ordering::Relaxed);
        let fits = before == 0 || before + bytes.len() <= QUEUE_BYTES_MAX;
        let queued = Queued {
            bytes,
            counts: [Arc::clone(&self.queued), Arc::clone(all)],
        };
        // A link that has just ended accepts the frame and drops it: the node is about to hear that it ended.
        fits && !matches!(self.queue.try_send(queued), Err(mpsc::error::TrySendError::Full(_)))
    }

    /// Bytes that wait to be written.
    pub(crate) fn queued(&self) -> usize {
        self.queued.load(Ordering::Relaxed)
    }

    /// Ends the link at once, and drops its queue.
    pub(crate) fn cut(self) {
        let _ = self.cut.send(());
    }
}

/// How a link ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Ended {
    /// Normally: one side closed it, or was told to.
    Over,
    /// By a fault, of the peer or of the connection.
    Fault(Fault),
}

/// What a link needs to run.
pub(crate) struct Link<'a> {
    pub id: LinkId,
    pub owner: &'a Owner,
    pub frame_bytes_max: usize,
    pub frame_memory: Option<&'a Arc<Semaphore>>,
}

/// Why reading and writing side by side came to an end.
enum Stop {
    /// The link ends at once.
    Ended(Ended),
    /// Nothing more is handed to the node, but what is queued is still written.
    Closing(Ended),
}

impl Link<'_> {
    /// Reads and writes until the link ends.
    pub(crate) async fn run(self, stream: impl AsyncRead + AsyncWrite, commands: Commands) -> Ended {
        let (mut read, write) = tokio::io::split(stream);
        let mut cut = commands.cut;
        let mut writing = pin!(self.write(write, commands.queue));
        let mut written = false;
        let stop = tokio::select! {
            stop = self.read(&mut read) => stop,
            ended = &mut writing => {
                written = true;
                if ended == Ended::Over { Stop::Closing(ended) } else { Stop::Ended(ended) }
            }
            command = cut.changed() => match command {
                Ok(()) => Stop::Ended(Ended::Over),
                Err(_) => Stop::Closing(Ended::Over),
            },
        };
        let ended = match stop {
            Stop::Ended(ended) => return ended,
            Stop::Closing(ended) => ended,
        };
        // What still arrives is read and dropped. Unread bytes would make TCP reset the connection, and a refusal on
        // its way to the peer would be lost.
        let flush = async {
            if !written {
                writing.await;
            }
        };
        let finishing = async { tokio::join!(flush, discard(read)) };
        tokio::select! {
            _ = timeout(CLOSE_TIMEOUT, finishing) => {}
            Ok(()) = cut.changed() => {}
        }
        ended
    }

    async fn read(&self, stream: impl AsyncRead + Unpin) -> Stop {
        let bytes_max = self.frame_bytes_max;
        let mut frames = Frames {
            stream,
            bytes_max,
            idle_timeout: IDLE_TIMEOUT,
            frame_timeout: FRAME_TIMEOUT,
            frame_memory: self.frame_memory,
        };
        loop {
            let link = self.id;
            match frames.next().await {
                Ok((bytes, _memory)) => {
                    self.owner
                        .traffic
                        .count(TrafficKind::SyncTcpIn, LENGTH_BYTES + bytes.len());
                    if !self.owner.inbox.sync(Input::Frame { link, bytes }).await {
                        return Stop::Ended(Ended::Over);
                    }
                }
                Err(NoFrame::End) => return Stop::Ended(Ended::Over),
                Err(NoFrame::Fault(fault)) => return Stop::Ended(Ended::Fault(fault)),
                Err(NoFrame::Oversized(bytes)) => {
                    self.owner.inbox.sync(Input::Oversized { link, bytes }).await;
                    return Stop::Closing(Ended::Fault(Fault::Oversized));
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
        let _ = timeout(CLOSE_TIMEOUT, stream.shutdown()).await;
        Ended::Over
    }
}

/// Reads and drops everything until the peer ends the stream.
async fn discard(mut stream: impl AsyncRead + Unpin) {
    let mut ignored = [0; 4_096];
    while stream.read(&mut ignored).await.is_ok_and(|read| read > 0) {}
}
