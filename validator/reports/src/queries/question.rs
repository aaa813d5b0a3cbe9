//! The details that nodes are asked for only when somebody looks at them.

use std::{fmt, str::FromStr};
use sundog_types::{Signature, Slot};

/// A question to every node. As text, it is a path.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Question {
    /// How the shreds of a slot arrived.
    Shreds(Slot),
    /// What became of a transaction.
    Transaction(Signature),
    /// Which transactions went wrong lately.
    Failures,
    /// What became of the newest transactions, up to this many.
    Arrivals(usize),
}

impl fmt::Display for Question {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Shreds(slot) => write!(f, "shreds/{slot}"),
            Self::Transaction(signature) => write!(f, "transaction/{signature}"),
            Self::Failures => f.write_str("failures"),
            Self::Arrivals(limit) => write!(f, "arrivals/{limit}"),
        }
    }
}

impl FromStr for Question {
    type Err = &'static str;

    fn from_str(path: &str) -> Result<Self, Self::Err> {
        match path.split_once('/') {
            Some(("shreds", slot)) => slot
                .parse()
                .map(Slot::new)
                .map(Self::Shreds)
                .or(Err("the slot must be a whole number")),
            Some(("transaction", text)) => text
                .parse()
                .map(Self::Transaction)
                .or(Err("the signature must be 64 bytes in base58")),
            Some(("arrivals", limit)) => limit
                .parse()
                .map(Self::Arrivals)
                .or(Err("the limit must be a whole number")),
            None if path == "failures" => Ok(Self::Failures),
            _ => Err("ask for diagnosis, failures, notes/NUMBER, shreds/SLOT or transaction/SIGNATURE"),
        }
    }
}
