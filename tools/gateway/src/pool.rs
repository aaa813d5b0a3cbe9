//! The nodes behind the gateway.

use crate::Commitment;
use anyhow::Context as _;
use axum::{
    body::Body,
    http::{HeaderMap, Request, Response, Uri, header, request::Parts, uri::Authority},
};
use hyper_util::{
    client::legacy::{self, connect::HttpConnector},
    rt::TokioExecutor,
};
use serde::Deserialize;
use serde_json::{Value, json};
use sundog_client::{Client, RequestError, SignatureStatus, WithContext};

/// Idle connections that are kept to each node. Further ones are closed.
const IDLE_CONNECTIONS_MAX: usize = 32;

/// A node of the cluster. Its position in the list is its number.
#[derive(Clone, Debug, Default)]
pub struct Node {
    pub identity: String,
    pub rpc: String,
    pub websocket: String,
    pub stake: u64,
    /// How many slots it is kept behind; 0 if it keeps up.
    pub lag: u32,
    /// Whether it accepts fault commands, which Agave does not.
    pub takes_faults: bool,
    /// Whether it fetches accounts from another cluster on demand.
    pub is_fork: bool,
}

#[derive(Deserialize)]
struct Simulation {
    err: Option<Value>,
}

pub(crate) struct Pool {
    pub nodes: Vec<Node>,
    /// The node with the most stake. It serves every request without a fault.
    pub primary: usize,
    authorities: Vec<Authority>,
    clients: Vec<Client>,
    ledger_clients: Vec<Client>,
    http: legacy::Client<HttpConnector, Body>,
}

impl Pool {
    pub(crate) fn new(nodes: Vec<Node>) -> anyhow::Result<Self> {
        // `max_by_key` returns the last maximum, so reversing makes the first node win a tie.
        let primary = (0..nodes.len())
            .rev()
            .max_by_key(|node| nodes[*node].stake)
            .context("there is no node")?;

        let mut authorities = Vec::new();
        for node in &nodes {
            let uri: Uri = node.rpc.parse()?;
            let authority = uri.authority().context("a node has no RPC address")?;
            authorities.push(authority.clone());
        }
        let clients = nodes.iter().map(|node| Client::new(&node.rpc).as_app()).collect();
        let ledger_clients = nodes.iter().map(|node| Client::new(&node.rpc)).collect();

        let mut connector = HttpConnector::new();
        connector.set_nodelay(true);
        let mut builder = legacy::Client::builder(TokioExecutor::new());
        let http = builder.pool_max_idle_per_host(IDLE_CONNECTIONS_MAX).build(connector);
        Ok(Self {
            nodes,
            primary,
            authorities,
            clients,
            ledger_clients,
            http,
        })
    }

    /// A blocking client of a node, which sees what an app sees.
    pub(crate) fn client(&self, node: usize) -> &Client {
        &self.clients[node]
    }

    /// A blocking client of the primary node that sees ledger slots and strict commitments, whatever cheats do.
    pub(crate) fn ledger(&self) -> &Client {
        &self.ledger_clients[self.primary]
    }

    /// Whether a request must reach a node as it is, without a fault or a record. Both make the gateway look up the
    /// accounts that the request names, and a fork would fetch those for us although it refuses that to a website.
    pub(crate) fn only_forwards(&self, headers: &HeaderMap) -> bool {
        self.nodes[self.primary].is_fork && sundog_server::origin_of(headers) == sundog_rpc::Origin::Website
    }

    pub(crate) fn lagging_by(&self, slots: u32) -> Option<usize> {
        self.nodes.iter().position(|node| node.lag == slots)
    }

    /// A node's slot in the ledger, which cheats do not move. 0 if it does not respond.
    pub(crate) fn ledger_slot(&self, node: usize, commitment: Commitment) -> u64 {
        self.ledger_clients[node]
            .ledger_slot(commitment.into())
            .unwrap_or_default()
            .get()
    }

    /// What a node knows about each of these signatures. `None` if it does not respond.
    pub(crate) fn statuses(&self, node: usize, signatures: &[String]) -> Option<Vec<Option<SignatureStatus>>> {
        self.client(node).signature_statuses(signatures, true).ok()
    }

    /// Simulates an app's encoded transaction on the primary node, and returns its error if it fails.
    pub(crate) fn simulate(&self, transaction: &Value, config: &Value) -> Result<Option<Value>, RequestError> {
        let params = json!([transaction, config]);
        let simulated: WithContext<Simulation> = self.client(self.primary).request("simulateTransaction", &params)?;
        Ok(simulated.value.err)
    }

    /// The commitment that a transaction has reached on a node.
    pub(crate) fn commitment_of(&self, node: usize, signature: &str) -> Option<Commitment> {
        let status = self.statuses(node, &[signature.to_owned()])?.pop()??;
        Some(status.commitment().into())
    }

    /// Sends an app's request to a node, with its headers: the node refuses cheats from foreign web pages by `Origin`.
    pub(crate) async fn forward(&self, node: usize, head: &Parts, body: Body) -> Option<Response<Body>> {
        let mut request = Request::new(body);
        *request.method_mut() = head.method.clone();
        let uri = Uri::builder().scheme("http").authority(self.authorities[node].clone());
        *request.uri_mut() = uri.path_and_query(head.uri.path_and_query()?.clone()).build().ok()?;

        *request.headers_mut() = head.headers.clone();
        for hop_by_hop in [
            header::HOST,
            header::CONNECTION,
            header::TRANSFER_ENCODING,
            header::EXPECT,
        ] {
            request.headers_mut().remove(hop_by_hop);
        }

        let response = self.http.request(request).await.ok()?;
        Some(response.map(Body::new))
    }
}
