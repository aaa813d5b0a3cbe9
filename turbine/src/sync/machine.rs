//! The bulk sync state machine, which routes inputs between the connections, the server, the client and its downloader.

use super::links::{Due, Link};
use super::{Effect, Input, LinkId, Message, Metrics, Refusal, SyncConfig, peers::Offense, requests::BlockKey};
use super::{client::Client, connections::Connections, context::Context, downloader::Downloader, server::Server};
use crate::config::Versions;
use bytes::Bytes;
use std::time::Duration;
use sundog_types::{Effects, Machine, Now, Pubkey};

/// The shortest timer, so that a deadline in the past cannot make the caller spin.
const TIMEOUT_MIN: Duration = Duration::from_millis(1);

/// Serves finalized blocks to other nodes, and downloads them when this node is far behind.
#[derive(Debug)]
pub struct BulkSync {
    cx: Context,
    net: Connections,
    server: Server,
    client: Client,
    downloader: Downloader,
    deadline: Option<Now>,
}

impl BulkSync {
    /// A node without known peers, epochs or chain. `seed` feeds the choice of peers.
    #[must_use]
    pub fn new(config: SyncConfig, me: Pubkey, seed: [u8; 32]) -> Self {
        Self {
            cx: Context::default(),
            net: Connections::new(config, me, seed),
            server: Server::new(&config),
            client: Client::new(config),
            downloader: Downloader::new(config),
            deadline: None,
        }
    }

    /// Sets the shred versions, so that blocks from before a restart of the cluster are accepted, too.
    pub fn set_versions(&mut self, versions: Versions) {
        self.downloader.set_versions(versions);
    }

    /// The counters since the start.
    #[must_use]
    pub fn metrics(&self) -> &Metrics {
        &self.cx.metrics
    }

    /// Whether blocks are being fetched at the moment.
    #[must_use]
    pub fn is_syncing(&self) -> bool {
        self.client.is_syncing()
    }

    /// The number of open links: those that this node dialed, and those that others opened.
    #[must_use]
    pub fn links(&self) -> (usize, usize) {
        let dialed = self.net.links().dialed().count();
        (dialed, self.net.links().open.len() - dialed)
    }

    fn dispatch(&mut self, input: Input) {
        let Self {
            cx,
            net,
            server,
            client,
            downloader,
            ..
        } = self;
        match input {
            Input::Opened {
                link,
                peer,
                address,
                dialed,
            } => net.open(cx, link, Link::new(cx.now, peer, address, dialed)),
            Input::DialFailed { peer, .. } => net.dial_failed(cx, peer),
            Input::Frame { link, bytes } => {
                if let Err(why) = self.handle_frame(link, &bytes) {
                    self.refuse(link, why);
                }
            }
            Input::Oversized { link, .. } => self.refuse(link, Refusal::FrameTooLarge),
            Input::Closed { link } => {
                let Some(link) = self.disconnect(link) else { return };
                self.cx.metrics.links_lost += 1;
                // Clients hang up when they are done, but a server has no reason to.
                if link.dialed {
                    self.net.penalize(self.cx.now, link.peer, Offense::Bad);
                }
            }

            Input::Peers(peers) => net.set_gossip_peers(peers),
            Input::Epoch(epoch) => downloader.set_epoch(epoch),
            Input::Chain(chain) => {
                let old = std::mem::replace(&mut cx.chain, chain);
                client.handle_chain_update(cx, &old);
                if client.is_syncing() {
                    downloader.handle_chain_update(cx, net);
                }
                if chain.root > old.root {
                    server.announce_root(cx, net.links());
                }
            }

            Input::Loaded(loaded) => server.respond(cx, net.links(), loaded),
            Input::Checked(checked) => downloader.handle_verified(cx, net, *checked),
            Input::Dead { slot } if client.is_syncing() => downloader.handle_dead_slot(cx, net, slot),
            Input::Dead { .. } => {}
            Input::Wanted { slot, block_id } => downloader.want(cx, BlockKey { slot, id: block_id }),
        }
    }

