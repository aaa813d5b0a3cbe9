//! What only a bank under Alpenglow needs (protocol/alpenglow.md#blocks).

pub(super) mod epoch_credits;
pub(super) mod markers;
pub(super) mod ranks;
mod vote_rewards;
