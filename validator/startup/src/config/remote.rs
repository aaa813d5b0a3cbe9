//! The values of the settings that name a node's operators and its remote faucet.

use serde::{Deserialize, Serialize};
use std::{net::SocketAddr, str::FromStr};
use sundog_types::Pubkey;

/// The address of an operator's key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct OperatorAddress(pub Pubkey);

impl FromStr for OperatorAddress {
    type Err = &'static str;

    /// A keypair file is not accepted, because a node must not hold the operator's secret.
    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let remedy = "expected an address in base58; `sundog keygen --show FILE` prints that of a keypair file";
        text.trim().parse().map(Self).map_err(|_| remedy)
    }
}

impl TryFrom<String> for OperatorAddress {
    type Error = &'static str;

    fn try_from(text: String) -> Result<Self, Self::Error> {
        text.parse()
    }
}

impl From<OperatorAddress> for String {
    fn from(address: OperatorAddress) -> Self {
        address.0.to_string()
    }
}

/// `HOST:PORT`. Only the syntax is checked, because the host may have no DNS record yet.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct HostPort(String);

impl FromStr for HostPort {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        match text.parse::<crate::config::entrypoints::Entrypoint>() {
            Ok(_) => Ok(Self(text.trim().to_owned())),
            Err(_) => Err("expected HOST:PORT, such as console:9900"),
        }
    }
}

impl From<SocketAddr> for HostPort {
    fn from(address: SocketAddr) -> Self {
        Self(address.to_string())
    }
}

impl TryFrom<String> for HostPort {
    type Error = &'static str;

    fn try_from(text: String) -> Result<Self, Self::Error> {
        text.parse()
    }
}

impl From<HostPort> for String {
    fn from(address: HostPort) -> Self {
        address.0
    }
}
