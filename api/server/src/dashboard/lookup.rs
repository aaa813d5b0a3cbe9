//! Parses the explorer's queries, which are paths below `/watch/explore/`.

use std::{fmt, str::FromStr};
use sundog_reports::queries::{
    NodeId,
    subject::{Parameters, Position, Subject},
};
use sundog_rpc::Commitment;
use sundog_types::compact::CompactCollect;

/// A request of the explorer, such as `feed?outcome=failed&commitment=confirmed`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Lookup {
    pub subject: Subject,
    /// The only node to ask. Without it, every node is asked.
    pub node: Option<NodeId>,
    /// The lowest commitment of what is listed.
    pub commitment: Commitment,
    /// The path as it was parsed, for a localnet to forward to its nodes.
    path: String,
}

impl Lookup {
    /// Another page of the same feed or history.
    pub(super) fn before(&self, position: Option<Position>) -> Self {
        let (name, query) = self.path.split_once('?').unwrap_or((&self.path, ""));
        let before = position.map(|position| format!("before={position}"));
        let others = query.split('&').filter(|pair| !pair.starts_with("before="));
        let query = Vec::from_iter(others.chain(before.as_deref())).join("&");
        format!("{name}?{query}").parse().expect("a list takes any position")
    }
}

fn commitment(parameters: &mut Parameters<'_>) -> Result<Commitment, &'static str> {
    match parameters.0.remove("commitment") {
        None | Some("processed") => Ok(Commitment::Processed),
        Some("confirmed") => Ok(Commitment::Confirmed),
        Some("finalized") => Ok(Commitment::Finalized),
        Some(_) => Err("`commitment` must be processed, confirmed or finalized"),
    }
}

impl FromStr for Lookup {
    type Err = &'static str;

    fn from_str(path: &str) -> Result<Self, Self::Err> {
        let (name, query) = path.split_once('?').unwrap_or((path, ""));
        let pairs = query
            .split('&')
            .filter(|pair| !pair.is_empty())
            .map(|pair| pair.split_once('=').unwrap_or((pair, "")));
        let mut parameters = Parameters(pairs.collect_map());

        // Each step removes the parameters that it knows, so any that remain are unknown.
        let subject = Subject::parse(name, &mut parameters)?;
        let node = parameters.take("node", "`node` must be a member's id")?.map(NodeId);
        let commitment = commitment(&mut parameters)?;
        if !parameters.0.is_empty() {
            return Err("the query has a parameter that this lookup does not take");
        }

        Ok(Self {
            subject,
            node,
            commitment,
            path: path.to_owned(),
        })
    }
}

impl fmt::Display for Lookup {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.path)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use sundog_reports::queries::subject::{FeedFilter, FeedOutcome};
    use sundog_types::{Pubkey, RpcSlot};

    #[test]
    fn valid_lookup_paths_parse_and_invalid_ones_are_refused() {
        let program = Pubkey::new_from_array([3; 32]);
        let lookup: Lookup = format!("feed?outcome=failed&program={program}&before=7.2&commitment=confirmed&node=9")
            .parse()
            .unwrap();
        let filter = FeedFilter {
            outcome: Some(FeedOutcome::Failed),
            program: Some(program),
            before: Some(Position {
                slot: RpcSlot::new(7),
                index: 2,
            }),
        };
        assert_eq!(lookup.subject, Subject::Feed(filter));
        assert_eq!(
            (lookup.node, lookup.commitment),
            (Some(NodeId(9)), Commitment::Confirmed)
        );

        let older = lookup.before("5.0".parse().ok()).to_string();
        assert!(older.ends_with("&commitment=confirmed&node=9&before=5.0") && !older.contains("7.2"));

        let wrong = "|feed/1|feed?outcome=x|feed?before=7|feed?skip=1|feed?commitment=max|block|block/-1|block/1?votes|\
                     account/0|holdings|placements/0|abilities?node=x|gossip/1|gossip?until=now|gossip?limit=-1|../act";
        for path in wrong.split('|') {
            assert!(path.parse::<Lookup>().is_err(), "{path}");
        }
    }
}
