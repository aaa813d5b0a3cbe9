//! Resolves the hosts of the JSON-RPC client.

use ureq::{
    config::Config,
    http::Uri,
    unversioned::{
        resolver::{DefaultResolver, ResolvedSocketAddrs, Resolver},
        transport::{NextTimeout, time::Duration},
    },
};

/// To time out a lookup, ureq starts a thread for every request, even on an open connection. That costs more than the
/// request itself, and an IP address needs no lookup.
#[derive(Debug, Default)]
pub(crate) struct DirectResolver(DefaultResolver);

impl Resolver for DirectResolver {
    fn resolve(&self, uri: &Uri, config: &Config, timeout: NextTimeout) -> Result<ResolvedSocketAddrs, ureq::Error> {
        let after = if has_ip_address(uri) {
            Duration::NotHappening
        } else {
            timeout.after
        };
        self.0.resolve(uri, config, NextTimeout { after, ..timeout })
    }
}

fn has_ip_address(uri: &Uri) -> bool {
    uri.host()
        .is_some_and(|host| host.trim_matches(['[', ']']).parse::<std::net::IpAddr>().is_ok())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_ip_address_resolves_without_time_for_a_lookup() {
        let timeout = NextTimeout {
            after: Duration::from_millis(0),
            ..NextTimeout::default()
        };
        for address in ["127.0.0.1:8899", "[::1]:80"] {
            let uri = format!("http://{address}/").parse().unwrap();
            let resolved = DirectResolver::default()
                .resolve(&uri, &Config::default(), timeout)
                .unwrap();
            assert_eq!(resolved[..], [address.parse().unwrap()]);
        }
    }

    #[test]
    fn a_host_name_lookup_keeps_its_timeout() {
        for url in ["http://localhost:8899", "https://127.0.0.1.example", "/path"] {
            assert!(!has_ip_address(&url.parse().unwrap()), "{url}");
        }
    }
}
