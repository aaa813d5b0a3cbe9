//! Relays one WebSocket's messages, and injects the faults of its subscriptions.
//!
//! `disconnect` and `silence` *break* every WebSocket that is *exposed*, meaning that the code under test uses it. On a
//! silent WebSocket, test code's calls are *exempt* and still get their responses.
//!
//! The steps of the relay return `None` when the WebSocket must close.

use super::{
    AppSocket, NodeSocket,
    exempt::{ExemptCalls, is_exempt},
    pacer::NotificationPacer,
};
use crate::{
    call::Call,
    fault::{Fault, Kind},
    journal::{Exchange, RECORDED_BYTES_MAX, Traffic},
    landing,
    node_message::NodeMessage,
    origin::Origin,
    selector::Target,
    shared::Shared,
};
use axum::body::Bytes;
use futures_util::{SinkExt as _, StreamExt as _};
use serde_json::Value;
use std::sync::{Arc, atomic::Ordering};
use tokio::sync::watch;
use tokio_tungstenite::tungstenite::Message;

/// Both ends of one WebSocket. A message is read only after the one before was written, so nothing queues here.
pub(super) struct SocketRelay {
    shared: Arc<Shared>,
    /// The number that identifies this WebSocket in the journal.
    socket: u64,
    app: AppSocket,
    node: NodeSocket,
    /// Delays notifications until the primary node has their slot. `None` if this WebSocket's node is the primary one.
    pacer: Option<NotificationPacer>,
    /// Reports the faults that break WebSockets. `None` until the product uses this one, and again once it is silent,
    /// because a disconnect would rescue its app.
    breakage: Option<watch::Receiver<Option<Kind>>>,
    /// A call id, and the fault that follows its reply. The app learns that it is subscribed before anything breaks.
    fault_after_reply: Option<(Value, Fault)>,
    is_silent: bool,
    /// See [`Pool::only_forwards`](crate::pool::Pool::only_forwards).
    only_forwards: bool,
    exempt: ExemptCalls,
}

/// The end of the WebSocket that a message came from.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Side {
    App,
    Node,
}

impl SocketRelay {
    pub(crate) fn new(
        shared: Arc<Shared>,
        app: AppSocket,
        node: NodeSocket,
        node_index: usize,
        breakage: Option<watch::Receiver<Option<Kind>>>,
        only_forwards: bool,
    ) -> Self {
        let socket = shared.sockets.opened.fetch_add(1, Ordering::Relaxed);
        let pacer = if node_index == shared.pool.primary {
            None
        } else {
            Some(NotificationPacer::default())
        };
        Self {
            shared,
            socket,
            app,
            node,
            pacer,
            breakage,
            fault_after_reply: None,
            is_silent: false,
            only_forwards,
            exempt: ExemptCalls::default(),
        }
    }

    /// Relays until either end closes, or a fault disconnects it.
    pub(crate) async fn run(mut self) -> Option<()> {
        loop {
            let next = async {
                tokio::select! {
                    message = self.app.next() => (Side::App, message),
                    message = self.node.next() => (Side::Node, message),
                }
            };
            // A fault takes priority over messages, while the two ends take turns fairly.
            let (side, message) = tokio::select! {
                biased;
                Some(kind) = next_breakage(self.breakage.as_mut()) => {
                    self.handle_breakage(kind).await?;
                    continue;
                }
                next = next => next,
            };

            match message?.ok()? {
                Message::Ping(_) if side == Side::App && self.is_silent => self.discard_pong().await?,
                // The library answers pings.
                Message::Ping(_) | Message::Pong(_) | Message::Frame(_) => {}
                Message::Close(frame) => {
                    // Either end may be gone already. The flush sends the library's reply to the app's close frame.
                    let _ = self.node.close(None).await;
                    let _ = self.app.close(frame).await;
                    return self.app.flush().await.ok();
                }
                message if side == Side::App => self.relay_request(message).await?,
                message => self.relay_response(message).await?,
            }
        }
    }

    /// Silences this WebSocket, or records that it is being disconnected and returns `None`.
    async fn handle_breakage(&mut self, kind: Kind) -> Option<()> {
        if kind == Kind::Silence {
            self.is_silent = true;
            self.breakage = None;
            return Some(());
        }

        let dropped = Traffic::Dropped {
            socket: self.socket,
            at: self.shared.clock.stamp(),
        };
        self.shared.journal.add(dropped).await;
        None
    }

    /// Flushes the library's pong into a sink, because an app with a heartbeat must be able to notice the silence.
    async fn discard_pong(&mut self) -> Option<()> {
        let writer = std::mem::replace(self.app.get_mut().writer_mut(), Box::new(tokio::io::sink()));
        self.app.flush().await.ok()?;
        *self.app.get_mut().writer_mut() = writer;
        Some(())
    }

