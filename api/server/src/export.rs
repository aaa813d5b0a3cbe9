//! Streams a chain's accounts over HTTP, as fast as the client reads them, so that a state of any size takes little memory.

use crate::cheat_calls::on_own_thread;
use axum::body::{Body, Bytes};
use std::{
    io::{self, BufWriter, Write},
    sync::Arc,
};
use sundog_rpc::Export;
use tokio::sync::{Semaphore, mpsc};

const PIECE_BYTES: usize = 128 << 10;
/// Pieces that wait for the client. When the queue is full, the export waits.
const PIECES_MAX: usize = 4;

/// The body of the response. If the export breaks off, so does the body, and the client sees an error.
pub(crate) fn body(export: Export, threads: Arc<Semaphore>) -> Body {
    let (pieces, mut received) = mpsc::channel(PIECES_MAX);
    tokio::spawn(async move {
        let mut out = BufWriter::with_capacity(PIECE_BYTES, Pieces(pieces.clone()));
        let write = move || export.write(&mut out).and_then(|()| out.flush());
        if !matches!(on_own_thread(&threads, write).await, Some(Ok(()))) {
            let _ = pieces.send(Err(io::ErrorKind::Interrupted.into())).await;
        }
    });
    Body::from_stream(futures_util::stream::poll_fn(move |context| {
        received.poll_recv(context)
    }))
}

struct Pieces(mpsc::Sender<io::Result<Bytes>>);

impl Write for Pieces {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let piece = &bytes[..bytes.len().min(PIECE_BYTES)];
        let sent = self.0.blocking_send(Ok(Bytes::copy_from_slice(piece)));
        sent.map(|()| piece.len()).map_err(|_| io::ErrorKind::BrokenPipe.into())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_full_queue_makes_the_export_wait_until_the_client_leaves() {
        let (pieces, mut received) = mpsc::channel(PIECES_MAX);
        let export = std::thread::spawn(move || Pieces(pieces).write_all(&vec![0; (PIECES_MAX + 2) * PIECE_BYTES]));
        assert_eq!(received.blocking_recv().unwrap().unwrap().len(), PIECE_BYTES);
        drop(received);
        assert_eq!(export.join().unwrap().unwrap_err().kind(), io::ErrorKind::BrokenPipe);
    }
}
