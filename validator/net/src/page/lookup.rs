//! What the explorer asks the nodes, as a path below `/watch/explore/`.

use std::{collections::BTreeMap, fmt, str::FromStr};
use sundog_rpc::Commitment;
use sundog_telemetry::Who;
use sundog_types::{Pubkey, Signature, Slot, compact::CompactCollect};

/// A request of the explorer, such as `feed?outcome=failed&commitment=confirmed`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Lookup {
    pub subject: Subject,
    /// The only node to ask. Without it, every node answers.
    pub node: Option<Who>,
    /// The lowest commitment of what is listed.
    pub commitment: Commitment,
    /// The path as it was parsed, for a localnet to forward to its nodes.
    path: String,
}

/// What a lookup is about.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Subject {
    /// The newest transactions other than votes.
    Feed(FeedFilter),
    /// A block, and a page of its transactions that starts after `skip` of them.
    Block { slot: Slot, skip: usize, has_votes: bool },
    /// An account at each commitment.
    Account(Pubkey),
    /// The transactions that name an address, newest first.
    History { address: Pubkey, before: Option<Signature> },
    /// The token accounts of a wallet or mint, or the accounts of a program.
    Holdings(Pubkey),
    /// The commands that a localnet accepts.
    Abilities,
    /// The ticks and entries of a block.
    Poh(Slot),
    /// The recent forwards, and the leader schedule around them.
    GulfStream,
    /// The newest `limit` gossip messages of each kind that had arrived by a Unix time.
    Gossip { until_ms: u64, limit: usize },
    /// The executions of a transaction whose state a node retains.
    Executions(Signature),
    /// The retained executions from an ID on.
    ExecutionsFrom(u64),
    /// The state that the execution with this ID saw.
    Recording(u64),
    /// The transaction that last changed an account before an execution.
    Writer { execution: u64, account: Pubkey },
    /// A transaction's call stack and profile, preferably in the block of `slot`. Only a localnet answers.
    Debug { signature: Signature, slot: Option<u64> },
}

/// Which transactions a feed lists.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct FeedFilter {
    pub outcome: Option<FeedOutcome>,
    /// A program that it calls, directly or through another.
    pub program: Option<Pubkey>,
    /// Only transactions before this slot and index.
    pub before: Option<(Slot, u32)>,
}

/// What became of a transaction in a block.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum FeedOutcome {
    Succeeded,
    Failed,
    /// Its block was abandoned.
    RolledBack,
}

/// Gossip messages of each kind that a node reports by default: a few seconds of pushes.
const GOSSIP_LIMIT: usize = 64;

const NOT_ID: &str = "an execution's ID must be a whole number";
const NOT_ADDRESS: &str = "an address must be 32 bytes in base58";

/// The parameters of a query that have not been read yet.
struct Parameters<'a>(BTreeMap<&'a str, &'a str>);

impl Parameters<'_> {
    fn take<T: FromStr>(&mut self, name: &str, problem: &'static str) -> Result<Option<T>, &'static str> {
        self.0.remove(name).map(|text| text.parse().or(Err(problem))).transpose()
    }

    fn feed_filter(&mut self) -> Result<FeedFilter, &'static str> {
        let outcome = match self.0.remove("outcome") {
            None => None,
            Some("succeeded") => Some(FeedOutcome::Succeeded),
            Some("failed") => Some(FeedOutcome::Failed),
            Some("rolled-back") => Some(FeedOutcome::RolledBack),
            Some(_) => return Err("`outcome` must be succeeded, failed or rolled-back"),
        };
        let before = self.0.remove("before").map(|text| position(text).ok_or("`before` must be SLOT.INDEX"));
        Ok(FeedFilter { outcome, program: self.take("program", NOT_ADDRESS)?, before: before.transpose()? })
    }

    fn commitment(&mut self) -> Result<Commitment, &'static str> {
        match self.0.remove("commitment") {
            None | Some("processed") => Ok(Commitment::Processed),
            Some("confirmed") => Ok(Commitment::Confirmed),
            Some("finalized") => Ok(Commitment::Finalized),
            Some(_) => Err("`commitment` must be processed, confirmed or finalized"),
        }
    }
}

