//! Reads frames from a stream: a u32 LE length, and that many bytes.

use super::Fault;
use bytes::{Bytes, BytesMut};
use std::{sync::Arc, time::Duration};
use tokio::{
    io::{AsyncRead, AsyncReadExt as _},
    sync::{OwnedSemaphorePermit, Semaphore},
    time::timeout,
};

/// The size of a frame's length prefix.
pub(crate) const LENGTH_BYTES: usize = 4;
/// Memory for a body grows in steps of this size, as it arrives.
const STEP_BYTES: usize = 64 << 10;
/// The 32 MB of steps that all accepted links share. A frame's first step is free, so requests for blocks, which are
/// small, never wait for this budget.
pub(crate) const SHARED_STEPS_MAX: usize = (32 << 20) / STEP_BYTES;
/// How long a peer may be silent. Keep-alives come far more often.
pub(crate) const IDLE_TIMEOUT: Duration = Duration::from_secs(60);
/// How long a frame may take from its length to its last byte.
pub(crate) const FRAME_TIMEOUT: Duration = Duration::from_secs(60);

/// Why no frame could be read.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum FrameError {
    /// The peer ended the stream between two frames.
    End,
    /// A body of this many bytes was announced; none of it was read.
    Oversized(u64),
    /// The link cannot be used any more.
    Fault(Fault),
}

/// Reads frames, within limits.
pub(crate) struct Frames<'a, R> {
    pub stream: R,
    pub bytes_max: usize,
    /// See [`IDLE_TIMEOUT`].
    pub idle_timeout: Duration,
    /// See [`FRAME_TIMEOUT`].
    pub frame_timeout: Duration,
    /// The memory budget that large frames share with those of other links. `None` if this link does not share it.
    pub frame_memory: Option<&'a Arc<Semaphore>>,
}

/// A frame's share of the memory budget, held until the frame is delivered.
pub(crate) type MemoryPermit = Option<OwnedSemaphorePermit>;

