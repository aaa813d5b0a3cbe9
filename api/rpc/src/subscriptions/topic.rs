//! What can be subscribed to, and the notifications for it.

use super::{
    ChainEvent,
    blocks::BlockFilter,
    written::{State, Written, state},
};
use crate::{
    chain::{BankView, Chain},
    cheater::Cheater,
    commitment::Commitment,
    error::RpcError,
    filters::Filters,
    methods::{View, cheats::signatures::is_from_client},
    params::{Params, named},
    text::Text,
};
use serde_json::Value;
use solana_account::AccountSharedData;
use solana_rpc_client_types::{
    config::{
        RpcAccountInfoConfig, RpcProgramAccountsConfig, RpcSignatureSubscribeConfig, RpcTransactionLogsConfig,
        RpcTransactionLogsFilter, UiAccountEncoding,
    },
    response::{ProcessedSignatureResult, SlotTransactionStats, SlotUpdate},
};
use std::sync::Arc;
use sundog_cheats::Timeline;
use sundog_ledger::FrozenBlock;
use sundog_types::{Now, Pubkey, Signature, Slot};

/// The names of all topics: the prefixes of their methods' names.
pub const TOPICS: [&str; 9] = [
    "account",
    "block",
    "logs",
    "program",
    "root",
    "signature",
    "slot",
    "slotsUpdates",
    "vote",
];

/// Which transactions' logs a subscriber wants.
pub(super) enum LogFilter {
    All,
    AllWithVotes,
    Mentions(Pubkey),
}

/// What a subscriber subscribed to.
pub(super) enum Topic {
    Account {
        address: Pubkey,
        view: View,
        commitment: Commitment,
        seen: Seen,
    },
    Block {
        filter: BlockFilter,
        commitment: Commitment,
    },
    Logs {
        filter: LogFilter,
        commitment: Commitment,
    },
    Program {
        program: Pubkey,
        filters: Filters,
        view: View,
        commitment: Commitment,
    },
    Root,
    Signature {
        signature: Signature,
        /// The signature under which it lands. It differs if the node has signed for the client.
        landed: Signature,
        commitment: Commitment,
        received: bool,
    },
    Slot,
    SlotsUpdates,
    Vote,
}

/// What a subscriber knows of an account.
pub(super) struct Seen {
    /// The slot of the bank that showed it.
    slot: Slot,
    state: State,
    /// Whether there was no memory for a newer state.
    late: bool,
}

/// A bank that may be new, and the new blocks that come with it.
pub(super) struct Moment<'a> {
    pub(super) chain: &'a dyn Chain,
    pub(super) bank: &'a dyn BankView,
    pub(super) blocks: &'a [Arc<FrozenBlock>],
    /// Whether no other block has changed the bank since the last moment.
    pub(super) is_whole: bool,
}

/// What the new blocks have that a subscription names.
#[derive(Default)]
pub(super) struct Hits {
    /// The accounts that they wrote, in ascending order.
    pub(super) accounts: Vec<Pubkey>,
    /// Each transaction's block among the new ones, and its index there.
    pub(super) transactions: Vec<(usize, usize)>,
    /// Whether accounts may be missing, because the bank has expired.
    pub(super) is_incomplete: bool,
}

/// How a subscription goes on.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Next {
    /// More notifications may follow.
    #[default]
    More,
    /// One may be due at the next moment, even if no block concerns the subscription.
    Soon,
    /// That was the last notification.
    Over,
    /// A notification was lost, because there was no memory for it or its bank has expired.
    Missed,
}

/// The notifications for a subscriber.
#[derive(Default)]
pub(super) struct Notifications {
    /// One value per notification, with the slot that it is about.
    pub(super) values: Vec<(Slot, Text)>,
    pub(super) next: Next,
}

impl Notifications {
    /// None yet, but the next moment tries again.
    fn soon() -> Self {
        Self {
            values: Vec::new(),
            next: Next::Soon,
        }
    }

    /// These values; one that is `None` was lost for lack of memory.
    fn all(values: impl Iterator<Item = (Slot, Option<Text>)>) -> Self {
        let mut notifications = Self::default();
        for (slot, value) in values {
            if value.is_none() {
                notifications.next = Next::Missed;
            }
            notifications.values.extend(value.map(|value| (slot, value)));
        }
        notifications
    }
}

