//! An entrypoint as the operator writes it.

use serde::{Deserialize, Serialize};
use std::{net::SocketAddr, str::FromStr};

/// A gossip address, or a name for some.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub enum Entrypoint {
    Address(SocketAddr),
    /// `HOST:PORT`.
    Name(String),
}

impl FromStr for Entrypoint {
    type Err = String;

    /// Checks the syntax only, because a node that is down may have no DNS record.
    fn from_str(text: &str) -> Result<Self, String> {
        let text = text.trim();
        if let Ok(address) = text.parse() {
            return Ok(Self::Address(address));
        }

        let (host, port) = text.rsplit_once(':').unwrap_or_default();
        let is_host =
            !host.is_empty() && !host.contains(|letter: char| letter.is_whitespace() || "/,".contains(letter));
        if is_host && port.parse::<u16>().is_ok() {
            return Ok(Self::Name(text.to_owned()));
        }
        Err(format!(
            "`{text}` is not a gossip address; --entrypoint takes HOST:PORT, such as 127.0.0.1:8000"
        ))
    }
}

impl TryFrom<String> for Entrypoint {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        text.parse()
    }
}

impl From<Entrypoint> for String {
    fn from(entrypoint: Entrypoint) -> Self {
        match entrypoint {
            Entrypoint::Address(address) => address.to_string(),
            Entrypoint::Name(name) => name,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_entrypoint_is_an_address_or_a_name_with_a_port() {
        assert_eq!(
            " [::1]:8000".parse(),
            Ok(Entrypoint::Address("[::1]:8000".parse().unwrap()))
        );
        assert_eq!(
            "node-0.sundog:8000\r".parse(),
            Ok(Entrypoint::Name("node-0.sundog:8000".into()))
        );
        for malformed in [
            "localhost",
            ":8000",
            "localhost:80000",
            "http://localhost:8000",
            "a:1 b:2",
            "a:1,b:2",
        ] {
            assert!(
                malformed
                    .parse::<Entrypoint>()
                    .is_err_and(|error| error.contains("HOST:PORT")),
                "{malformed}"
            );
        }
    }
}
