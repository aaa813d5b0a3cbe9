//! A fault of one transaction. Unlike [`Rules`](crate::Rules), each order is carried out once and replaces no other.

use serde::{Deserialize, Serialize};
use sundog_types::Signature;

/// An order for the node whose RPC is about to accept a transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Diversion {
    pub signature: Signature,
    pub step: DiversionStep,
}

/// What happens to the copies of a transaction that a node forwards to leaders.
///
/// `Lose` and `Delay` apply to the client's next send and to all of the node's retries. They end when the client sends
/// the transaction once more without such an order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum DiversionStep {
    /// They are lost.
    Lose,
    /// They wait for `Deliver`.
    Delay,
    /// The delayed copies go to the leaders that they were addressed to, and the delay ends.
    Deliver,
    /// Withdraws the last `Lose` or `Delay`, because RPC refused that send.
    Cancel,
}

impl Diversion {
    /// Reads a line of a node's standard input. `None` if it holds something else.
    #[must_use]
    pub fn read(line: &str) -> Option<Self> {
        serde_json::from_str(line).ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Rules;

    #[test]
    fn a_diversion_reads_back_and_is_never_taken_for_rules() {
        let diversion = Diversion {
            signature: [7; 64].into(),
            step: DiversionStep::Delay,
        };
        let line = serde_json::to_string(&diversion).expect("it serializes");
        assert_eq!(Diversion::read(&line), Some(diversion));
        assert!(Rules::read(&line).is_err());
        assert!((0..line.len()).all(|end| Diversion::read(&line[..end]).is_none()));
        assert_eq!(Diversion::read(r#"{"order":1,"peers":[]}"#), None);
    }
}