impl Topic {
    /// Parses what a call subscribes to.
    pub(super) fn parse(name: &str, params: &mut Params, chain: &dyn Chain) -> Result<Self, RpcError> {
        match name {
            "account" => Self::parse_account(params, chain),
            "block" => BlockFilter::parse(params, chain).map(|(filter, commitment)| Self::Block { filter, commitment }),
            "logs" => Self::parse_logs(params),
            "program" => Self::parse_program(params, chain),
            "signature" => Self::parse_signature(params, chain),
            "root" => params.arity(0, 0).map(|()| Self::Root),
            "slot" => params.arity(0, 0).map(|()| Self::Slot),
            "slotsUpdates" => params.arity(0, 0).map(|()| Self::SlotsUpdates),
            "vote" => params.arity(0, 0).map(|()| Self::Vote),
            _ => Err(RpcError::method_not_found()),
        }
    }

    fn parse_account(params: &mut Params, chain: &dyn Chain) -> Result<Self, RpcError> {
        params.arity(1, 2)?;
        let address = named(&params.take::<String>(0)?, "pubkey")?;
        let config: RpcAccountInfoConfig = params.config(1)?;
        let commitment = Commitment::of(config.commitment);
        let bank = chain.bank(commitment);
        let seen = Seen {
            slot: bank.slot(),
            state: state(bank.account(&address)?.as_ref()),
            late: false,
        };
        Ok(Self::Account {
            address,
            view: view(config, chain),
            commitment,
            seen,
        })
    }

    fn parse_logs(params: &mut Params) -> Result<Self, RpcError> {
        params.arity(1, 2)?;
        let filter: RpcTransactionLogsFilter = params.take(0)?;
        let config = params.take::<Option<RpcTransactionLogsConfig>>(1)?;
        let filter = match filter {
            RpcTransactionLogsFilter::All => LogFilter::All,
            RpcTransactionLogsFilter::AllWithVotes => LogFilter::AllWithVotes,
            RpcTransactionLogsFilter::Mentions(keys) => match keys.as_slice() {
                [key] => LogFilter::Mentions(named(key, "mentions")?),
                _ => {
                    return Err(RpcError::invalid_params("Invalid Request: Only 1 address supported"));
                }
            },
        };
        Ok(Self::Logs {
            filter,
            commitment: Commitment::of(config.and_then(|config| config.commitment)),
        })
    }

    fn parse_program(params: &mut Params, chain: &dyn Chain) -> Result<Self, RpcError> {
        params.arity(1, 2)?;
        let program = params.take::<String>(0)?;
        let config: RpcProgramAccountsConfig = params.config(1)?;
        let filters = Filters::new(config.filters.unwrap_or_default())
            .map_err(|e| RpcError::invalid_params(format!("Invalid params: {}", e.message)))?;
        let (program, commitment) = (
            named(&program, "pubkey")?,
            Commitment::of(config.account_config.commitment),
        );
        Ok(Self::Program {
            program,
            filters,
            view: view(config.account_config, chain),
            commitment,
        })
    }

    fn parse_signature(params: &mut Params, chain: &dyn Chain) -> Result<Self, RpcError> {
        params.arity(1, 2)?;
        let signature = named(&params.take::<String>(0)?, "signature")?;
        let config: RpcSignatureSubscribeConfig = params.config(1)?;
        let received = config.enable_received_notification.unwrap_or(false);
        Ok(Self::Signature {
            signature,
            landed: landed_signature(chain, &signature),
            commitment: Commitment::of(config.commitment),
            received,
        })
    }