    async fn relay_request(&mut self, message: Message) -> Option<()> {
        let (origin, message) = match Origin::split_message(&message.clone().into_data()) {
            Some((origin, text)) => (Some(origin), Message::text(text)),
            None => (None, message),
        };
        let text = message.clone().into_data();
        let Some(call) = Call::parse_all(&text)
            .into_iter()
            .next()
            .filter(|_| !self.only_forwards)
        else {
            return self.node.send(message).await.ok();
        };

        let mut request = Box::new(Exchange {
            origin,
            ..Exchange::new(self.shared.clock.stamp(), text)
        });
        let fault = self.select_fault(&call, &mut request).await;
        // Without a permit, the call gets no fault.
        let (fault, _permit) = fault.zip(self.shared.try_fault_permit()).unzip();
        request.fault = fault;

        // Skipped slots belong before the first notification, and a third party's transactions among the notifications.
        inject_if_kind(&self.shared, &call, &mut request, Kind::Skip).await;
        let sent = self.node.send(message).await;
        inject_if_kind(&self.shared, &call, &mut request, Kind::Strangers).await;

        if let Some(fault) = &request.fault
            && matches!(fault.kind, Kind::Disconnect | Kind::Silence)
        {
            self.fault_after_reply = Some((call.id, fault.clone()));
        }

        let traffic = Traffic::FromApp {
            socket: self.socket,
            request,
        };
        self.shared.journal.add(traffic).await;
        sent.ok()
    }

    /// Notes whether a call is exempt from faults, and returns its fault if it subscribes.
    async fn select_fault(&mut self, call: &Call, request: &mut Exchange) -> Option<Fault> {
        let is_exempt = is_exempt(&self.shared.plan.scope, request.origin.as_deref());
        if is_exempt {
            self.exempt.add(call);
        }
        if !call.method.ends_with("Subscribe") {
            return None;
        }
        if let Some(pacer) = &mut self.pacer {
            pacer.note_subscribe(call);
        }

        // A broken WebSocket gets no further fault, but its subscriptions still take up positions.
        let is_working = !self.is_silent && self.fault_after_reply.is_none();
        let target = Target {
            has_socket: is_working,
            ..Target::default()
        };
        let fault = self.shared.count_and_select_fault(call, &target, request);
        if !is_working {
            return None;
        }

        if !is_exempt && self.breakage.is_none() {
            self.breakage = Some(self.shared.sockets.expose_after_outage(&self.shared.clock).await);
        }
        fault.filter(|fault| fault.kind.applies_to(&fault.trigger))
    }

    async fn relay_response(&mut self, message: Message) -> Option<()> {
        let text: Bytes = message.clone().into_data();
        let is_exempt = self.exempt.note_message(&text);
        if self.is_silent && !is_exempt {
            return Some(());
        }
        if let Some(pacer) = &mut self.pacer {
            pacer.await_primary(&self.shared, &text).await;
        }

        let is_reply_to = |id: &Value| serde_json::from_slice::<NodeMessage>(&text).is_ok_and(|reply| reply.id == *id);
        if let Some((_, fault)) = self.fault_after_reply.take_if(|(id, _)| is_reply_to(id)) {
            self.shared
                .sockets
                .break_all(fault.kind, self.shared.clock.deadline(fault.length));
            self.shared.holdback.note_breakage(&self.shared.clock);
        }

        // The app may exit as soon as it has the message, so the journal comes first.
        if text.len() <= RECORDED_BYTES_MAX {
            let traffic = Traffic::FromNode {
                socket: self.socket,
                at: self.shared.clock.stamp(),
                text,
            };
            self.shared.journal.add(traffic).await;
        }
        self.app.send(message).await.ok()
    }
}

/// The next fault that breaks an exposed WebSocket.
async fn next_breakage(breakage: Option<&mut watch::Receiver<Option<Kind>>>) -> Option<Kind> {
    let breakage = breakage?;
    breakage.changed().await.ok()?;
    *breakage.borrow()
}

/// Carries out a subscription's fault if it is of this kind, and forgets the fault if the cluster does not allow it.
async fn inject_if_kind(shared: &Arc<Shared>, call: &Call, request: &mut Exchange, kind: Kind) {
    let length = match &request.fault {
        Some(fault) if fault.kind == kind => fault.length,
        _ => return,
    };

    let call = call.clone();
    request.detail = shared
        .blocking(move |shared| landing::inject_chain_fault(shared, &call, kind, length))
        .await
        .flatten();
    if request.detail.is_none() && !shared.clock.has_app_ended() {
        request.fault = None;
    }
}
