//! Lets an HTTP client close its sending side and still get its response (RFC 9112, section 9.6).
//!
//! A server cannot tell that from a disconnect until it writes. hyper either cancels the request at once or never
//! cancels it, so this wrapper hides the end of the input for a limited time.

use std::{
    io::{self, IoSlice},
    pin::Pin,
    sync::Weak,
    task::{Context, Poll, ready},
    time::Duration,
};
use tokio::{
    io::{AsyncRead, AsyncWrite, ReadBuf},
    time::{Sleep, sleep},
};

/// A stream that reports the end of its input only once the response is sent, or has not progressed for `grace`.
pub(crate) struct HalfClosable<S> {
    stream: S,
    /// The server holds one reference, and each unanswered request another.
    requests: Weak<()>,
    grace: Duration,
    /// Set when the input has ended and the response has not progressed since.
    deadline: Option<Pin<Box<Sleep>>>,
    is_input_closed: bool,
    is_flushed: bool,
}

impl<S> HalfClosable<S> {
    pub(crate) fn new(stream: S, requests: Weak<()>, grace: Duration) -> Self {
        Self {
            stream,
            requests,
            grace,
            deadline: None,
            is_input_closed: false,
            is_flushed: true,
        }
    }

    fn is_responding(&self) -> bool {
        self.requests.strong_count() > 1
    }

    fn note_write(&mut self) {
        self.is_flushed = false;
        self.deadline = None;
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for HalfClosable<S> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let capacity = buffer.remaining();
        ready!(Pin::new(&mut self.stream).poll_read(context, buffer))?;
        let is_end_of_input = capacity > 0 && buffer.remaining() == capacity;
        if !is_end_of_input {
            return Poll::Ready(Ok(()));
        }

        // The input has ended. Hide that while a response is being written, and `poll_flush` wakes this read again.
        self.is_input_closed = true;
        if !self.is_flushed {
            return Poll::Pending;
        }
        if !self.is_responding() {
            return Poll::Ready(Ok(()));
        }

        // The client may have disconnected, so its request gets only the grace period to start or continue a response.
        let grace = self.grace;
        self.deadline
            .get_or_insert_with(|| Box::pin(sleep(grace)))
            .as_mut()
            .poll(context)
            .map(Ok)
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for HalfClosable<S> {
    fn poll_write(mut self: Pin<&mut Self>, context: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        self.note_write();
        Pin::new(&mut self.stream).poll_write(context, bytes)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        pieces: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        self.note_write();
        Pin::new(&mut self.stream).poll_write_vectored(context, pieces)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        ready!(Pin::new(&mut self.stream).poll_flush(context))?;
        if self.is_input_closed && !self.is_flushed {
            // The socket has nothing more to report, so nothing else would wake the pending read.
            context.waker().wake_by_ref();
        }
        self.is_flushed = true;
        Poll::Ready(Ok(()))
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(context)
    }
}
