//! A fault, the request that triggers it, and the notation of both.

use serde::Deserialize;
use std::{fmt, ops::RangeInclusive, str::FromStr};

pub(crate) const SEND: &str = "sendTransaction";
/// Also stands for a `sendTransaction` with `bundleOnly=true`.
pub(crate) const SEND_BUNDLE: &str = "sendBundle";
pub(crate) const FEES: &str = "getRecentPrioritizationFees";
pub(crate) const QUICKNODE_FEES: &str = "qn_estimatePriorityFees";
pub(crate) const HISTORY: &str = "getSignaturesForAddress";
pub(crate) const SIGNATURE_SUBSCRIBE: &str = "signatureSubscribe";
/// Stands for the method of a whole JSON-RPC batch.
pub const BATCH: &str = "batch";
/// Stands for the method of a gRPC connection.
pub(crate) const GRPC: &str = "grpc";

/// The methods from which an app learns the price of compute units.
pub(crate) const FEE_QUERIES: [&str; 3] = [FEES, "getPriorityFeeEstimate", QUICKNODE_FEES];
/// The methods of Jito's block engine, which is one service and not a pool of nodes.
pub const BLOCK_ENGINE: [&str; 4] = [
    SEND_BUNDLE,
    "getBundleStatuses",
    "getInflightBundleStatuses",
    "getTipAccounts",
];

/// The methods with which an app follows slots or blocks.
pub(crate) const FOLLOWS_SLOTS: [&str; 8] = [
    "getSlot",
    "getBlock",
    "getBlocks",
    "getBlocksWithLimit",
    "slotSubscribe",
    "slotsUpdatesSubscribe",
    "rootSubscribe",
    "blockSubscribe",
];
/// The methods that show an app other people's transactions, or lead it to them.
const FOLLOWS_TRANSACTIONS: [&str; 6] = [
    HISTORY,
    "getBlock",
    "getBlocks",
    "getBlocksWithLimit",
    "blockSubscribe",
    "logsSubscribe",
];

pub(crate) const SCAN: &str = "getProgramAccounts";
/// The reads that a provider's read service answers from confirmed blocks only.
pub(crate) const SERVICE_READS: [&str; 13] = [
    "getAccountInfo",
    "getBalance",
    "getBlockHeight",
    "getLatestBlockhash",
    "getMultipleAccounts",
    SCAN,
    "getSlot",
    "getTokenAccountBalance",
    "getTokenAccountsByDelegate",
    "getTokenAccountsByOwner",
    "getTokenLargestAccounts",
    "getTokenSupply",
    "isBlockhashValid",
];

/// What can go wrong with a request. Seeds enable the kinds in turn, so their order decides which ones share a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Kind {
    /// HTTP 429. The request has no effect.
    RateLimit,
    /// The request takes effect, and the connection closes without a response.
    LostResponse,
    /// A lagging node serves the request.
    Stale,
    /// A node accepts a transaction, and every copy that it forwards is lost.
    Drop,
    /// HTTP 502. The request has no effect.
    BadGateway,
    /// A node accepts a transaction, and every copy that it forwards arrives late.
    Delay,
    /// Competing transactions fill the blocks for the accounts that a transaction writes.
    Congestion,
    /// Every WebSocket closes, and new ones have to wait.
    Disconnect,
    /// A transaction is processed in a block that the cluster abandons.
    Fork,
    /// The response arrives late.
    Slow,
    /// The next leader misses its window.
    Skip,
    /// The open WebSockets deliver nothing more. New ones work.
    Silence,
    /// A third party's transactions appear in blocks and in the histories of the request's accounts.
    Strangers,
    /// HTTP 504. The send takes effect.
    GatewayTimeout,
    /// The request has no effect and gets no response. Its connection closes after 35 seconds.
    Hang,
    /// A Yellowstone connection breaks, and new ones have to wait.
    StreamDrop,
    /// After preflight, a third party creates or funds an account that the transaction creates.
    FrontRun,
    /// From this send on, leaders resolve lookup tables in their root bank.
    UnrootedTable,
    /// HTTP 429 with a provider's error for a spent quota. The request has no effect.
    Quota,
    /// A bundle is accepted, and loses its auction.
    LostAuction,
    /// A bundle fails, and a third party later lands the transactions that tip, as after an abandoned block.
    Unbundled,
    /// A transaction passes preflight, and then fails in a block. The chain must have cheatcodes.
    FailOnChain,
    /// From this call on, its method refuses `processed` and unindexed scans. The request has no effect.
    ReadService,
}

