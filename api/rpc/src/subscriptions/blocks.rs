//! What `blockSubscribe` tells of a block.

use crate::{
    chain::Chain,
    commitment::Commitment,
    encoding::transactions::Shape,
    error::RpcError,
    methods::{ShownBlock, is_listed, write_block},
    params::{Params, at_least_confirmed, named},
    text::Writer,
};
use solana_rpc_client_types::{
    config::{RpcBlockSubscribeConfig, RpcBlockSubscribeFilter, TransactionDetails, UiTransactionEncoding},
    response::{RpcBlockUpdate, RpcBlockUpdateError},
};
use solana_transaction::versioned::TransactionVersion;
use sundog_ledger::FrozenBlock;
use sundog_types::{Pubkey, executed::ExecutedTransaction};

/// Which transactions of a block a subscriber wants, and how they are shown.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) struct BlockFilter {
    /// Only those that name this address, and no block without any.
    pub(super) mentions: Option<Pubkey>,
    shape: Shape,
}

impl BlockFilter {
    /// Reads the parameters. The defaults are not those of `getBlock`.
    pub(super) fn parse(params: &mut Params, chain: &dyn Chain) -> Result<(Self, Commitment), RpcError> {
        params.arity(1, 2)?;
        let filter: RpcBlockSubscribeFilter = params.take(0)?;
        let config: RpcBlockSubscribeConfig = params.config(1)?;
        let commitment = at_least_confirmed(config.commitment)?;
        let mentions = match filter {
            RpcBlockSubscribeFilter::All => None,
            RpcBlockSubscribeFilter::MentionsAccountOrProgram(key) => Some(named(&key, "mentions_account_or_program")?),
        };
        let shape = Shape {
            encoding: config.encoding.unwrap_or(UiTransactionEncoding::Base64),
            details: config.transaction_details.unwrap_or_default(),
            max_version: config.max_supported_transaction_version,
            rewards: config.show_rewards.unwrap_or(false),
        };
        Ok((
            Self {
                mentions,
                shape: shape.check(chain)?,
            },
            commitment,
        ))
    }

    /// Whether the subscriber hears of this block.
    pub(super) fn wants(&self, block: &FrozenBlock) -> bool {
        self.mentions.is_none()
            || block.lacks_transactions()
            || block.transactions.iter().any(|executed| self.shows(executed))
    }

    fn shows(&self, executed: &ExecutedTransaction) -> bool {
        is_listed(executed, &self.shape)
            && self
                .mentions
                .is_none_or(|key| executed.addresses().any(|address| *address == key))
    }

    /// Writes the value of the notification: the block, or why the subscriber cannot have it.
    pub(super) fn write(&self, chain: &dyn Chain, text: &mut Writer, block: &FrozenBlock) -> Result<(), RpcError> {
        let slot = block.slot.get();
        let reward_partitions = match chain.history().reward_partitions(block.slot) {
            Ok(partitions) if !block.lacks_transactions() => partitions,
            // A part of the block had to come from the ledger, which no longer has it.
            _ => {
                let err = Some(RpcBlockUpdateError::BlockStoreError);
                return text.json(&RpcBlockUpdate { slot, block: None, err });
            }
        };
        let shown: Vec<_> = block
            .transactions
            .iter()
            .filter(|executed| self.shows(executed))
            .collect();
        if let Some(version) = shown.iter().find_map(|executed| self.unknown_version(executed)) {
            let err = Some(RpcBlockUpdateError::UnsupportedTransactionVersion(version));
            return text.json(&RpcBlockUpdate { slot, block: None, err });
        }
        text.raw(&format!(r#"{{"slot":{slot},"block":"#))?;
        let shown = ShownBlock {
            slot: block.slot,
            meta: &block.meta,
            reward_partitions,
            transactions: shown,
        };
        write_block(chain, text, shown, &self.shape)?;
        text.raw(r#","err":null}"#)
    }

    fn unknown_version(&self, executed: &ExecutedTransaction) -> Option<u8> {
        let TransactionVersion::Number(version) = executed.transaction.version() else {
            return None;
        };
        let is_read = matches!(
            self.shape.details,
            TransactionDetails::Full | TransactionDetails::Accounts
        );
        (is_read && Some(version) > self.shape.max_version).then_some(version)
    }
}
