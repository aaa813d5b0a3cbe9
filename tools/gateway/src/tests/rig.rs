//! A gateway with two mock nodes.

use crate::{Control, Listeners, Node, Output, call::Call, plan::Plan, scope::Scope, server::Gateway};
use axum::{
    Router,
    body::Bytes,
    http::{StatusCode, Uri},
};
use futures_util::{SinkExt as _, StreamExt as _};
use serde_json::{Value, json};
use std::{
    io::{Read as _, Write as _},
    net::{Ipv4Addr, SocketAddr, TcpStream},
    sync::{Arc, Mutex, MutexGuard},
    time::Duration,
};
use sundog_client::Client;
use sundog_faults::{Diversion, DiversionStep};
use sundog_server::limited_listener::LimitedListener;
use sundog_types::{Hash, lock};
use tokio::{net::TcpListener, runtime::Runtime};

/// What the nodes share. A block passes with every look at the clock.
#[derive(Default)]
pub(super) struct Chain {
    /// What the nodes were told, in order: each diversion, and `None` for each transaction.
    log: Vec<Option<DiversionStep>>,
    pub sends: Vec<Call>,
    pub orders: Vec<String>,
    /// The root. Every lookup table got its second entry in slot 1.
    pub root: u64,
    pub fails_preflight: bool,
    /// Whether transactions stay unconfirmed.
    pub is_stalled: bool,
    /// Whether no more blocks pass.
    pub is_halted: bool,
    height: u64,
}

fn identity(node: usize) -> String {
    sundog_types::Pubkey::new_from_array([node as u8; 32]).to_string()
}

impl Chain {
    /// Most reads return the node's number.
    fn respond(&mut self, node: usize, request: &Value) -> Value {
        if let Some(batch) = request.as_array() {
            return batch.iter().map(|member| self.respond(node, member)).collect();
        }
        let Some(call) = Call::parse_all(request.to_string().as_bytes()).pop() else {
            return Value::Null;
        };
        let mut result = match call.method.as_str() {
            "getEpochInfo" => {
                self.height += u64::from(!self.is_halted);
                let slot = self.height + 4 * self.orders.len() as u64;
                json!({
                    "absoluteSlot": slot, "blockHeight": self.height, "epoch": 0, "slotIndex": slot,
                    "slotsInEpoch": 432_000,
                })
            }
            "getSlot" => json!(1),
            "getSlotLeaders" => json!([identity(0)]),
            "getAccountInfo" if call.option("commitment") == "finalized" && self.root == 0 => {
                json!({"context": {"slot": 0}})
            }
            "getAccountInfo" => {
                let info = json!({"addresses": ["A", "B"], "lastExtendedSlot": "1", "lastExtendedSlotStartIndex": 1});
                json!({"context": {"slot": self.root}, "value": {"data": {"parsed": {"info": info}}}})
            }
            "getBalance" if call.param(0) != "A" => json!({"value": 0}),
            "getMinimumBalanceForRentExemption" => json!(890_880),
            "getLatestBlockhash" => {
                json!({"value": {"blockhash": Hash::default().to_string(), "lastValidBlockHeight": 150}})
            }
            // Each transaction so far has had a block of its own.
            "getRecentPrioritizationFees" => (0..150)
                .map(|block| json!({"prioritizationFee": if block < self.sends.len() { 10_000_000 } else { 0 }}))
                .collect(),
            "qn_estimatePriorityFees" => {
                let Ok(account) = call.param(0)["account"].as_str().unwrap_or_default().parse() else {
                    return json!({"id": call.id, "error": {"code": -32602}});
                };
                let mut sent = self.sends.iter().filter_map(Call::decode);
                let is_used = sent.any(|sent| sent.message.static_account_keys().contains(&account));
                json!({"recommended": if is_used { 10_000_000 } else { 0 }})
            }
            "getMultipleAccounts" if call.param(0)[0] != "A" => {
                json!({"value": vec![Value::Null; call.subjects().len()]})
            }
            "requestAirdrop" => json!("AIRDROP"),
            "getSignatureStatuses" if self.is_stalled => json!({"value": vec![Value::Null; call.subjects().len()]}),
            "getSignatureStatuses" => {
                json!({"value": vec![json!({"slot": 1, "confirmationStatus": "confirmed"}); call.subjects().len()]})
            }
            "simulateTransaction" if self.fails_preflight => json!({"value": {"err": "AccountNotFound"}}),
            "simulateTransaction" => json!({"value": {"err": null}}),
            "sendTransaction" if call.option("minContextSlot") == 99 => {
                return json!({"id": call.id, "error": {"code": -32016, "message": "no"}});
            }
            "sendTransaction" => {
                self.log.push(None);
                self.sends.push(call.clone());
                json!(call.transaction().map(|transaction| transaction.signature))
            }
            "sendBundle" if self.fails_preflight => {
                return json!({"id": call.id, "error": {"code": -32602, "message": "no tip"}});
            }
            "sendBundle" => json!(call.bundle_id()),
            _ => json!({"context": {"slot": 1}, "value": {"node": node}}),
        };
        if result.get("value").is_some() && result["context"].is_null() {
            result["context"] = json!({"slot": 1});
        }
        json!({"jsonrpc": "2.0", "id": call.id, "result": result})
    }
}