impl Kind {
    pub(crate) const ALL: [Self; 23] = [
        Self::RateLimit,
        Self::LostResponse,
        Self::Stale,
        Self::Drop,
        Self::BadGateway,
        Self::Delay,
        Self::Congestion,
        Self::Disconnect,
        Self::Fork,
        Self::Slow,
        Self::Skip,
        Self::Silence,
        Self::Strangers,
        Self::GatewayTimeout,
        Self::Hang,
        Self::StreamDrop,
        Self::FrontRun,
        Self::UnrootedTable,
        Self::Quota,
        Self::LostAuction,
        Self::Unbundled,
        Self::FailOnChain,
        Self::ReadService,
    ];

    pub const fn name(self) -> &'static str {
        match self {
            Self::RateLimit => "rate-limit",
            Self::LostResponse => "lost-response",
            Self::Stale => "stale",
            Self::Drop => "drop",
            Self::BadGateway => "bad-gateway",
            Self::Delay => "delay",
            Self::Congestion => "congestion",
            Self::Disconnect => "disconnect",
            Self::Fork => "fork",
            Self::Slow => "slow",
            Self::Skip => "skip",
            Self::Silence => "silence",
            Self::Strangers => "strangers",
            Self::GatewayTimeout => "gateway-timeout",
            Self::Hang => "hang",
            Self::StreamDrop => "stream-drop",
            Self::FrontRun => "front-run",
            Self::UnrootedTable => "unrooted-table",
            Self::Quota => "quota",
            Self::LostAuction => "lost-auction",
            Self::Unbundled => "unbundled",
            Self::FailOnChain => "fail-on-chain",
            Self::ReadService => "read-service",
        }
    }

    /// The lengths that it may have, in blocks or slots. `None` if it has no length.
    pub(crate) const fn lengths(self) -> Option<RangeInclusive<u32>> {
        match self {
            // A longer fork would lock its leader out for a long time.
            Self::Fork | Self::Skip | Self::Unbundled => Some(1..=64),
            Self::Stale | Self::Delay | Self::Slow | Self::Disconnect => Some(1..=200),
            Self::Congestion => Some(1..=1_000),
            _ => None,
        }
    }

    /// Checks the length that a user gave it.
    pub(crate) fn check_length(self, length: u32) -> Result<(), String> {
        let name = self.name();
        match self.lengths() {
            None => Err(format!("`{name}` has no length; remove the number")),
            Some(range) if !range.contains(&length) => Err(format!(
                "`{name}` takes a length from {} to {}, not {length}",
                range.start(),
                range.end()
            )),
            Some(_) => Ok(()),
        }
    }

    /// Whether the gateway turns the request away, so that no node sees it.
    pub const fn is_refusal(self) -> bool {
        matches!(
            self,
            Self::RateLimit | Self::Quota | Self::BadGateway | Self::Hang | Self::ReadService
        )
    }

    /// Whether it loses nothing, and only makes the app wait.
    pub const fn is_lateness(self) -> bool {
        matches!(self, Self::Delay | Self::Slow)
    }

    /// Whether it can happen at random. `fail-on-chain` cannot, because a correct app may give up after a failed
    /// transaction, which would end its run.
    pub(crate) const fn is_drawn(self) -> bool {
        !matches!(self, Self::FailOnChain)
    }

    /// Whether it can hit one call of a batch and leave the others alone.
    pub(crate) const fn can_hit_member(self) -> bool {
        matches!(
            self,
            Self::RateLimit | Self::Stale | Self::Drop | Self::Delay | Self::ReadService
        )
    }

    /// Whether it can hit a whole request with this method and position.
    pub(crate) fn applies_to(self, trigger: &Trigger) -> bool {
        let method = trigger.method.as_str();
        let is_subscription = method.ends_with("Subscribe");
        let is_http = !is_subscription && method != GRPC;
        let is_for_provider = is_http && !BLOCK_ENGINE.contains(&method);
        match self {
            Self::RateLimit | Self::BadGateway | Self::Slow | Self::Hang => is_http,
            Self::Quota => is_for_provider,
            // An app that asks for fees must be able to learn of congestion.
            Self::Stale => is_for_provider && !FEE_QUERIES.contains(&method),
            Self::LostResponse | Self::GatewayTimeout => matches!(method, SEND | SEND_BUNDLE | BATCH),
            Self::Drop => method == SEND,
            Self::LostAuction | Self::Unbundled => trigger.is_first_bundle_send(),
            Self::Delay => trigger.is_first_send() || trigger.is_first_bundle_send(),
            Self::Congestion | Self::Fork | Self::FrontRun | Self::UnrootedTable | Self::FailOnChain => {
                trigger.is_first_send()
            }
            Self::Skip => trigger.is_first_send() || FOLLOWS_SLOTS.contains(&method),
            Self::Strangers => trigger.is_first_send() || FOLLOWS_TRANSACTIONS.contains(&method),
            Self::Disconnect | Self::Silence => is_subscription || trigger.is_first_send(),
            Self::StreamDrop => method == GRPC,
            Self::ReadService => method == BATCH || SERVICE_READS.contains(&method),
        }
    }
}

