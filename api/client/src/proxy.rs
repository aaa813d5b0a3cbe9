//! Chooses the HTTP proxy for a request. By default, ureq sends even loopback requests to the environment's proxy.

use std::net::{IpAddr, UdpSocket};
use ureq::{
    Agent, Proxy, RequestBuilder,
    config::ConfigBuilder,
    http::Uri,
    typestate::{AgentScope, WithoutBody},
};

/// The settings of an HTTP client for one server, with the right proxy. Start from these, not from ureq's defaults.
pub fn agent_config(url: &str) -> ConfigBuilder<AgentScope> {
    Agent::config_builder().proxy(for_url(url))
}

/// A GET request with the right proxy, for a client that talks to several servers.
pub fn get(agent: &Agent, url: &str) -> RequestBuilder<WithoutBody> {
    agent.get(url).config().proxy(for_url(url)).build()
}

/// The proxy that the environment names for a URL. A request to this machine never has one.
#[must_use]
pub(crate) fn for_url(url: &str) -> Option<Proxy> {
    let proxy = Proxy::try_from_env()?;
    let uri: Uri = url.parse().ok()?;
    let is_direct = proxy.is_no_proxy(&uri) || uri.host().is_some_and(is_this_machine);
    if is_direct { None } else { Some(proxy) }
}

fn is_this_machine(host: &str) -> bool {
    let Ok(address) = host.trim_matches(['[', ']']).parse::<IpAddr>() else {
        let last_label = host.trim_end_matches('.').rsplit('.').next();
        return last_label.is_some_and(|label| label.eq_ignore_ascii_case("localhost"));
    };
    let address = address.to_canonical();
    // `--bind-address` can name any of this machine's addresses, and only those can be bound.
    address.is_loopback() || address.is_unspecified() || UdpSocket::bind((address, 0)).is_ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_spelling_of_loopback_is_this_machine_and_a_lookalike_is_not() {
        for host in [
            "127.0.0.1",
            "127.8.9.1",
            "[::1]",
            "[::ffff:127.0.0.1]",
            "0.0.0.0",
            "LocalHost.",
            "a.localhost",
        ] {
            assert!(is_this_machine(host), "{host}");
        }
        for host in ["localhost.example", "127.0.0.1.example", "notlocalhost", ""] {
            assert!(!is_this_machine(host), "{host}");
        }
    }
}
