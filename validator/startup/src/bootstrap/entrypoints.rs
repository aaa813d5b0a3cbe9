//! Looks up the host names of entrypoints, and waits for them if a node cannot start alone.

use crate::{
    bootstrap::{
        error::FetchError,
        fetch::SEARCH,
        joining::{self, JoinError},
        spy::Spy,
    },
    config::{Settings, genesis_in},
};
use anyhow::ensure;
use std::{
    collections::BTreeSet,
    io,
    net::{IpAddr, SocketAddr, ToSocketAddrs as _},
    time::{Duration, Instant},
};
use sundog_gossip::EntrypointNames;
use sundog_os::clock::Clock;
use sundog_storage::store::FjallStore;
use sundog_types::Now;

/// How often a waiting node checks whether a name is due.
const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// Asks the system's resolver, which may block for many seconds.
///
/// # Errors
/// If the name has no address, or DNS does not respond.
pub fn look_up(name: &str) -> io::Result<Vec<SocketAddr>> {
    Ok(name.to_socket_addrs()?.collect())
}

/// A node's entrypoints. It logs each change of a name once.
#[derive(Clone, Debug, Default)]
pub struct Entrypoints {
    pub names: EntrypointNames,
    /// The names whose last lookup failed.
    unresolved: BTreeSet<String>,
}

impl Entrypoints {
    /// The entrypoints of the settings, before any name is looked up.
    #[must_use]
    pub fn new(settings: &Settings) -> Self {
        Self {
            names: EntrypointNames::new(settings.entrypoint_addresses(), settings.entrypoint_names()),
            unresolved: BTreeSet::new(),
        }
    }

    /// Ends a lookup, and returns whether the name's addresses changed.
    pub fn set_result(&mut self, now: Now, name: &str, result: io::Result<Vec<SocketAddr>>) -> bool {
        match &result {
            Ok(_) => _ = self.unresolved.remove(name),
            Err(error) if self.unresolved.insert(name.to_owned()) => {
                tracing::warn!(entrypoint = name, %error, "the entrypoint does not resolve; retrying");
            }
            Err(_) => {}
        }

        let addresses = result.unwrap_or_default();
        let has_changed = self.names.set_result(now, name, &addresses);
        if has_changed {
            tracing::info!(entrypoint = name, ?addresses, "resolved the entrypoint");
        }
        has_changed
    }

    /// Puts the current addresses into the settings. A node that needs its cluster in order to start first waits for
    /// an entrypoint to respond, since DNS may still have old addresses or none.
    ///
    /// # Errors
    /// If such a node finds no entrypoint in time.
    pub fn resolve_for_start(&mut self, settings: &mut Settings) -> anyhow::Result<()> {
        if !self.names.has_names() {
            return Ok(());
        }

        let clock = Clock::start();
        self.look_up_due(clock);
        if needs_cluster(settings) {
            let silence = self.await_response(clock);
            ensure!(
                !self.names.addresses().is_empty(),
                "no entrypoint resolves: {}; check the hostnames, or pass --entrypoint as IP:PORT",
                Vec::from_iter(self.unresolved.iter().cloned()).join(", ")
            );

            // The later steps would only wait as long again.
            if let Some(silence) = silence.filter(|_| !has_genesis(settings)) {
                let entrypoints = Vec::from_iter(self.names.addresses().iter().map(ToString::to_string)).join(", ");
                return Err(FetchError::Nobody { entrypoints, silence }.into());
            }
        }

        settings.set_entrypoint_addresses(self.names.addresses());
        Ok(())
    }

    /// The address that other nodes are told. While no entrypoint reports it, the names are resolved again.
    ///
    /// # Errors
    /// As [`joining::public_address`], once time is up.
    pub fn public_address(mut self, settings: &Settings) -> Result<IpAddr, JoinError> {
        let (clock, deadline) = (Clock::start(), Instant::now() + SEARCH);
        let mut settings = settings.clone();
        self.names.expire();
        loop {
            let result = joining::public_address(&settings, settings.bind_address());
            if result.is_ok() || !self.names.has_names() || Instant::now() >= deadline {
                return result;
            }

            std::thread::sleep(POLL_INTERVAL);
            self.look_up_due(clock);
            settings.set_entrypoint_addresses(self.names.addresses());
        }
    }