fn position(text: &str) -> Option<(Slot, u32)> {
    let (slot, index) = text.split_once('.')?;
    Some((Slot::new(slot.parse().ok()?), index.parse().ok()?))
}

impl FromStr for Lookup {
    type Err = &'static str;

    fn from_str(path: &str) -> Result<Self, Self::Err> {
        let (name, query) = path.split_once('?').unwrap_or((path, ""));
        let pairs = query.split('&').filter(|pair| !pair.is_empty());
        let mut parameters = Parameters(pairs.map(|pair| pair.split_once('=').unwrap_or((pair, ""))).collect_map());
        let address = |text: &str| text.parse().or(Err(NOT_ADDRESS));
        let signature = |text: &str| text.parse().or(Err("a signature must be 64 bytes in base58"));
        let subject = match name.split_once('/').unwrap_or((name, "")) {
            ("feed", "") => Subject::Feed(parameters.feed_filter()?),
            ("block", slot) => Subject::Block {
                slot: Slot::new(slot.parse().or(Err("the slot must be a whole number"))?),
                skip: parameters.take("skip", "`skip` must be a whole number")?.unwrap_or(0),
                has_votes: parameters.take("votes", "`votes` must be true or false")?.unwrap_or(false),
            },
            ("account", text) => Subject::Account(address(text)?),
            ("history", text) => Subject::History {
                address: address(text)?,
                before: parameters.take("before", "`before` must be a signature")?,
            },
            ("holdings", text) => Subject::Holdings(address(text)?),
            ("poh", slot) => Subject::Poh(Slot::new(slot.parse().or(Err("the slot must be a whole number"))?)),
            ("gulfstream", "") => Subject::GulfStream,
            ("gossip", "") => Subject::Gossip {
                until_ms: parameters.take("until", "`until` must be a Unix time in milliseconds")?.unwrap_or(u64::MAX),
                limit: parameters.take("limit", "`limit` must be a whole number")?.unwrap_or(GOSSIP_LIMIT),
            },
            ("executions", "") => Subject::ExecutionsFrom(parameters.take("from", NOT_ID)?.unwrap_or(0)),
            ("executions", text) => Subject::Executions(signature(text)?),
            ("recording", id) => Subject::Recording(id.parse().or(Err(NOT_ID))?),
            ("writer", id) => Subject::Writer {
                execution: id.parse().or(Err(NOT_ID))?,
                account: parameters.take("account", NOT_ADDRESS)?.ok_or("`account` is required")?,
            },
            ("debug", text) => Subject::Debug {
                signature: signature(text)?,
                slot: parameters.take("slot", "the slot must be a whole number")?,
            },
            ("abilities", "") => Subject::Abilities,
            _ => {
                return Err("ask for feed, block/SLOT, account/ADDRESS, history/ADDRESS, holdings/ADDRESS, poh/SLOT, \
                     debug/SIGNATURE, gulfstream, gossip or abilities");
            }
        };
        let node = parameters.take("node", "`node` must be a member's id")?.map(Who);
        let commitment = parameters.commitment()?;
        if !parameters.0.is_empty() {
            return Err("the query has a parameter that this lookup does not take");
        }
        Ok(Self { subject, node, commitment, path: path.to_owned() })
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

    #[test]
    fn a_lookup_is_read_from_its_path_and_a_wrong_one_is_refused() {
        let program = Pubkey::new_from_array([3; 32]);
        let lookup: Lookup =
            format!("feed?outcome=failed&program={program}&before=7.2&commitment=confirmed&node=9").parse().unwrap();
        let filter =
            FeedFilter { outcome: Some(FeedOutcome::Failed), program: Some(program), before: Some((Slot::new(7), 2)) };
        assert_eq!(lookup.subject, Subject::Feed(filter));
        assert_eq!((lookup.node, lookup.commitment), (Some(Who(9)), Commitment::Confirmed));
        let wrong = "|feed/1|feed?outcome=x|feed?before=7|feed?skip=1|feed?commitment=max|block|block/-1|block/1?votes|\
                     account/0|holdings|abilities?node=x|gossip/1|gossip?until=now|gossip?limit=-1|../act";
        for path in wrong.split('|') {
            assert!(path.parse::<Lookup>().is_err(), "{path}");
        }
    }
}
