//! Remote control: an operator's console sets a node's fault rules over mutual TLS (docs/reference/faults.md#the-console).
//!
//! ```text
//!   console --- TLS 1.3, operator key ---> node     one request and one response on each connection, as lines of JSON
//!           <-- the node's identity -------
//! ```
//!
//! - The port is closed unless the node's settings name an operator.
//! - Sessions are never resumed, so recorded bytes cannot be replayed. Rules must also be newer than those in force.
//! - Rules last only for their lease, which the console renews. A node clears them when the lease ends.

mod client;

pub use client::{Operator, OrderError};

use serde::{Deserialize, Serialize};
use sundog_faults::{LINE_BYTES_MAX, Rules};
use sundog_net::traffic::OperatorRefusal as Refusal;

/// The port that a node listens on, unless its settings name another.
pub const DEFAULT_PORT: u16 = 8_903;

/// The protocol name that both sides offer in the TLS handshake.
pub const ALPN: &[u8] = b"sundog-operator";
/// The longest request: the largest rules, and the fields around them.
pub const REQUEST_BYTES_MAX: usize = LINE_BYTES_MAX + 1_024;

/// What a console asks of a node.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum Request {
    /// Changes nothing. The response shows that each side accepts the other's key.
    Hello,
    /// Replaces the node's rules.
    Apply {
        /// A random number that tells this console from others with the same key.
        console: u64,
        lease_ms: u32,
        rules: Rules,
    },
    /// Extends the lease of this console's rules, if they are still in force.
    Renew { console: u64, lease_ms: u32 },
}

/// A node's state after a request that it has accepted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Accepted {
    /// The sequence number of the rules in force. `None` if fault injection is off.
    pub order: Option<u64>,
}

/// The cause and the remedy, as a sentence without its subject, which is the node's name.
const fn explanation(refusal: Refusal) -> &'static str {
    match refusal {
        Refusal::Handshake => "did not complete the TLS handshake",
        Refusal::NotOperator => "does not accept this key; start the node with --operator and the key's address",
        Refusal::Oversized => "refused an oversized order; set fewer faults",
        Refusal::Invalid => "cannot read the order; run the same version of Sundog on the console and the node",
        Refusal::FaultsOff => "has fault injection off; start the node with --faults true",
        Refusal::Replayed => "already has newer fault rules; repeat the command",
        Refusal::Held => "has faults from another console; heal them there, or stop that console and they expire",
    }
}

/// What a node sends back.
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Response {
    Accepted(Accepted),
    Refused { reason: String, explanation: String },
}

impl From<Result<Accepted, Refusal>> for Response {
    fn from(outcome: Result<Accepted, Refusal>) -> Self {
        match outcome {
            Ok(accepted) => Self::Accepted(accepted),
            Err(refusal) => Self::Refused {
                reason: refusal.name().to_owned(),
                explanation: explanation(refusal).to_owned(),
            },
        }
    }
}
