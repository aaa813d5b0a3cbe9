//! A blocking client of the WebSocket API.

use super::target::{NotServed, TIMEOUT, Target};
use anyhow::{Context as _, ensure};
use serde_json::{Value, json};
use std::{collections::VecDeque, net::TcpStream, time::Instant};
use tokio_tungstenite::tungstenite::{self, Message, WebSocket, stream::MaybeTlsStream};

/// Notifications that are kept while a response is awaited. When full, the oldest is dropped.
const UNREAD_MAX: usize = 1_024;

pub(super) struct Socket {
    socket: WebSocket<MaybeTlsStream<TcpStream>>,
    unread: VecDeque<Value>,
}

impl Socket {
    pub(super) fn open(target: &Target) -> anyhow::Result<Self> {
        let (socket, _) = tungstenite::connect(target.websocket.as_deref().ok_or(NotServed)?)?;
        if let MaybeTlsStream::Plain(stream) = socket.get_ref() {
            stream.set_read_timeout(Some(TIMEOUT))?;
        }
        Ok(Self {
            socket,
            unread: VecDeque::new(),
        })
    }

    /// Calls a method, and returns its result.
    pub(super) fn call(&mut self, method: &str, params: &Value) -> anyhow::Result<Value> {
        let request = json!({"jsonrpc": "2.0", "id": 1, "method": method, "params": params});
        self.socket.send(Message::text(request.to_string()))?;
        loop {
            let mut message = self.read()?;
            if message["id"].is_null() {
                if self.unread.len() == UNREAD_MAX {
                    self.unread.pop_front();
                }
                self.unread.push_back(message);
                continue;
            }
            if message["error"]["code"] == sundog_rpc::error::METHOD_NOT_FOUND {
                return Err(NotServed.into());
            }
            ensure!(message["error"].is_null(), "{method}: {}", message["error"]);
            return Ok(message["result"].take());
        }
    }

    /// Skips notifications until one has a result that `is_wanted`.
    pub(super) fn wait_for(&mut self, is_wanted: &dyn Fn(&Value) -> bool) -> anyhow::Result<()> {
        let started = Instant::now();
        loop {
            let message = match self.unread.pop_front() {
                Some(message) => message,
                None => self.read()?,
            };
            if is_wanted(&message["params"]["result"]) {
                return Ok(());
            }
            ensure!(started.elapsed() < TIMEOUT, "only other notifications arrived");
        }
    }

    fn read(&mut self) -> anyhow::Result<Value> {
        loop {
            if let Message::Text(text) = self.socket.read().context("no message arrived")? {
                return Ok(serde_json::from_str(&text)?);
            }
        }
    }
}
