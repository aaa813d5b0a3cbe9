//! A node that a fault may send packets to.

use std::{fmt, net::IpAddr, str::FromStr};

/// An entry of [`NodeFaults::identities`](crate::NodeFaults::identities): `IDENTITY`, or `IDENTITY@IP`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Target {
    /// In base58.
    pub identity: String,
    /// The host on which the operator has authenticated that identity. Without one, it must run on the same machine.
    pub host: Option<IpAddr>,
}

impl Target {
    /// A node on another host.
    #[must_use]
    pub fn on_host(identity: &str, host: IpAddr) -> Self {
        Self {
            identity: identity.to_owned(),
            host: Some(host),
        }
    }
}

impl FromStr for Target {
    type Err = std::net::AddrParseError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        match text.split_once('@') {
            Some((identity, host)) => Ok(Self::on_host(identity, host.parse()?)),
            None => Ok(Self {
                identity: text.to_owned(),
                host: None,
            }),
        }
    }
}

impl fmt::Display for Target {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.identity)?;
        self.host.map_or(Ok(()), |host| write!(f, "@{host}"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_target_reads_back_with_or_without_its_host() {
        for text in ["Afi", "Afi@10.0.0.5", "Afi@fd00::5"] {
            assert_eq!(text.parse::<Target>().unwrap().to_string(), text);
        }
        assert!("Afi@example.com".parse::<Target>().is_err());
    }
}
