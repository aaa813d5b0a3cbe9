//! Passes JSON-RPC on to a node, and makes `getClusterNodes` list the client's routes in place of the nodes' addresses.

use crate::route::{Route, Routes, Service};
use bytes::Bytes;
use http_body_util::{BodyExt as _, Either, Full, Limited};
use hyper::{Request, Response, body::Incoming, header, server::conn::http1, service::service_fn};
use hyper_util::{
    client::legacy::{Client, connect::HttpConnector},
    rt::{TokioExecutor, TokioIo},
};
use serde_json::Value;
use std::{error::Error, sync::Arc};
use sundog_types::lock;
use tokio::io::DuplexStream;

const METHOD: &str = "getClusterNodes";
/// The most bytes of a request, and of a response that is rewritten. A node refuses far shorter requests by itself.
const BODY_BYTES_MAX: usize = 64 << 20;

/// The fields of a node's entry that a client connects to.
const FIELDS: [(&str, Service); 6] = [
    ("rpc", Service::Rpc),
    ("pubsub", Service::Websocket),
    ("tpuQuic", Service::TpuQuic),
    ("tpuForwardsQuic", Service::TpuForwardsQuic),
    ("tpu", Service::TpuUdp),
    ("tpuForwards", Service::TpuUdp),
];

type Failure = Box<dyn Error + Send + Sync>;

/// The HTTP server at the node's end of one route.
pub(crate) struct Rewriter {
    routes: Routes,
    route: Arc<Route>,
    http: Client<HttpConnector, Full<Bytes>>,
}

impl Rewriter {
    pub(crate) fn new(routes: Routes, route: Arc<Route>) -> Self {
        let mut connector = HttpConnector::new();
        connector.set_nodelay(true);
        let http = Client::builder(TokioExecutor::new()).build(connector);
        Self { routes, route, http }
    }

    /// Serves one connection. If the node does not respond, the connection closes, as the node's own would.
    pub(crate) async fn serve(self: Arc<Self>, connection: DuplexStream) {
        let service = service_fn(|request| self.respond(request));
        let _ = http1::Builder::new()
            .serve_connection(TokioIo::new(connection), service)
            .await;
    }

    async fn respond(&self, request: Request<Incoming>) -> Result<Response<Either<Incoming, Full<Bytes>>>, Failure> {
        let (mut head, body) = request.into_parts();
        let body = Limited::new(body, BODY_BYTES_MAX).collect().await?.to_bytes();
        let ids = ids_of_listings(&body);

        let node = self.route.target(Service::Rpc).ok_or("the node has no RPC port")?;
        let path = head.uri.path_and_query().map_or("/", |path| path.as_str());
        head.uri = format!("http://{node}{path}").parse()?;
        head.headers.remove(header::TRANSFER_ENCODING);
        if !ids.is_empty() {
            head.headers.remove(header::ACCEPT_ENCODING);
        }
        let response = self.http.request(Request::from_parts(head, Full::new(body))).await?;
        if ids.is_empty() || !response.status().is_success() {
            return Ok(response.map(Either::Left));
        }

        let (mut head, body) = response.into_parts();
        let body = Limited::new(body, BODY_BYTES_MAX).collect().await?.to_bytes();
        let mut answers: Value = serde_json::from_slice(&body)?;
        self.rewrite(&mut answers, &ids);
        head.headers.remove(header::CONTENT_LENGTH);
        head.headers.remove(header::TRANSFER_ENCODING);
        Ok(Response::from_parts(
            head,
            Either::Right(Full::from(answers.to_string())),
        ))
    }

    /// Rewrites the answers with these ids, in a single response or in a batch.
    fn rewrite(&self, answers: &mut Value, ids: &[Value]) {
        let answers = match answers {
            Value::Array(batch) => batch.as_mut_slice(),
            single => std::slice::from_mut(single),
        };

        let routes = lock(&self.routes);
        for answer in answers.iter_mut().filter(|answer| ids.contains(&answer["id"])) {
            for entry in answer
                .get_mut("result")
                .and_then(Value::as_array_mut)
                .into_iter()
                .flatten()
            {
                if let Some(route) = routes.iter().find(|route| entry["pubkey"] == *lock(&route.identity)) {
                    redirect(entry, route);
                }
            }
        }
    }
}

/// Replaces a node's addresses with its route's, and makes the route lead to them.
fn redirect(entry: &mut Value, route: &Route) {
    for (field, service) in FIELDS {
        let Some(target) = entry[field].as_str().and_then(|text| text.parse().ok()) else {
            continue;
        };
        // Gossip may still list a restarted node's old ports, so it only supplies those that the localnet does not know.
        if matches!(service, Service::TpuForwardsQuic | Service::TpuUdp) || route.target(service).is_none() {
            route.set_target(service, target);
        }
        entry[field] = route.port(service).to_string().into();
    }
}

/// The ids of the calls to `getClusterNodes` in a request, which may be a batch.
fn ids_of_listings(body: &[u8]) -> Vec<Value> {
    let calls = match serde_json::from_slice(body) {
        Ok(Value::Array(batch)) => batch,
        Ok(single) => vec![single],
        Err(_) => Vec::new(),
    };
    let listings = calls.iter().filter(|call| call["method"] == METHOD);
    listings.filter_map(|call| call.get("id").cloned()).collect()
}