    fn handle_frame(&mut self, id: LinkId, frame: &Bytes) -> Result<(), Refusal> {
        let Self { cx, net, .. } = self;
        let Some(link) = net.links().open.get(&id) else {
            return Ok(());
        };
        let is_outbound = link.dialed;
        let is_established = link.held.is_some();

        match net.receive(cx, id, frame)? {
            Message::Refuse { why, detail } => {
                let Some(link) = self.disconnect(id) else { return Ok(()) };
                self.net.ban(self.cx.now, &link, why);
                self.cx.metrics.refused_by[why] += 1;
                self.cx.effects.push(Effect::Close { link: id });
                self.cx.effects.push(Effect::RefusedBy {
                    peer: link.peer,
                    address: link.address,
                    why,
                    detail,
                });
                Ok(())
            }
            Message::Hello(hello) if !is_established => net.handle_hello(cx, id, &hello),
            _ if !is_established => Err(Refusal::Unexpected),
            response if is_outbound => self.downloader.handle_response(cx, net, id, response),
            request => self.server.handle_request(cx, net, id, request),
        }
    }

    fn disconnect(&mut self, link: LinkId) -> Option<Link> {
        self.server.remove_link(link);
        self.downloader.disconnect(&mut self.cx, &mut self.net, link)
    }

    fn refuse(&mut self, link: LinkId, why: Refusal) {
        self.server.remove_link(link);
        self.downloader.refuse(&mut self.cx, &mut self.net, link, why);
    }

    /// Sends keepalives, and gives up on whatever has timed out.
    fn run_timers(&mut self, now: Now) {
        for (link, due) in self.net.poll_links(now) {
            match due {
                Due::IdleTimeout => self.refuse(link, Refusal::Silent),
                Due::Ping => self.cx.send(link, &Message::Ping(self.cx.held())),
            }
        }
        for peer in self.net.peers().overdue(now) {
            self.net.dial_failed(&mut self.cx, peer);
        }

        for link in self.downloader.requests().timed_out(now) {
            self.refuse(link, Refusal::Silent);
        }
        for link in self.server.timed_out(now) {
            self.refuse(link, Refusal::Busy);
        }
    }

    /// Handles an input, if any. Almost any input can unblock either side, so both then do all that they can.
    fn step(&mut self, now: Now, input: Option<Input>, out: &mut Vec<Effect>) {
        self.cx.now = now;
        std::mem::swap(&mut self.cx.effects, out);

        if let Some(input) = input {
            self.dispatch(input);
        }
        self.run_timers(now);
        self.server.start_reads(&mut self.cx);
        self.client.advance(&mut self.cx, &mut self.net, &mut self.downloader);

        let deadlines = [
            self.net.links().deadline(),
            self.net.peers().deadline(),
            self.downloader.requests().deadline(),
            self.server.deadline(now),
            self.client.deadline(&self.cx, &self.net, &self.downloader),
        ];
        let earliest = deadlines.into_iter().flatten().min();
        self.deadline = earliest.map(|deadline| deadline.max(now.after(TIMEOUT_MIN)));
        std::mem::swap(&mut self.cx.effects, out);
    }
}

impl Machine for BulkSync {
    type Input = Input;
    type Effect = Effect;

    fn handle(&mut self, now: Now, input: Input, out: &mut Effects<Effect>) {
        self.step(now, Some(input), out);
    }

    fn handle_timeout(&mut self, now: Now, out: &mut Effects<Effect>) {
        self.step(now, None, out);
    }

    fn poll_timeout(&self) -> Option<Now> {
        self.deadline
    }

    fn check_invariants(&self) {
        self.downloader.check_invariants(&self.net);
        let is_idle = self.downloader.requests().open.is_empty();
        assert!(
            self.deadline.is_some() || is_idle,
            "sync: an open request must be able to time out"
        );
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{EpochInfo, sync::Role};
    use std::sync::Arc;
    use sundog_types::{
        Epoch, Hash, Slot,
        schedule::{LeaderSchedule, SCHEDULES_MAX},
        shred::Gates,
        stakes::EpochStakes,
    };

    #[test]
    fn new_epochs_do_not_start_the_timer() {
        let config = SyncConfig::new(Hash::default(), 7, Role::Voting);
        let mut sync = BulkSync::new(config, Pubkey::default(), [0; 32]);
        let now = Now { mono_us: 0, unix_ms: 0 };
        let stakes = Arc::new(EpochStakes::default());
        for number in 0..SCHEDULES_MAX as u64 + 5 {
            let epoch = Epoch::new(number);
            let epoch = EpochInfo {
                epoch,
                first_slot: Slot::new(number * 32),
                slots: 32,
                leaders: Arc::new(LeaderSchedule::new(epoch, 32, &stakes)),
                stakes: Arc::clone(&stakes),
                gates: Gates::NONE,
            };
            sync.handle(now, Input::Epoch(epoch), &mut Vec::new());
        }
        assert_eq!(sync.poll_timeout(), None);
    }
}
