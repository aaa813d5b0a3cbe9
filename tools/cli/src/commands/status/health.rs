//! Whether a node responds, and what it says about itself.

use serde::{Serialize, Serializer};
use sundog_client::{Client, Health, RequestError};

/// A node's health. As JSON, it is one word or the node's complaint.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum NodeHealth {
    Ok,
    Paused,
    /// It is not running, or does not respond.
    Down,
    Behind(String),
    Unhealthy(String),
}

impl NodeHealth {
    pub(super) fn ask(client: &Client) -> Self {
        match client.health() {
            Ok(Health::Behind(complaint)) => Self::Behind(complaint),
            Ok(Health::Unhealthy(complaint)) => Self::Unhealthy(complaint),
            Ok(_) => Self::Ok,
            Err(RequestError::Unreachable(_)) => Self::Down,
            Err(error) => Self::Unhealthy(error.to_string()),
        }
    }

    pub(super) const fn word(&self) -> &'static str {
        match self {
            Self::Ok => "ok",
            Self::Paused => "paused",
            Self::Down => "down",
            Self::Behind(_) => "behind",
            Self::Unhealthy(_) => "unhealthy",
        }
    }

    pub(super) fn complaint(&self) -> Option<&str> {
        if let Self::Behind(complaint) | Self::Unhealthy(complaint) = self {
            Some(complaint)
        } else {
            None
        }
    }
}

impl Serialize for NodeHealth {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(self.complaint().unwrap_or(self.word()))
    }
}
