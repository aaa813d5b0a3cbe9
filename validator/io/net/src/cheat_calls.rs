//! What JSON-RPC over HTTP needs for cheatcodes: calls that wait for the cluster, and large bodies.

use axum::http::{HeaderMap, Uri, header};
use std::sync::Arc;
use sundog_platform::kernel::priority;
use tokio::sync::{Semaphore, oneshot};

/// Calls that wait for the cluster or a fork's source at once, each on a thread. Further ones queue for a thread.
pub(crate) const WAITING_MAX: usize = 64;
/// Bodies beyond the usual limit that are in memory at once. Further ones queue.
pub(crate) const LARGE_BODIES_MAX: usize = 2;

/// Whether a request comes from a web page that is not served by this machine. Browsers send `Origin` with every POST.
pub(crate) fn is_foreign(headers: &HeaderMap) -> bool {
    let is_local = |origin: &header::HeaderValue| {
        let uri = Uri::try_from(origin.as_bytes()).ok().filter(|uri| uri.scheme().is_some());
        uri.is_some_and(|uri| matches!(uri.host(), Some("localhost" | "127.0.0.1" | "[::1]")))
    };
    !headers.get_all(header::ORIGIN).iter().all(is_local)
}

/// Runs work that waits on a thread of its own, so that it holds no other client's turn. `None` if the system has no
/// thread for it.
pub(crate) async fn on_own_thread<T: Send + 'static>(
    threads: &Arc<Semaphore>,
    run: impl FnOnce() -> T + Send + 'static,
) -> Option<T> {
    let permit = Arc::clone(threads).acquire_owned().await.ok()?;
    let (done, result) = oneshot::channel();
    let thread = std::thread::Builder::new().name("cheat".into());
    let run = move || {
        priority::give_way();
        // The client may have left.
        let _ = done.send(run());
        drop(permit);
    };
    thread.spawn(run).ok()?;
    result.await.ok()
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures_util::FutureExt as _;

    #[test]
    fn only_localhost_origins_and_requests_without_an_origin_are_local() {
        let from = |origin: &str| is_foreign(&HeaderMap::from_iter([(header::ORIGIN, origin.parse().expect("text"))]));
        assert!(!is_foreign(&HeaderMap::new()));
        assert_eq!(["http://localhost:3000", "https://127.0.0.1", "http://[::1]:80"].map(from), [false; 3]);
        assert_eq!(
            ["https://example.com", "null", "localhost", "http://localhost.example.com", ""].map(from),
            [true; 5]
        );
    }

    #[tokio::test]
    async fn a_call_beyond_the_limit_queues_until_a_thread_is_free() {
        let threads = Arc::new(Semaphore::new(1));
        let (release, released) = std::sync::mpsc::sync_channel(1);
        let mut first = Box::pin(on_own_thread(&threads, move || released.recv().is_ok()));
        let mut second = Box::pin(on_own_thread(&threads, || true));
        assert_eq!([(&mut first).now_or_never(), (&mut second).now_or_never()], [None, None]);
        release.send(()).expect("the first call waits");
        assert_eq!([first.await, second.await], [Some(true); 2]);
    }
}
