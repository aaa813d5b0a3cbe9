//! Prints the test validator's addresses once and its status line every second, or Surfpool's one line.

use super::{registry::Registry, terminal::Terminal};
use crate::{
    agave_lines::{self, Overview, STATUS_EVERY},
    flags::Persona,
};
use std::time::{Duration, Instant};
use sundog_client::Client;

/// The supervisor takes no commands while it waits for a node.
const TIMEOUT: Duration = Duration::from_secs(2);

pub(crate) struct Ticker {
    persona: Persona,
    is_done: bool,
    /// What was printed about node 0.
    overview: Option<Overview>,
    polled: Option<Instant>,
}

impl Ticker {
    /// `None` under Sundog's own name.
    pub(crate) fn of(persona: Persona) -> Option<Self> {
        (persona != Persona::Sundog).then_some(Self {
            persona,
            is_done: false,
            overview: None,
            polled: None,
        })
    }

    /// Prints the lines that come before the nodes start.
    pub(crate) fn open(&self, registry: &Registry, terminal: &Terminal) {
        if self.persona == Persona::TestValidator {
            agave_lines::opening(registry.layout.dir.display())
                .iter()
                .for_each(|line| terminal.say(line));
        }
    }

    /// Prints what is due. While node 0 is silent it prints nothing, because a script takes these lines for a sign of life.
    pub(crate) fn poll(&mut self, registry: &Registry, started: Instant, terminal: &Terminal) {
        let Some(node) = registry.cluster.awake(0) else { return };
        if self.is_done || self.polled.is_some_and(|polled| polled.elapsed() < STATUS_EVERY) {
            return;
        }
        self.polled = Some(Instant::now());
        let client = Client::with_timeout(&node.supervisor_rpc(), TIMEOUT).as_app();

        if self.persona == Persona::Surfpool {
            self.is_done = agave_lines::surfpool_ready(&client)
                .map(|line| terminal.say(line))
                .is_ok();
            return;
        }
        if self.overview.is_none() {
            let Ok(overview) = Overview::ask(&client) else { return };
            let (rpc, websocket) = match &registry.cluster.gateway {
                Some(gateway) => (&gateway.rpc, &gateway.websocket),
                None => (&node.rpc, &node.websocket),
            };
            overview
                .lines(rpc, websocket)
                .iter()
                .for_each(|line| terminal.say(line));
            self.overview = Some(overview);
        }
        if let Some(Ok(status)) = self
            .overview
            .as_ref()
            .map(|overview| overview.status(&client, started.elapsed()))
        {
            terminal.say(status);
        }
    }
}
