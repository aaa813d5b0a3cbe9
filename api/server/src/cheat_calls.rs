//! What JSON-RPC over HTTP needs for cheatcodes: calls that wait for the cluster, and large bodies.

use axum::http::{HeaderMap, Uri, header};
use std::sync::Arc;
use sundog_os::kernel::priority;
use sundog_rpc::Origin;
use tokio::sync::{Semaphore, oneshot};

/// Calls that wait for the cluster or a fork's source at once, each on a thread. Further ones queue for a thread.
pub(crate) const WAITING_MAX: usize = 64;
/// Bodies beyond the usual limit that are in memory at once. Further ones queue.
pub(crate) const LARGE_BODIES_MAX: usize = 2;

/// The schemes of browser extensions. The user installed those, unlike a page that any link can open.
const EXTENSION_SCHEMES: [&str; 3] = ["chrome-extension", "moz-extension", "safari-web-extension"];
/// The explorer that a localnet links to.
const SOLANA_EXPLORER: &str = "https://explorer.solana.com";

/// Where a request comes from. Browsers send one `Origin` with every POST and WebSocket, and pages cannot forge it.
#[must_use]
pub fn origin(headers: &HeaderMap) -> Origin {
    let mut values = headers.get_all(header::ORIGIN).iter();
    let Some(value) = values.next() else {
        return Origin::Local;
    };
    if values.next().is_some() {
        return Origin::Website;
    }
    let Ok(uri) = Uri::try_from(value.as_bytes()) else {
        return Origin::Website;
    };

    match (uri.scheme_str(), uri.host()) {
        (Some(_), Some("localhost" | "127.0.0.1" | "[::1]")) => Origin::Local,
        (Some(scheme), _) if EXTENSION_SCHEMES.contains(&scheme) => Origin::WalletOrExplorer,
        _ if value == SOLANA_EXPLORER => Origin::WalletOrExplorer,
        _ => Origin::Website,
    }
}

/// Runs blocking work on a dedicated thread, so that it does not occupy a turn that other clients need. `None` if no
/// thread can be started, or the work panics.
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
    fn an_origin_is_local_a_wallet_or_the_explorer_only_if_it_matches_exactly() {
        let from = |text: &str| origin(&HeaderMap::from_iter([(header::ORIGIN, text.parse().expect("text"))]));
        assert_eq!(origin(&HeaderMap::new()), Origin::Local);
        assert_eq!(
            ["http://localhost:3000", "https://127.0.0.1", "http://[::1]:80"].map(from),
            [Origin::Local; 3]
        );

        let extensions = EXTENSION_SCHEMES.map(|scheme| format!("{scheme}://0a1b-2c3d"));
        for text in extensions.iter().map(String::as_str).chain([SOLANA_EXPLORER]) {
            assert_eq!(from(text), Origin::WalletOrExplorer, "{text}");
        }

        let lookalikes = [
            "http://localhost.example.com",
            "https://explorer.solana.com.example.com",
            "http://explorer.solana.com",
        ];
        for text in ["https://example.com", "null", "localhost", ""]
            .into_iter()
            .chain(lookalikes)
        {
            assert_eq!(from(text), Origin::Website, "{text}");
        }
    }

    #[tokio::test]
    async fn a_call_beyond_the_limit_queues_until_a_thread_is_free() {
        let threads = Arc::new(Semaphore::new(1));
        let (release, released) = std::sync::mpsc::sync_channel(1);
        let mut first = Box::pin(on_own_thread(&threads, move || released.recv().is_ok()));
        let mut second = Box::pin(on_own_thread(&threads, || true));
        assert_eq!(
            [(&mut first).now_or_never(), (&mut second).now_or_never()],
            [None, None]
        );
        release.send(()).expect("the first call waits");
        assert_eq!([first.await, second.await], [Some(true); 2]);
    }
}
