//! An admitted connection, as the datagram and stream receivers see it.

use super::{
    Port,
    connection_table::{Activity, ConnectionTable, EntryId},
    peer_key::PeerKey,
};
use crate::inbox::{Inbox, PeerStake, PeerStakeOf};
use quinn::Connection;
use std::sync::Mutex;
use sundog_types::{Pubkey, lock};

/// A connection from an authenticated peer, with the parts of its acceptor that a receiver needs.
pub(super) struct Inbound<'a> {
    pub connection: &'a Connection,
    pub peer: Pubkey,
    /// What the limits count it as.
    pub key: PeerKey,
    /// Its entry in `table`.
    pub id: EntryId,
    pub port: &'a Port,
    pub inbox: &'a dyn Inbox,
    pub stake_of: &'a PeerStakeOf,
    pub table: &'a Mutex<ConnectionTable<Connection>>,
}

impl Inbound<'_> {
    /// Looks up the peer's current stake.
    pub(crate) fn stake(&self) -> PeerStake {
        self.port.limits.counted_stake((self.stake_of)(&self.peer))
    }

    /// Reports activity to the table, which evicts the connections that have been idle longest.
    pub(crate) fn set_activity(&self, activity: Activity) {
        lock(self.table).set_activity(self.id, activity);
    }
}
