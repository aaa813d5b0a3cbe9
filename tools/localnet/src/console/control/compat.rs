//! A released localnet responds with a sentence alone, and a released command reads that sentence.

use super::{Response, Restart};

/// The response to a stale `control.json` whose port another localnet has taken, as can happen after a reboot.
pub(super) const OTHER_LOCALNET: &str = "this localnet is no longer running; start it with `sundog localnet`";
/// Begins the last line of a response if too little stake is running for the cluster to continue.
pub const WAITING: &str = "the hard fork is in place, but";

pub(super) fn is_from_other_localnet(response: &Response) -> bool {
    response.outcome.message == OTHER_LOCALNET
}

pub(super) fn restart_in(message: &str) -> Restart {
    let (summary, rest) = message.split_once(WAITING).unwrap_or((message, ""));
    Restart {
        summary: summary.trim_end().to_owned(),
        remedy: rest.split_once("; ").map(|(_, remedy)| remedy.to_owned()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_restart_is_recovered_from_its_message() {
        for remedy in [None, Some("start node-1 with `sundog localnet restart 1`".to_owned())] {
            let restart = Restart { summary: "restarted at slot 7\nevery confirmed block was kept".to_owned(), remedy };
            assert_eq!(restart_in(&restart.to_string()), restart);
        }
    }
}
