//! The connections of bulk sync. Like TCP, they deliver every frame, and in order.

use super::event::Event;
use crate::engine::Engine;
use bytes::Bytes;
use std::collections::BTreeMap;
use sundog_turbine::sync::{Input, LinkId};
use sundog_types::Now;

/// All open connections. Each has two ends, and a node knows a connection by the id of its own end.
#[derive(Default)]
pub(super) struct SyncLinks {
    next_id: u64,
    ends: BTreeMap<LinkId, End>,
}

struct End {
    host: usize,
    remote_host: usize,
    remote_id: LinkId,
    /// When the last frame sent from this end arrives. Nothing may overtake it.
    last_arrival: Now,
}

impl SyncLinks {
    /// Opens a connection whose handshake ends at `due`. Returns the client's end and the server's.
    pub(super) fn open(&mut self, client: usize, server: usize, due: Now) -> [LinkId; 2] {
        let client_id = LinkId::new(self.next_id);
        let server_id = LinkId::new(self.next_id + 1);
        self.next_id += 2;

        self.ends.insert(
            client_id,
            End {
                host: client,
                remote_host: server,
                remote_id: server_id,
                last_arrival: due,
            },
        );
        self.ends.insert(
            server_id,
            End {
                host: server,
                remote_host: client,
                remote_id: client_id,
                last_arrival: due,
            },
        );
        [client_id, server_id]
    }

    /// Sends a frame to the other end. It never overtakes an earlier one.
    pub(super) fn send(&mut self, link: LinkId, bytes: Bytes, engine: &mut Engine<Event>) {
        let Some(end) = self.ends.get_mut(&link) else { return };
        let due = engine.now().after(engine.delay(end.host, end.remote_host));
        end.last_arrival = end.last_arrival.max(due);
        deliver(
            engine,
            end.last_arrival,
            end.remote_host,
            Input::Frame {
                link: end.remote_id,
                bytes,
            },
        );
    }

    /// Closes a connection. Both nodes learn of it once the frames from this end have arrived.
    pub(super) fn close(&mut self, link: LinkId, engine: &mut Engine<Event>) {
        let Some(end) = self.ends.remove(&link) else { return };
        self.ends.remove(&end.remote_id);

        let due = engine.now().after(engine.delay(end.host, end.remote_host));
        let arrival = end.last_arrival.max(due);
        deliver(engine, arrival, end.remote_host, Input::Closed { link: end.remote_id });
        deliver(engine, arrival, end.host, Input::Closed { link });
    }

    pub(super) fn close_all_of(&mut self, host: usize, engine: &mut Engine<Event>) {
        let links: Vec<LinkId> = self
            .ends
            .iter()
            .filter(|(_, end)| end.host == host)
            .map(|(id, _)| *id)
            .collect();
        for link in links {
            self.close(link, engine);
        }
    }

    /// Lists each connection once, as the client's end, the client and the server.
    pub(super) fn connections(&self) -> Vec<(LinkId, usize, usize)> {
        let client_ends = self.ends.iter().filter(|(id, end)| **id < end.remote_id);
        client_ends.map(|(id, end)| (*id, end.host, end.remote_host)).collect()
    }
}

fn deliver(engine: &mut Engine<Event>, at: Now, host: usize, input: Input) {
    engine.push(
        at.since(engine.now()),
        host,
        Event::Input(sundog_node::Input::Sync(input)),
    );
}