impl Control for Arc<Mutex<Chain>> {
    fn order(&self, line: &str) -> anyhow::Result<()> {
        lock(self).orders.push(line.to_owned());
        Ok(())
    }

    fn undo(&self, line: &str) -> anyhow::Result<()> {
        anyhow::bail!("unexpected undo: {line}")
    }

    fn divert(&self, node: usize, diversion: Diversion) -> anyhow::Result<()> {
        assert_eq!(node, 0, "the primary node accepts the transaction");
        lock(self).log.push(Some(diversion.step));
        Ok(())
    }
}

/// Gives each subscription its call's id, and then notifies all subscriptions so far. It first echoes an `Origin`.
async fn serve_websocket(stream: tokio::net::TcpStream) -> Option<()> {
    let mut origin = None;
    let note_origin = |request: &tokio_tungstenite::tungstenite::handshake::server::Request, response| {
        origin = request.headers().get("origin").cloned();
        Ok(response)
    };
    let mut socket = tokio_tungstenite::accept_hdr_async(stream, note_origin).await.ok()?;
    if let Some(origin) = origin {
        socket
            .send(json!({"origin": origin.to_str().ok()?}).to_string().into())
            .await
            .ok()?;
    }

    let mut ids = Vec::new();
    loop {
        let id = Call::parse_all(&socket.next().await?.ok()?.into_data()).pop()?.id;
        socket
            .send(json!({"id": id, "result": id}).to_string().into())
            .await
            .ok()?;
        ids.push(id);
        for id in &ids {
            socket
                .send(json!({"params": {"subscription": id}}).to_string().into())
                .await
                .ok()?;
        }
    }
}

/// Stands in for gRPC, which the gateway does not parse.
async fn echo(mut stream: tokio::net::TcpStream) -> Option<()> {
    let (mut reader, mut writer) = stream.split();
    tokio::io::copy(&mut reader, &mut writer).await.ok()?;
    Some(())
}

fn bind(runtime: &Runtime) -> (SocketAddr, TcpListener) {
    let listener = runtime.block_on(TcpListener::bind("127.0.0.1:0")).expect("a port");
    (listener.local_addr().expect("bound"), listener)
}

fn listen<F: Future<Output = Option<()>> + Send + 'static>(
    runtime: &Runtime,
    serve: fn(tokio::net::TcpStream) -> F,
) -> SocketAddr {
    let (address, listener) = bind(runtime);
    runtime.spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            tokio::spawn(serve(stream));
        }
    });
    address
}

pub(super) fn connect(url: &str) -> TcpStream {
    let stream = TcpStream::connect(url.trim_start_matches("http://")).expect("it listens");
    stream
        .set_read_timeout(Some(Duration::from_secs(120)))
        .expect("not zero");
    stream
}

