//! Which leaders a transaction is forwarded to, and when a validator keeps it.

use std::net::SocketAddr;
use sundog_types::Pubkey;

/// How many leaders get a transaction: the current one and the next, so that it arrives in time even if the current
/// window is almost over (protocol/gulfstream.md#leaders-ahead).
pub(crate) const LEADERS_FANOUT: usize = 2;

/// A validator holds transactions if it leads within this many slots: Agave's `HOLD_TRANSACTIONS_SLOT_OFFSET`.
pub(crate) const HOLD_SLOTS: u64 = 20;

/// How a validator treats the transactions that clients send to its TPU (protocol/gulfstream.md#agaves-rules).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum TpuRules {
    /// It relays everybody's transactions to the upcoming leaders, so a client may send to any node.
    #[default]
    Open,
    /// It empties its queue unless it leads soon. A client has to find the leader itself.
    Agave {
        /// Whether it relays the transactions of staked clients, as Agave does with `--staked-nodes-overrides`.
        relays_staked: bool,
    },
}

/// Fixed TPUs for the transactions from RPC: Agave's `--rpc-send-transaction-tpu-peer`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TpuPeers {
    /// QUIC addresses. Without any, transactions go to the leaders.
    pub addresses: Vec<SocketAddr>,
    /// Whether the leaders get them too.
    pub also_leaders: bool,
}

/// How far ahead in the leader schedule a validator sends and holds transactions.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ForwardingPolicy {
    /// How many distinct leaders get each transaction.
    pub(crate) fanout: usize,
    /// We hold transactions if we lead within this many slots, or always if it is `None`.
    pub(crate) hold_slots: Option<u64>,
    /// Whether leftovers are forwarded after each of our blocks, instead of once when our window ends.
    pub(crate) forwards_mid_window: bool,
}

impl ForwardingPolicy {
    /// The default, for slots that follow the clock.
    pub const NEXT_LEADERS: Self = Self {
        fanout: LEADERS_FANOUT,
        hold_slots: Some(HOLD_SLOTS),
        forwards_mid_window: false,
    };

    /// For a chain on which whole leader windows can pass while a packet is in flight, so that any leader may be next.
    pub const ALL_LEADERS: Self = Self {
        fanout: usize::MAX,
        hold_slots: None,
        forwards_mid_window: true,
    };

    /// Chooses the leaders to forward to, given the leader of each slot from the current one on. We may be among them,
    /// and then keep our copy instead of sending it.
    ///
    /// ```
    /// use sundog_gulfstream::ForwardingPolicy;
    /// use sundog_types::Pubkey;
    ///
    /// let [a, b, c] = [1, 2, 3].map(|byte| Pubkey::from([byte; 32]));
    /// assert_eq!(ForwardingPolicy::NEXT_LEADERS.select_leaders(&[a, b, b, b, b, c]), [a, b]);
    /// ```
    #[must_use]
    pub fn select_leaders<'a>(&self, schedule: impl IntoIterator<Item = &'a Pubkey>) -> Vec<Pubkey> {
        let mut selected = Vec::with_capacity(LEADERS_FANOUT);
        for leader in schedule {
            if selected.len() == self.fanout {
                break;
            }

            // Count validators, not windows. A leader with consecutive windows may be offline for all of them.
            if !selected.contains(leader) {
                selected.push(*leader);
            }
        }
        selected
    }
}