/// A request's position in a run. Counts start over with each new transaction, so a poll that takes more rounds on a
/// slower machine does not shift the requests of later transactions.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Trigger {
    /// How many different transactions and bundles the app has sent, including this one.
    pub transaction: u32,
    pub method: String,
    /// Which call of the method since then, from 1.
    pub nth: u32,
}

impl Trigger {
    /// The request that first sends a transaction.
    pub(crate) fn first_send(transaction: u32) -> Self {
        Self {
            transaction,
            method: SEND.to_owned(),
            nth: 1,
        }
    }

    pub fn is_first_send(&self) -> bool {
        self.method == SEND && self.nth == 1
    }

    pub(crate) fn is_first_bundle_send(&self) -> bool {
        self.method == SEND_BUNDLE && self.nth == 1
    }

    /// The request in words.
    pub fn describe(&self) -> String {
        let Self {
            transaction,
            method,
            nth,
        } = self;
        if self.is_first_send() || self.is_first_bundle_send() {
            format!("{method} #{transaction}")
        } else if method == SEND {
            format!("resend #{} after transaction {transaction}", nth - 1)
        } else if *transaction == 0 {
            format!("{method} #{nth}")
        } else {
            format!("{method} #{nth} after transaction {transaction}")
        }
    }
}

impl fmt::Display for Trigger {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.method, self.transaction)?;
        if self.is_first_send() || self.is_first_bundle_send() {
            Ok(())
        } else {
            write!(f, ".{}", self.nth)
        }
    }
}

/// A fault at one request, written as `drop@sendTransaction:3`, `stale-24@getBalance:2.1` or `drop@batch:0.1/2`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Fault {
    pub kind: Kind,
    /// In blocks, or in slots for `stale` and `skip`. 0 for kinds without a length.
    pub length: u32,
    pub trigger: Trigger,
    /// The one member of a batch that it hits, from 1.
    pub member: Option<u32>,
}

impl Fault {
    /// A fault on a whole request.
    pub const fn new(kind: Kind, length: u32, trigger: Trigger) -> Self {
        Self {
            kind,
            length,
            trigger,
            member: None,
        }
    }

    /// Whether its kind, length, trigger and member fit together. A fault on a batch also needs the right calls in it.
    pub fn is_valid(&self) -> bool {
        // The parser has all the rules.
        self.to_string().parse().as_ref() == Ok(self)
    }
}

impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.kind.name())?;
        if self.length > 0 {
            write!(f, "-{}", self.length)?;
        }
        write!(f, "@{}", self.trigger)?;
        if let Some(member) = self.member {
            write!(f, "/{member}")?;
        }
        Ok(())
    }
}

impl FromStr for Fault {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let malformed = || "write a fault as drop@sendTransaction:3 or stale-24@getBalance:2.1".to_owned();
        let (what, request) = text.trim().split_once('@').ok_or_else(malformed)?;

        // After the `@` comes `method:transaction[.nth][/member]`.
        let (request, member) = match request.split_once('/') {
            Some((request, member)) => {
                let Ok(member @ 1..) = member.parse() else {
                    return Err("count a batch's members from 1, as in drop@batch:0.1/2".to_owned());
                };
                (request, Some(member))
            }
            None => (request, None),
        };
        let (method, position) = request.split_once(':').ok_or_else(malformed)?;
        let (transaction, nth) = position.split_once('.').unwrap_or((position, "1"));
        let (Ok(transaction), Ok(nth @ 1..)) = (transaction.parse(), nth.parse()) else {
            return Err(malformed());
        };
        let trigger = Trigger {
            transaction,
            method: method.to_owned(),
            nth,
        };
        if !is_method_name(method) || (matches!(method, SEND | SEND_BUNDLE) && transaction == 0) {
            return Err(malformed());
        }