/// A primary node, and one that lags by 9 slots.
pub(super) struct Rig {
    pub gateway: Gateway,
    pub url: String,
    pub grpc_url: String,
    chain: Arc<Mutex<Chain>>,
    _nodes: Runtime,
}

impl Rig {
    pub(crate) fn new(faults: &[&str]) -> Self {
        Self::within(Scope::Everything, faults)
    }

    pub(crate) fn within(scope: Scope, faults: &[&str]) -> Self {
        let runtime = Runtime::new().expect("a runtime");
        let chain = Arc::<Mutex<Chain>>::default();
        let mut nodes = Vec::new();
        for (number, lag) in [0, 9].into_iter().enumerate() {
            let chain = Arc::clone(&chain);
            let router = Router::new().fallback(move |uri: Uri, body: Bytes| async move {
                let reply = lock(&chain).respond(number, &serde_json::from_slice(&body).unwrap_or_default());
                let is_bad_request = uri.path().starts_with("/api/v1/") && reply["error"]["code"] == -32602;
                let status = if is_bad_request {
                    StatusCode::BAD_REQUEST
                } else {
                    StatusCode::OK
                };
                (status, reply.to_string())
            });
            let (address, listener) = bind(&runtime);
            let capped = LimitedListener::new(listener, 64, Duration::from_secs(60), Arc::default());
            runtime.spawn(sundog_server::http_server::serve(capped, move |_, _| router.clone()));
            nodes.push(Node {
                identity: identity(number),
                rpc: format!("http://{address}"),
                websocket: format!("ws://{}", listen(&runtime, serve_websocket)),
                lag,
                stake: u64::from(lag == 0),
                takes_faults: true,
                is_fork: false,
            });
        }

        let listeners = Listeners::bind(Ipv4Addr::LOCALHOST.into(), 0, None).expect("free ports");
        let url = listeners.rpc_url();
        let grpc_url = listeners.grpc_url();
        let plan = Plan::exactly(faults.iter().map(|fault| fault.parse().expect("a fault")).collect()).within(scope);
        let control = Box::new(Arc::clone(&chain));
        let gateway = Gateway::start(listeners, nodes, control, plan, Output::Record).expect("it starts");
        gateway
            .relay_grpc(&format!("http://{}", listen(&runtime, echo)))
            .expect("it listens");
        Self {
            gateway,
            url,
            grpc_url,
            chain,
            _nodes: runtime,
        }
    }

    pub(crate) fn call(&self, method: &str, params: &Value) -> Option<Value> {
        Client::with_timeout(&self.url, Duration::from_secs(120))
            .call(method, params)
            .ok()
    }

    /// Sends a body, and does not wait for the response.
    pub(crate) fn begin(&self, body: &str) -> TcpStream {
        self.begin_at("/", body)
    }

    fn begin_at(&self, path: &str, body: &str) -> TcpStream {
        let mut stream = connect(&self.url);
        let head = format!(
            "POST {path} HTTP/1.1\r\nhost: x\r\nconnection: close\r\ncontent-length: {}\r\n\r\n",
            body.len()
        );
        stream.write_all((head + body).as_bytes()).expect("written");
        stream
    }

    /// The whole HTTP response to a body.
    pub(crate) fn post(&self, body: &str) -> String {
        self.post_at("/", body)
    }

    pub(crate) fn post_at(&self, path: &str, body: &str) -> String {
        let mut response = String::new();
        self.begin_at(path, body).read_to_string(&mut response).expect("read");
        response
    }

    pub(crate) fn chain(&self) -> MutexGuard<'_, Chain> {
        lock(&self.chain)
    }

    pub(crate) fn take_log(&self) -> Vec<Option<DiversionStep>> {
        std::mem::take(&mut self.chain().log)
    }

    #[track_caller]
    pub(crate) fn until(&self, condition: impl FnMut() -> bool) {
        assert!(self.gateway.shared.clock.wait_until(400, condition));
    }
}
