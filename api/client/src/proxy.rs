//! Chooses the proxy for a request as the Solana CLI does, with the matcher that reqwest uses. ureq would take the first
//! variable that is set for every URL, even on loopback.

use base64::{Engine as _, prelude::BASE64_STANDARD};
use hyper_util::client::proxy::matcher::{Intercept, Matcher};
use std::{net::IpAddr, sync::LazyLock};
use sundog_net::sockets::is_own_address;
use ureq::{
    Agent, Proxy, ProxyProtocol, RequestBuilder,
    config::ConfigBuilder,
    http::Uri,
    typestate::{AgentScope, WithoutBody},
};

static ENVIRONMENT: LazyLock<Matcher> = LazyLock::new(Matcher::from_env);

/// The settings of an HTTP client for one server, with the right proxy. Start from these, not from ureq's defaults.
pub fn agent_config(url: &str) -> ConfigBuilder<AgentScope> {
    Agent::config_builder().proxy(for_url(url))
}

/// A GET request with the right proxy, for a client that talks to several servers.
pub fn get(agent: &Agent, url: &str) -> RequestBuilder<WithoutBody> {
    agent.get(url).config().proxy(for_url(url)).build()
}

/// What an error says after a server's name: ` (through the proxy HOST:PORT)`, or nothing for a direct request.
#[must_use]
pub fn route(url: &str) -> String {
    for_url(url).map_or_else(String::new, |proxy| {
        format!(" (through the proxy {}:{})", proxy.host(), proxy.port())
    })
}

fn for_url(url: &str) -> Option<Proxy> {
    choose(&ENVIRONMENT, url)
}

/// A request to this machine never has a proxy.
fn choose(matcher: &Matcher, url: &str) -> Option<Proxy> {
    let uri: Uri = url.parse().ok()?;
    let intercept = matcher
        .intercept(&uri)
        .filter(|_| !uri.host().is_some_and(is_this_machine))?;

    let address = intercept.uri();
    let protocol = ProxyProtocol::try_from(address.scheme_str()?).ok()?;
    let mut proxy = Proxy::builder(protocol).host(address.host()?);
    if let Some(port) = address.port_u16() {
        proxy = proxy.port(port);
    }
    if let Some((user, password)) = credentials(&intercept) {
        proxy = proxy.username(&user).password(&password);
    }
    proxy.build().ok()
}

/// The matcher gives those of an HTTP proxy only as a finished header.
fn credentials(intercept: &Intercept) -> Option<(String, String)> {
    if let Some((user, password)) = intercept.raw_auth() {
        return Some((user.to_owned(), password.to_owned()));
    }
    let encoded = intercept.basic_auth()?.as_bytes().strip_prefix(b"Basic ")?;
    let pair = String::from_utf8(BASE64_STANDARD.decode(encoded).ok()?).ok()?;
    let (user, password) = pair.split_once(':')?;
    Some((user.to_owned(), password.to_owned()))
}

fn is_this_machine(host: &str) -> bool {
    let Ok(address) = host.trim_matches(['[', ']']).parse::<IpAddr>() else {
        let last_label = host.trim_end_matches('.').rsplit('.').next();
        return last_label.is_some_and(|label| label.eq_ignore_ascii_case("localhost"));
    };
    is_own_address(address)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_proxy_is_chosen_by_scheme_and_not_for_a_listed_range_or_domain() {
        let matcher = Matcher::builder()
            .all("socks5h://all:1080")
            .https("http://me:p%40ss@secure:3128")
            .no("198.51.100.0/24,example.com")
            .build_lossy();
        let chosen = |url| choose(&matcher, url).map(|proxy| (proxy.protocol(), proxy.host().to_owned()));
        assert_eq!(
            chosen("http://192.0.2.7:8899"),
            Some((ProxyProtocol::Socks5h, "all".into()))
        );
        assert_eq!(
            chosen("https://example.org"),
            Some((ProxyProtocol::Http, "secure".into()))
        );
        for direct in [
            "http://198.51.100.2:8899",
            "https://rpc.example.com",
            "https://localhost",
        ] {
            assert_eq!(chosen(direct), None, "{direct}");
        }

        let secure = choose(&matcher, "https://example.org").unwrap();
        assert_eq!(
            (secure.username(), secure.password(), secure.port()),
            (Some("me"), Some("p@ss"), 3_128)
        );
        let only_https = Matcher::builder().https("http://secure:3128").build_lossy();
        assert!(choose(&only_https, "http://192.0.2.7:8899").is_none());
    }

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