impl<R: AsyncRead + Unpin> Frames<'_, R> {
    /// The next frame's body, and the permit to drop once it is delivered.
    pub(crate) async fn next(&mut self) -> Result<(Bytes, MemoryPermit), FrameError> {
        let mut length = [0; LENGTH_BYTES];
        let received = match timeout(self.idle_timeout, self.stream.read(&mut length)).await {
            Ok(Ok(0)) => return Err(FrameError::End),
            Ok(Ok(received)) => received,
            Ok(Err(_)) => return Err(FrameError::Fault(Fault::Lost)),
            Err(_) => return Err(FrameError::Fault(Fault::Silent)),
        };

        timeout(self.frame_timeout, self.read_rest(length, received))
            .await
            .unwrap_or(Err(FrameError::Fault(Fault::Stalled)))
    }

    /// Finishes a frame, of whose length prefix `received` bytes have arrived.
    async fn read_rest(
        &mut self,
        mut length: [u8; LENGTH_BYTES],
        received: usize,
    ) -> Result<(Bytes, MemoryPermit), FrameError> {
        let lost = |_| FrameError::Fault(Fault::Lost);
        self.stream.read_exact(&mut length[received..]).await.map_err(lost)?;
        let claimed = u32::from_le_bytes(length);
        let length = usize::try_from(claimed).unwrap_or(usize::MAX);
        if length > self.bytes_max {
            return Err(FrameError::Oversized(claimed.into()));
        }

        // Allocate step by step, so that a peer must send the bytes to make us hold them.
        let mut body = BytesMut::new();
        let mut permit = None;
        while body.len() < length {
            let step = (length - body.len()).min(STEP_BYTES);
            if !body.is_empty() {
                self.reserve_step(&mut permit).await;
            }
            body.reserve(step);

            let end = body.len() + step;
            while body.len() < end {
                let missing = (end - body.len()) as u64;
                let read = (&mut self.stream)
                    .take(missing)
                    .read_buf(&mut body)
                    .await
                    .map_err(lost)?;
                if read == 0 {
                    return Err(FrameError::Fault(Fault::Lost));
                }
            }
        }
        Ok((body.freeze(), permit))
    }

    /// Waits until the budget allows one more step.
    async fn reserve_step(&self, permit: &mut MemoryPermit) {
        let Some(frame_memory) = self.frame_memory else { return };
        let more = Arc::clone(frame_memory)
            .acquire_owned()
            .await
            .expect("it is never closed");
        match permit {
            Some(permit) => permit.merge(more),
            None => *permit = Some(more),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::io::AsyncWriteExt as _;

    const SHORT: Duration = Duration::from_millis(20);
    const LONG: Duration = Duration::from_secs(60);

    fn frames<R>(stream: R) -> Frames<'static, R> {
        Frames {
            stream,
            bytes_max: 1 << 20,
            idle_timeout: LONG,
            frame_timeout: LONG,
            frame_memory: None,
        }
    }

    async fn read_all(bytes: &[u8]) -> (Vec<usize>, FrameError) {
        let mut frames = frames(bytes);
        let mut lengths = Vec::new();
        loop {
            match frames.next().await {
                Ok((body, _)) => lengths.push(body.len()),
                Err(why) => return (lengths, why),
            }
        }
    }

    fn frame(length: usize) -> Vec<u8> {
        [(length as u32).to_le_bytes().to_vec(), vec![7; length]].concat()
    }

    #[tokio::test]
    async fn frames_of_every_size_are_read_whole_and_in_order() {
        let lengths = vec![0, 1, 5, STEP_BYTES - 1, STEP_BYTES, STEP_BYTES + 1, 1 << 20, 0];
        let bytes: Vec<u8> = lengths.iter().flat_map(|length| frame(*length)).collect();
        assert_eq!(read_all(&bytes).await, (lengths, FrameError::End));
    }

    #[tokio::test]
    async fn a_truncated_frame_is_a_lost_connection() {
        let bytes = frame(100);
        for end in 1..bytes.len() {
            assert_eq!(
                read_all(&bytes[..end]).await,
                (vec![], FrameError::Fault(Fault::Lost)),
                "cut after {end} bytes"
            );
        }
    }

    #[tokio::test]
    async fn an_oversized_frame_is_refused_before_its_body_is_read() {
        let claim = (1u32 << 20) + 1;
        assert_eq!(
            read_all(&claim.to_le_bytes()).await,
            (vec![], FrameError::Oversized(claim.into()))
        );
        assert_eq!(
            read_all(&[0xff; 4]).await,
            (vec![], FrameError::Oversized(u32::MAX.into()))
        );
    }

    #[tokio::test]
    async fn a_silent_peer_and_a_stalled_frame_time_out() {
        let (_peer, stream) = tokio::io::duplex(64);
        let mut silent = Frames {
            idle_timeout: SHORT,
            ..frames(stream)
        };
        assert_eq!(silent.next().await.err(), Some(FrameError::Fault(Fault::Silent)));

        let (mut peer, stream) = tokio::io::duplex(64);
        peer.write_all(&frame(40)[..30]).await.expect("room");
        let mut stalled = Frames {
            frame_timeout: SHORT,
            ..frames(stream)
        };
        assert_eq!(stalled.next().await.err(), Some(FrameError::Fault(Fault::Stalled)));
    }

    #[tokio::test]
    async fn only_large_frames_use_the_shared_memory_budget() {
        let frame_memory = Arc::new(Semaphore::new(2));
        let bytes = [frame(3 * STEP_BYTES), frame(STEP_BYTES), frame(STEP_BYTES + 1)].concat();
        let mut limited = Frames {
            frame_timeout: SHORT,
            frame_memory: Some(&frame_memory),
            ..frames(&bytes[..])
        };
        let large = limited.next().await.expect("there is room for it");
        assert_eq!(frame_memory.available_permits(), 0);
        assert!(limited.next().await.is_ok(), "a small frame always has room");
        assert_eq!(
            limited.next().await.err(),
            Some(FrameError::Fault(Fault::Stalled)),
            "a large one waits"
        );
        drop(large);
        assert_eq!(frame_memory.available_permits(), 2);
    }
}
