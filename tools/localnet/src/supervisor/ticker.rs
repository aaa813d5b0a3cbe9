//! Prints the test validator's addresses once, and its status line every second.

use super::{registry::Registry, terminal::Terminal};
use crate::agave_lines::{Overview, STATUS_EVERY};
use std::time::{Duration, Instant};
use sundog_net::client::Client;

/// The supervisor takes no commands while it waits for a node.
const TIMEOUT: Duration = Duration::from_secs(2);

#[derive(Default)]
pub struct Ticker {
    /// What was printed about node 0.
    overview: Option<Overview>,
    polled: Option<Instant>,
}

impl Ticker {
    /// Prints what is due. While node 0 is silent it prints nothing, because a script takes these lines for a sign of life.
    pub fn poll(&mut self, registry: &Registry, started: Instant, terminal: &Terminal) {
        let Some(node) = registry.cluster.awake(0) else { return };
        if self.polled.is_some_and(|polled| polled.elapsed() < STATUS_EVERY) {
            return;
        }
        self.polled = Some(Instant::now());
        let client = Client::patient(&node.supervisor_rpc(), TIMEOUT).as_app();

        if self.overview.is_none() {
            let Ok(overview) = Overview::ask(&client) else { return };
            let (rpc, websocket) = match &registry.gateway {
                Some(gateway) => (&gateway.rpc, &gateway.websocket),
                None => (&node.rpc, &node.websocket),
            };
            overview.lines(rpc, websocket).iter().for_each(|line| terminal.say(line));
            self.overview = Some(overview);
        }
        if let Some(Ok(status)) = self.overview.as_ref().map(|overview| overview.status(&client, started.elapsed())) {
            terminal.say(status);
        }
    }
}
