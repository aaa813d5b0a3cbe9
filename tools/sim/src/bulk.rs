//! Bulk sync's links, and the data on them.

use super::{Port, World, links::Arrival};
use solana_signer::Signer as _;
use sundog_faults::Flow;
use sundog_node::Input;
use sundog_turbine::sync::{self, LinkId};

impl World {
    /// Carries out an effect of bulk sync on its links.
    pub(super) fn sync(&mut self, host: usize, effect: sync::Effect) {
        let delay = self.engine.delay();
        let due = self.engine.now().after(delay);
        match effect {
            sync::Effect::Dial { peer, address } => {
                let there = Port::resolve(address).map(|(to, _)| to).filter(|to| {
                    let alive = self.hosts.get(*to).filter(|there| there.node.is_some());
                    alive.is_some_and(|there| there.identity.pubkey() == peer) && self.connects(host, *to, Flow::Sync)
                });
                let Some(to) = there else {
                    return self.deliver(host, delay, Input::Sync(sync::Input::DialFailed { peer, address }));
                };
                let [here, far] = self.links.open(due, [host, to]);
                let opened = |link, peer, address, dialed| sync::Input::Opened { link, peer, address, dialed };
                self.deliver(host, delay, Input::Sync(opened(here, peer, address, true)));
                let (me, from) = (self.hosts[host].identity.pubkey(), Port::ServeRepair.address(host));
                self.deliver(to, delay, Input::Sync(opened(far, me, from, false)));
            }
            sync::Effect::Send { link, frame } => {
                let fault = self.hosts[host].sync_fault;
                let Some(bytes) = fault.map_or(Some(frame.clone()), |fault| fault.tamper(frame)) else { return };
                if let Some(arrival) = self.links.send(link, due) {
                    self.deliver_link(arrival, |link| sync::Input::Frame { link, bytes });
                }
            }
            sync::Effect::Close { link } => self.close_link(link),
            _ => {}
        }
    }

    pub(super) fn close_link(&mut self, link: LinkId) {
        let due = self.engine.now().after(self.engine.delay());
        for arrival in self.links.close(link, due) {
            self.deliver_link(arrival, |link| sync::Input::Closed { link });
        }
    }

    fn deliver_link(&mut self, (host, link, at): Arrival, input: impl FnOnce(LinkId) -> sync::Input) {
        self.deliver(host, at.since(self.engine.now()), Input::Sync(input(link)));
    }
}
