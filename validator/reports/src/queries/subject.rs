//! Parses a path below `/watch/explore/`.

use crate::queries::forks::Standing;
use std::{collections::BTreeMap, fmt, str::FromStr};
use sundog_types::{Pubkey, RpcSlot, Signature, Slot};

/// What a lookup is about. Its slots are RPC's numbers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Subject {
    /// The newest transactions other than votes.
    Feed(FeedFilter),
    /// A block, and a page of its transactions that starts after `skip` of them.
    Block { slot: Slot, skip: usize, has_votes: bool },
    /// An account at each commitment.
    Account(Pubkey),
    /// The transactions that name an address, newest first.
    History { address: Pubkey, before: Option<Position> },
    /// The blocks that hold any of these transactions.
    Placements(Vec<Signature>),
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
    /// The feature gates, with when each took effect or will.
    Features,
}

/// Which transactions a feed lists.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct FeedFilter {
    pub outcome: Option<FeedOutcome>,
    /// A program that it calls, directly or through another.
    pub program: Option<Pubkey>,
    pub before: Option<Position>,
}

/// A transaction's place in the ledger, written `SLOT.INDEX`. Unlike a signature, it names one row even after a retry.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Position {
    pub slot: RpcSlot,
    pub index: u32,
}

impl fmt::Display for Position {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.slot, self.index)
    }
}

impl FromStr for Position {
    type Err = std::num::ParseIntError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let (slot, index) = text.split_once('.').unwrap_or((text, ""));
        Ok(Self {
            slot: RpcSlot::new(slot.parse()?),
            index: index.parse()?,
        })
    }
}

/// What became of a transaction in a block.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FeedOutcome {
    Succeeded,
    Failed,
    /// Its block was abandoned.
    RolledBack,
}

impl FeedOutcome {
    /// The outcome of a transaction in a block with this standing.
    #[must_use]
    pub const fn of(standing: Standing, has_failed: bool) -> Self {
        match standing {
            Standing::RolledBack => Self::RolledBack,
            _ if has_failed => Self::Failed,
            _ => Self::Succeeded,
        }
    }
}

/// The rows of one page of a list.
pub const PAGE_ROWS: usize = 25;

/// Gossip messages of each kind that a node reports by default: a few seconds of pushes.
const GOSSIP_LIMIT: usize = 64;

const NOT_ID: &str = "an execution's ID must be a whole number";

const NOT_POSITION: &str = "`before` must be SLOT.INDEX";

const NOT_ADDRESS: &str = "an address must be 32 bytes in base58";

/// The parameters of a query that have not been read yet.
pub struct Parameters<'a>(pub BTreeMap<&'a str, &'a str>);

impl Parameters<'_> {
    /// Reads a parameter, and fails with `problem` if it is malformed.
    pub fn take<T: FromStr>(&mut self, name: &str, problem: &'static str) -> Result<Option<T>, &'static str> {
        self.0
            .remove(name)
            .map(|text| text.parse().or(Err(problem)))
            .transpose()
    }

    fn feed_filter(&mut self) -> Result<FeedFilter, &'static str> {
        let outcome = match self.0.remove("outcome") {
            None => None,
            Some("succeeded") => Some(FeedOutcome::Succeeded),
            Some("failed") => Some(FeedOutcome::Failed),
            Some("rolled-back") => Some(FeedOutcome::RolledBack),
            Some(_) => return Err("`outcome` must be succeeded, failed or rolled-back"),
        };
        Ok(FeedFilter {
            outcome,
            program: self.take("program", NOT_ADDRESS)?,
            before: self.take("before", NOT_POSITION)?,
        })
    }
}

impl Subject {
    /// Parses the part of a path before the `?`, and takes the parameters that belong to the subject.
    ///
    /// # Errors
    /// What to ask for instead.
    pub fn parse(name: &str, parameters: &mut Parameters<'_>) -> Result<Self, &'static str> {
        let address = |text: &str| text.parse().or(Err(NOT_ADDRESS));
        let signature = |text: &str| text.parse().or(Err("a signature must be 64 bytes in base58"));
        Ok(match name.split_once('/').unwrap_or((name, "")) {
            ("feed", "") => Self::Feed(parameters.feed_filter()?),
            ("block", slot) => Self::Block {
                slot: Slot::new(slot.parse().or(Err("the slot must be a whole number"))?),
                skip: parameters.take("skip", "`skip` must be a whole number")?.unwrap_or(0),
                has_votes: parameters
                    .take("votes", "`votes` must be true or false")?
                    .unwrap_or(false),
            },
            ("account", text) => Self::Account(address(text)?),
            ("history", text) => Self::History {
                address: address(text)?,
                before: parameters.take("before", NOT_POSITION)?,
            },
            ("placements", list) if list.split(',').count() <= PAGE_ROWS => {
                Self::Placements(list.split(',').map(signature).collect::<Result<_, _>>()?)
            }
            ("holdings", text) => Self::Holdings(address(text)?),
            ("poh", slot) => Self::Poh(Slot::new(slot.parse().or(Err("the slot must be a whole number"))?)),
            ("gulfstream", "") => Self::GulfStream,
            ("gossip", "") => Self::Gossip {
                until_ms: parameters
                    .take("until", "`until` must be a Unix time in milliseconds")?
                    .unwrap_or(u64::MAX),
                limit: parameters
                    .take("limit", "`limit` must be a whole number")?
                    .unwrap_or(GOSSIP_LIMIT),
            },
            ("executions", "") => Self::ExecutionsFrom(parameters.take("from", NOT_ID)?.unwrap_or(0)),
            ("executions", text) => Self::Executions(signature(text)?),
            ("recording", id) => Self::Recording(id.parse().or(Err(NOT_ID))?),
            ("writer", id) => Self::Writer {
                execution: id.parse().or(Err(NOT_ID))?,
                account: parameters
                    .take("account", NOT_ADDRESS)?
                    .ok_or("`account` is required")?,
            },
            ("debug", text) => Self::Debug {
                signature: signature(text)?,
                slot: parameters.take("slot", "the slot must be a whole number")?,
            },
            ("features", "") => Self::Features,
            ("abilities", "") => Self::Abilities,
            _ => {
                return Err(
                    "ask for feed, block/SLOT, account/ADDRESS, history/ADDRESS, holdings/ADDRESS, poh/SLOT, \
                     debug/SIGNATURE, gulfstream, gossip, features or abilities",
                );
            }
        })
    }
}
