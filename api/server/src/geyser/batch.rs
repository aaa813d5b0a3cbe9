//! Encodes updates as length-prefixed gRPC messages.
//!
//! tonic's encoder is not used for subscriptions: it runs on the I/O thread, and it keeps buffers as large as a stream's
//! largest message until the stream ends.

use crate::geyser::updates::Updates;
use flate2::{Compression, write::GzEncoder};
use std::{
    io::{self, Write as _},
    time::{Duration, Instant},
};
use yellowstone_grpc_proto::{geyser::SubscribeUpdate, prost::Message as _, tonic::Status};

/// A batch ends with the message that takes it past this size, or that starts after this time.
pub(crate) const BATCH_BYTES: usize = 128 << 10;
const BATCH_TIME: Duration = Duration::from_millis(5);

/// The compression of a response.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Encoding {
    Identity,
    Gzip,
    Zstd,
}

/// Whole messages, ready to send.
pub(crate) struct Batch {
    pub(crate) bytes: Vec<u8>,
    /// The updates that did not fit. They keep their block in memory.
    pub(crate) rest: Option<Updates>,
}

impl Encoding {
    pub(crate) fn batch(self, mut updates: Updates) -> Result<Batch, Status> {
        let started = Instant::now();
        let mut bytes = Vec::new();
        let rest = loop {
            // The time is read first, so one slow message alone completes its block and needs no second turn.
            let is_late = started.elapsed() >= BATCH_TIME;
            let Some(update) = updates.next() else { break None };
            self.append(&update, &mut bytes)?;
            if bytes.len() >= BATCH_BYTES || is_late {
                break Some(updates);
            }
        };
        bytes.shrink_to_fit();
        Ok(Batch { bytes, rest })
    }

    pub(crate) fn append(self, update: &SubscribeUpdate, bytes: &mut Vec<u8>) -> io::Result<()> {
        bytes.extend([u8::from(self != Self::Identity), 0, 0, 0, 0]);
        let start = bytes.len();
        match self {
            Self::Identity => update.encode(bytes)?,
            Self::Gzip => {
                let mut gzip = GzEncoder::new(&mut *bytes, Compression::default());
                gzip.write_all(&update.encode_to_vec())?;
                gzip.finish()?;
            }
            Self::Zstd => bytes.extend(zstd::bulk::compress(
                &update.encode_to_vec(),
                zstd::DEFAULT_COMPRESSION_LEVEL,
            )?),
        }
        let length = u32::try_from(bytes.len() - start).map_err(io::Error::other)?;
        bytes[start - size_of::<u32>()..start].copy_from_slice(&length.to_be_bytes());
        Ok(())
    }
}

/// The bytes from `offset` to the end of the message that it falls into, among messages of [`Encoding::append`].
pub(crate) fn rest_of_message(messages: &[u8], offset: usize) -> &[u8] {
    let mut end = 0;
    while end < offset {
        let &[_, a, b, c, d] = messages[end..].first_chunk().expect("every message has a header");
        end += 1 + size_of::<u32>() + u32::from_be_bytes([a, b, c, d]) as usize;
    }
    &messages[offset..end]
}