        // Before it comes `kind[-length]`, and a kind's name may itself contain a hyphen.
        let numbered = what
            .rsplit_once('-')
            .and_then(|(name, length)| Some((name, length.parse::<u32>().ok()?)));
        let name = numbered.map_or(what, |(name, _)| name);
        let Some(kind) = Kind::ALL.into_iter().find(|kind| kind.name() == name) else {
            return Err(format!(
                "there is no fault `{name}`; choose from {}",
                Kind::ALL.map(Kind::name).join(", ")
            ));
        };
        match numbered {
            Some((_, length)) => kind.check_length(length)?,
            None if kind.lengths().is_some() => return Err(format!("`{name}` needs a length, as in {name}-20")),
            None => {}
        }

        if member.is_some() && method != BATCH {
            return Err(format!(
                "only a batch has members; remove the `/` and its number from {}",
                text.trim()
            ));
        }
        if member.is_some() && !kind.can_hit_member() {
            return Err(format!(
                "`{name}` does not apply to one member of a batch; use rate-limit, stale, drop, delay or read-service"
            ));
        }
        if member.is_none() && !kind.applies_to(&trigger) {
            return Err(format!(
                "`{name}` does not apply to {}; choose another request",
                trigger.describe()
            ));
        }
        Ok(Self {
            kind,
            length: numbered.map_or(0, |(_, length)| length),
            trigger,
            member,
        })
    }
}

/// Whether a name from a request can be written in a fault, and so in a shell command.
pub(crate) fn is_method_name(name: &str) -> bool {
    (1..=64).contains(&name.len()) && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_')
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_fault_reads_back_as_it_was_printed() {
        let texts = [
            "drop@sendTransaction:3",
            "lost-response@sendTransaction:3.2",
            "stale-24@getBalance:2.1",
            "rate-limit@getSlot:0.7",
            "disconnect-20@logsSubscribe:0.1",
            "drop@batch:0.1/2",
            "gateway-timeout@batch:0.1",
            "stream-drop@grpc:0.1",
            "skip-16@getSlot:0.1",
            "lost-auction@sendBundle:1",
            "rate-limit@sendBundle:1.2",
        ];
        for text in texts {
            assert_eq!(text.parse::<Fault>().expect("valid").to_string(), text);
        }
    }

    #[test]
    fn a_fault_is_valid_only_if_its_parts_fit() {
        let on_send = |kind, length| Fault::new(kind, length, Trigger::first_send(1));
        assert!(on_send(Kind::Drop, 0).is_valid() && on_send(Kind::Delay, 9).is_valid());
        let on_member = Fault {
            member: Some(1),
            ..on_send(Kind::Drop, 0)
        };
        for wrong in [
            on_send(Kind::Drop, 9),
            on_send(Kind::Delay, 0),
            on_send(Kind::StreamDrop, 0),
            on_member,
        ] {
            assert!(!wrong.is_valid(), "{wrong}");
        }
    }

    #[test]
    fn a_wrong_fault_is_refused_with_a_remedy() {
        let cases = [
            ("", "write a fault as"),
            ("drop@sendTransaction:0", "write a fault as"),
            ("slow-3@get Slot:1.1", "write a fault as"),
            ("slow-3@getSlot:1.0", "write a fault as"),
            ("lose@sendTransaction:1", "choose from rate-limit"),
            ("stale@getSlot:1", "needs a length"),
            ("stale-201@getSlot:1", "from 1 to 200"),
            ("drop-3@sendTransaction:1", "has no length"),
            ("drop@batch:0.1/0", "from 1"),
            ("drop@sendTransaction:1/2", "only a batch has members"),
            ("hang@batch:0.1/2", "does not apply to one member"),
            ("unbundled-4@sendTransaction:1", "does not apply to sendTransaction #1"),
            ("stale-9@getBundleStatuses:1", "does not apply to getBundleStatuses #1"),
            ("hang@grpc:0.1", "does not apply to grpc #1"),
            ("fork-9@getSlot:1", "does not apply to getSlot #1 after transaction 1"),
        ];
        for (text, expected) in cases {
            let error = text.parse::<Fault>().expect_err(text);
            assert!(error.contains(expected), "{text}: {error}");
        }
    }
}