    /// The topic's name: the prefix of the names of its methods and its notification.
    pub(super) fn name(&self) -> &'static str {
        match self {
            Self::Account { .. } => "account",
            Self::Block { .. } => "block",
            Self::Logs { .. } => "logs",
            Self::Program { .. } => "program",
            Self::Root => "root",
            Self::Signature { .. } => "signature",
            Self::Slot => "slot",
            Self::SlotsUpdates => "slotsUpdates",
            Self::Vote => "vote",
        }
    }

    /// The commitment of the blocks that it is about, if it has one.
    pub(super) const fn commitment(&self) -> Option<Commitment> {
        match self {
            Self::Account { commitment, .. }
            | Self::Block { commitment, .. }
            | Self::Logs { commitment, .. }
            | Self::Program { commitment, .. }
            | Self::Signature { commitment, .. } => Some(*commitment),
            Self::Root | Self::Slot | Self::SlotsUpdates | Self::Vote => None,
        }
    }

    /// Whether the subscriber wants to hear at once that this transaction is in a block. Returns `true` only once.
    pub(super) fn receives(&mut self, executed: &Signature) -> bool {
        match self {
            Self::Signature { landed, received, .. } if landed == executed => std::mem::take(received),
            _ => false,
        }
    }

    /// The notifications that are due at a moment of its commitment.
    pub(super) fn notifications(
        &mut self,
        moment: &Moment<'_>,
        hits: &Hits,
        written: &mut Written<'_>,
    ) -> Notifications {
        match self {
            Self::Account {
                address, view, seen, ..
            } => {
                let was_written = moment.is_whole && !hits.accounts.is_empty();
                seen.notification(moment.bank, was_written, written, (address, *view))
            }
            Self::Block { filter, .. } => {
                let wanted = moment.blocks.iter().filter(|block| filter.wants(block));
                Notifications::all(wanted.map(|block| (block.slot, written.block(moment.chain, block, filter))))
            }
            Self::Logs {
                filter: LogFilter::Mentions(_),
                ..
            } => Notifications::all(hits.transactions.iter().map(|(number, index)| {
                let block = &moment.blocks[*number];
                (block.slot, written.logs(&block.transactions[*index]))
            })),
            Self::Logs { filter, .. } => {
                let transactions = moment
                    .blocks
                    .iter()
                    .flat_map(|block| block.transactions.iter().map(|each| (block.slot, each)));
                let wanted =
                    transactions.filter(|(_, each)| matches!(filter, LogFilter::AllWithVotes) || is_from_client(each));
                Notifications::all(wanted.map(|(slot, each)| (slot, written.logs(each))))
            }
            Self::Program { .. } if hits.is_incomplete => Notifications {
                values: Vec::new(),
                next: Next::Missed,
            },
            Self::Program { filters, view, .. } => {
                changed_accounts(moment.bank, &hits.accounts, written, filters, *view)
            }
            Self::Signature {
                signature, commitment, ..
            } => outcome(moment, written, signature, *commitment),
            Self::Root | Self::Slot | Self::SlotsUpdates | Self::Vote => Notifications::default(),
        }
    }
}

pub(super) fn landed_signature(chain: &dyn Chain, given: &Signature) -> Signature {
    let landing = chain.cheater().and_then(Cheater::landing);
    landing.map_or(*given, |landing| landing.resolve(given))
}

/// The one notification about a transaction, if it has reached the commitment.
fn outcome(
    moment: &Moment<'_>,
    written: &mut Written<'_>,
    signature: &Signature,
    commitment: Commitment,
) -> Notifications {
    let Some(status) = moment.chain.signature_status(signature, false) else {
        return Notifications::default();
    };
    if status.commitment < commitment {
        let Some(landing) = moment.chain.cheater().and_then(Cheater::landing) else {
            return Notifications::default();
        };
        if status.commitment == Commitment::Confirmed {
            landing.request_finality(signature);
        }
        // Such a chain may hold a status back, or serve confirmed blocks as finalized. No block marks the end of that.
        return Notifications::soon();
    }

    let err = status.status.err().map(Into::into);
    let Some(text) = written.write(|text| text.json(&ProcessedSignatureResult { err })) else {
        return Notifications::soon();
    };
    // The status may be newer than the moment's bank.
    Notifications {
        values: vec![(moment.bank.slot().max(status.slot), text)],
        next: Next::Over,
    }
}

/// How an account is shown. Agave 3.1 sends subscribers all of its data, whatever part they ask for.
fn view(config: RpcAccountInfoConfig, chain: &dyn Chain) -> View {
    let data_slice = config.data_slice.filter(|_| !chain.node().follows_3_1());
    View::new(
        &RpcAccountInfoConfig { data_slice, ..config },
        UiAccountEncoding::Binary,
    )
}