    /// Returns what came of the attempts if nobody responded.
    fn await_response(&mut self, clock: Clock) -> Option<String> {
        let deadline = Instant::now() + SEARCH;
        let mut spy = join(&self.names.addresses());
        while Instant::now() < deadline {
            match &mut spy {
                Ok(spy) => {
                    spy.listen(POLL_INTERVAL);

                    // An entrypoint that advertises a wrong address has responded too, and a later step explains that.
                    let is_misadvertised = |address| spy.misadvertised(address).is_some();
                    if !spy.sightings().is_empty() || self.names.addresses().into_iter().any(is_misadvertised) {
                        return None;
                    }
                }
                Err(_) => std::thread::sleep(POLL_INTERVAL),
            }
            if self.look_up_due(clock) {
                spy = join(&self.names.addresses());
            }
        }
        Some(spy.map_or_else(|why| why, |spy| spy.silence()))
    }

    /// Returns whether any addresses changed.
    fn look_up_due(&mut self, clock: Clock) -> bool {
        let mut has_changed = false;
        for name in self.names.take_due(clock.now(), &[]) {
            let result = look_up(&name);
            has_changed |= self.set_result(clock.now(), &name, result);
        }
        has_changed
    }
}

fn join(addresses: &[SocketAddr]) -> Result<Spy, String> {
    let spy = Spy::join(addresses).map_err(|error| error.to_string())?;
    if let Some(hint) = spy.bind_hint() {
        tracing::warn!("no entrypoint responds yet; {hint}");
    }
    Ok(spy)
}

/// Whether the node must get its genesis or its state from another node.
fn needs_cluster(settings: &Settings) -> bool {
    let wants_state = settings.fetch_snapshot.unwrap_or(!settings.checkpoints().is_empty());
    let has_ledger = settings.ledger.as_deref().is_some_and(FjallStore::is_at);
    !has_genesis(settings) || wants_state && !has_ledger
}

fn has_genesis(settings: &Settings) -> bool {
    settings.genesis.is_some()
        || settings
            .ledger
            .as_deref()
            .is_some_and(|ledger| genesis_in(ledger).exists())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The resolver rejects an empty label without sending a query.
    const UNRESOLVABLE: &str = "down..invalid:8000";

    fn founder() -> Settings {
        Settings {
            genesis: Some("genesis.bin".into()),
            ..Settings::default()
        }
    }

    #[test]
    fn a_node_with_a_genesis_starts_with_the_names_that_resolve_or_with_none() {
        let resolved = |names: &[&str]| {
            let entrypoints = Some(names.iter().map(|name| name.parse().expect(name)).collect());
            let mut settings = Settings {
                entrypoints,
                ..founder()
            };
            let mut entrypoints = Entrypoints::new(&settings);
            entrypoints.resolve_for_start(&mut settings).expect("it can run alone");
            settings.entrypoint_addresses()
        };
        assert_eq!(
            resolved(&[UNRESOLVABLE, "localhost:8010"]),
            [SocketAddr::from(([127, 0, 0, 1], 8_010))]
        );
        assert_eq!(resolved(&[UNRESOLVABLE]), []);
    }

    #[test]
    fn a_node_waits_only_for_what_it_cannot_start_without() {
        assert!(needs_cluster(&Settings::default()));
        assert!(needs_cluster(&Settings {
            fetch_snapshot: Some(true),
            ..founder()
        }));
        assert!(!needs_cluster(&Settings {
            bind_address: Some([0; 4].into()),
            ..founder()
        }));
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn the_public_address_is_asked_of_a_name_that_had_no_address_at_first() {
        let echo = tokio::net::TcpListener::bind("127.0.0.1:0").await.expect("a free port");
        let name = format!("localhost:{}", echo.local_addr().expect("bound").port());
        tokio::spawn(sundog_net::ip_echo::serve(echo, 7, std::sync::Arc::default()));

        let entrypoints = Some(vec![name.parse().expect("a name")]);
        let settings = Settings {
            entrypoints,
            bind_address: Some([0; 4].into()),
            ..founder()
        };
        let found = tokio::task::block_in_place(|| Entrypoints::new(&settings).public_address(&settings));
        assert!(found.expect("the echo reports it").is_loopback());
    }
}
