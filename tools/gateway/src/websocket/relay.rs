//! Passes one WebSocket's messages on, and carries out the faults of its subscriptions.

use super::{
    AppSocket, NodeSocket,
    lead::LeadLimit,
    spared::{Spared, is_spared},
};
use crate::{
    call::Call,
    dealer::Target,
    fault::{Fault, Kind},
    journal::{Exchange, RECORDED_BYTES_MAX, Traffic},
    landing,
    node_message::NodeMessage,
    origin::Origin,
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
    socket: u64,
    app: AppSocket,
    node: NodeSocket,
    /// `None` if the node is the primary one.
    lead: Option<LeadLimit>,
    /// `None` until the product uses it. A silent one stops watching, because a disconnect would rescue its app.
    breakage: Option<watch::Receiver<Option<Kind>>>,
    /// A call id, and the fault that follows its reply. The app learns that it is subscribed before anything breaks.
    due: Option<(Value, Fault)>,
    is_silent: bool,
    spared: Spared,
}

impl SocketRelay {
    pub(crate) fn new(
        shared: Arc<Shared>,
        app: AppSocket,
        node: NodeSocket,
        number: usize,
        breakage: Option<watch::Receiver<Option<Kind>>>,
    ) -> Self {
        let socket = shared.sockets.opened.fetch_add(1, Ordering::Relaxed);
        let lead = (number != shared.pool.primary).then(LeadLimit::default);
        Self {
            shared,
            socket,
            app,
            node,
            lead,
            breakage,
            due: None,
            is_silent: false,
            spared: Spared::default(),
        }
    }

    /// Relays until either end closes, or a fault disconnects it.
    pub(crate) async fn run(mut self) -> Option<()> {
        loop {
            let next = async {
                tokio::select! {
                    message = self.app.next() => (true, message),
                    message = self.node.next() => (false, message),
                }
            };
            let (from_app, message) = tokio::select! {
                biased;
                Some(kind) = broken(self.breakage.as_mut()) => {
                    self.suffer(kind).await?;
                    continue;
                }
                next = next => next,
            };

            match message?.ok()? {
                Message::Ping(_) if from_app && self.is_silent => self.discard_pong().await?,
                // The library answers pings.
                Message::Ping(_) | Message::Pong(_) | Message::Frame(_) => {}
                Message::Close(frame) => {
                    // Either end may be gone already. The flush sends the library's reply to the app's close frame.
                    let _ = self.node.close(None).await;
                    let _ = self.app.close(frame).await;
                    return self.app.flush().await.ok();
                }
                message if from_app => self.relay_request(message).await?,
                message => self.relay_response(message).await?,
            }
        }
    }

    /// `None` if the WebSocket must close.
    async fn suffer(&mut self, kind: Kind) -> Option<()> {
        if kind == Kind::Silence {
            (self.is_silent, self.breakage) = (true, None);
            return Some(());
        }
        self.shared
            .journal
            .add(Traffic::Dropped {
                socket: self.socket,
                at: self.shared.clock.stamp(),
            })
            .await;
        None
    }

    /// An app with a heartbeat must be able to notice the silence.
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
        let Some(call) = Call::parse_all(&text).into_iter().next() else {
            return self.node.send(message).await.ok();
        };
        let mut request = Box::new(Exchange {
            origin,
            ..Exchange::new(self.shared.clock.stamp(), text)
        });
        let (fault, _held) = self.admit(&call, &mut request).await.zip(self.shared.hold()).unzip();
        request.fault = fault;

        // Skipped slots belong before the first notification, and a stranger's transactions among the notifications.
        disturb(&self.shared, &call, &mut request, Kind::Skip).await;
        let sent = self.node.send(message).await;
        disturb(&self.shared, &call, &mut request, Kind::Strangers).await;
        if let Some(
            fault @ Fault {
                kind: Kind::Disconnect | Kind::Silence,
                ..
            },
        ) = &request.fault
        {
            self.due = Some((call.id, fault.clone()));
        }
        self.shared
            .journal
            .add(Traffic::FromApp {
                socket: self.socket,
                request,
            })
            .await;
        sent.ok()
    }

    /// Notes whose call it is, and returns the fault that it meets.
    async fn admit(&mut self, call: &Call, request: &mut Exchange) -> Option<Fault> {
        let is_spared = is_spared(&self.shared.plan.scope, request.origin.as_deref());
        if is_spared {
            self.spared.add(call);
        }
        if !call.method.ends_with("Subscribe") {
            return None;
        }
        if let Some(lead) = &mut self.lead {
            lead.note_subscribe(call);
        }

        let is_working = !self.is_silent && self.due.is_none();
        let fault = self.shared.fault_for(
            call,
            &Target {
                has_socket: is_working,
                ..Target::default()
            },
            request,
        );
        if !is_spared && is_working && self.breakage.is_none() {
            self.breakage = Some(self.shared.sockets.expose(&self.shared.clock).await);
        }
        fault.filter(|fault| is_working && fault.kind.applies_to(&fault.trigger))
    }

    async fn relay_response(&mut self, message: Message) -> Option<()> {
        let text: Bytes = message.clone().into_data();
        if !self.spared.claims(&text) && self.is_silent {
            return Some(());
        }
        if let Some(lead) = &mut self.lead {
            lead.admit(&self.shared, &text).await;
        }
        let is_reply_to = |id: &Value| serde_json::from_slice::<NodeMessage>(&text).is_ok_and(|reply| reply.id == *id);
        if let Some((_, fault)) = self.due.take_if(|(id, _)| is_reply_to(id)) {
            self.shared
                .sockets
                .break_all(fault.kind, self.shared.clock.deadline(fault.length));
            self.shared.holdback.note_breakage(&self.shared.clock);
        }

        // The app may exit as soon as it has the message, so the journal comes first.
        if text.len() <= RECORDED_BYTES_MAX {
            let at = self.shared.clock.stamp();
            self.shared
                .journal
                .add(Traffic::FromNode {
                    socket: self.socket,
                    at,
                    text,
                })
                .await;
        }
        self.app.send(message).await.ok()
    }
}

/// The next fault that breaks an exposed WebSocket.
async fn broken(breakage: Option<&mut watch::Receiver<Option<Kind>>>) -> Option<Kind> {
    let breakage = breakage?;
    breakage.changed().await.ok()?;
    *breakage.borrow()
}

/// Carries out a subscription's fault if it is of this kind, and forgets the fault if the cluster does not allow it.
async fn disturb(shared: &Arc<Shared>, call: &Call, request: &mut Exchange, kind: Kind) {
    let Some(&Fault { length, .. }) = request.fault.as_ref().filter(|fault| fault.kind == kind) else {
        return;
    };
    let call = call.clone();
    request.detail = shared
        .blocking(move |shared| landing::disturb(shared, &call, kind, length))
        .await
        .flatten();
    if request.detail.is_none() && !shared.clock.is_released() {
        request.fault = None;
    }
}
