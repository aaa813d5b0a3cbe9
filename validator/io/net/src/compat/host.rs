//! The released name of [`crate::http_server`].

use super::places::Seat;
use crate::{capped::Capped, http_server};
use axum::Router;
use std::{net::SocketAddr, sync::Arc};

/// Like [`http_server::serve`], with each permit wrapped in a [`Seat`].
pub async fn serve(listener: Capped, router: impl Fn(SocketAddr, &Arc<Seat>) -> Router + Send) -> std::io::Result<()> {
    http_server::serve(listener, move |from, permit| router(from, &Arc::new(Seat { permit: Arc::clone(permit) }))).await
}