impl Seen {
    /// The notification that is due if the account has changed, or a new block wrote it and left it as it was.
    fn notification(
        &mut self,
        bank: &dyn BankView,
        was_written: bool,
        written: &mut Written<'_>,
        (address, view): (&Pubkey, View),
    ) -> Notifications {
        let slot = bank.slot();
        let Ok(state) = written.state(bank, address) else {
            self.late |= was_written;
            return Notifications::soon();
        };
        let is_due = self.late || state != self.state || (was_written && slot > self.slot);
        if !is_due {
            return Notifications::default();
        }

        // If there is no memory, the next moment tries again: only the newest state counts.
        let text = written.account(bank, address, view);
        self.late = text.is_none();
        let Some(text) = text else {
            return Notifications::soon();
        };
        self.slot = slot;
        self.state = state;
        Notifications {
            values: vec![(slot, text)],
            ..Notifications::default()
        }
    }
}

impl LogFilter {
    pub(super) const fn mentions(&self) -> Option<Pubkey> {
        match self {
            Self::Mentions(address) => Some(*address),
            Self::All | Self::AllWithVotes => None,
        }
    }
}

/// Those of a program's changed accounts that pass the filters, as they are now.
fn changed_accounts(
    bank: &dyn BankView,
    changed: &[Pubkey],
    written: &mut Written<'_>,
    filters: &Filters,
    view: View,
) -> Notifications {
    // An account that can no longer be read counts as a lost notification.
    let is_wanted = |account: Option<AccountSharedData>| account.is_some_and(|account| filters.pass(&account));
    let wanted = changed
        .iter()
        .filter(|address| bank.account(address).map_or(true, is_wanted));
    let texts = wanted.map(|address| {
        let account = written.account(bank, address, view)?;
        written.write(|text| {
            text.raw(r#"{"pubkey":""#)?;
            text.raw(&address.to_string())?;
            text.raw(r#"","account":"#)?;
            text.share(&account)?;
            text.raw("}")
        })
    });
    Notifications::all(texts.map(|text| (bank.slot(), text)))
}

/// What `slotsUpdatesSubscribe` reports about an event.
pub(super) fn slot_update(now: Now, event: &ChainEvent, timeline: &Timeline) -> Option<Value> {
    let timestamp = now.unix_ms;
    let number = |slot: &Slot| timeline.number(*slot).get();
    let update = match event {
        ChainEvent::FirstShred(slot) => SlotUpdate::FirstShredReceived {
            slot: number(slot),
            timestamp,
        },
        ChainEvent::Completed(slot) => SlotUpdate::Completed {
            slot: number(slot),
            timestamp,
        },
        ChainEvent::Created { slot, parent, .. } => SlotUpdate::CreatedBank {
            slot: number(slot),
            parent: number(parent),
            timestamp,
        },
        ChainEvent::Frozen(block) => SlotUpdate::Frozen {
            slot: number(&block.slot),
            timestamp,
            stats: stats(block),
        },
        ChainEvent::Dead { slot, why } => SlotUpdate::Dead {
            slot: number(slot),
            timestamp,
            err: why.clone(),
        },
        ChainEvent::Confirmed(slot) => SlotUpdate::OptimisticConfirmation {
            slot: number(slot),
            timestamp,
        },
        ChainEvent::Rooted(slot) => SlotUpdate::Root {
            slot: number(slot),
            timestamp,
        },
        ChainEvent::Moved | ChainEvent::Vote { .. } => return None,
    };
    serde_json::to_value(update).ok()
}

fn stats(block: &FrozenBlock) -> SlotTransactionStats {
    let total = block.transactions.len() as u64;
    let failed = block
        .transactions
        .iter()
        .filter(|executed| executed.meta.status.is_err())
        .count() as u64;
    SlotTransactionStats {
        num_transaction_entries: block.entries,
        num_successful_transactions: total - failed,
        num_failed_transactions: failed,
        max_transactions_per_entry: block.entry_transactions_max,
    }
}
