//! The lines that Agave's test validator and Surfpool print to a file or a pipe. Start scripts wait for them, and parse them.

use serde_json::json;
use solana_rpc_client_types::response::RpcContactInfo;
use std::{fmt::Display, time::Duration};
use sundog_client::{Client, Health, RequestError};
use sundog_rpc::{Commitment, error::NO_SNAPSHOT};
use sundog_types::{Pubkey, RpcSlot, Sol};

/// How often the status line is repeated.
pub(crate) const STATUS_EVERY: Duration = Duration::from_secs(1);

/// The lines that come before the validator starts.
pub(crate) fn opening(ledger: impl Display) -> [String; 3] {
    [
        format!("Ledger location: {ledger}"),
        format!("Log: {ledger}/validator.log"),
        "Initializing...".to_owned(),
    ]
}

/// The line that Surfpool prints once it has started, even if it is offline.
pub(crate) fn surfpool_ready(client: &Client) -> Result<String, RequestError> {
    let now = client.epoch_info(Commitment::Processed)?;
    let (epoch, index, slot) = (now.epoch, now.slot_index, now.absolute_slot);
    Ok(format!(
        "Datasource connection successful. Epoch {epoch} / Slot index {index} / Slot {slot}."
    ))
}

/// What a running node says about itself.
pub(crate) struct Overview {
    identity: Pubkey,
    vote_account: Option<String>,
    genesis_hash: String,
    contact: Option<RpcContactInfo>,
}

impl Overview {
    pub(crate) fn ask(client: &Client) -> Result<Self, RequestError> {
        let identity = client.identity()?;
        let name = identity.to_string();
        let votes = client.vote_accounts(Commitment::Processed, true)?;
        Ok(Self {
            identity,
            vote_account: votes
                .all()
                .find(|vote| vote.node_pubkey == name)
                .map(|vote| vote.vote_pubkey.clone()),
            genesis_hash: client.request("getGenesisHash", &json!([]))?,
            contact: client.cluster_nodes()?.into_iter().find(|node| node.pubkey == name),
        })
    }

    /// The lines that say that the validator is ready. Apps connect to these URLs.
    pub(crate) fn lines(&self, rpc: &str, websocket: &str) -> Vec<String> {
        let mut lines = vec![format!("Identity: {}", self.identity)];
        lines.extend(
            self.vote_account
                .iter()
                .map(|address| format!("Vote Account: {address}")),
        );
        lines.push(format!("Genesis Hash: {}", self.genesis_hash));
        if let Some(contact) = &self.contact {
            lines.extend(contact.version.iter().map(|version| format!("Version: {version}")));
            lines.extend(contact.shred_version.map(|version| format!("Shred Version: {version}")));
            lines.extend(contact.gossip.map(|address| format!("Gossip Address: {address}")));
            lines.extend(contact.tpu_quic.map(|address| format!("TPU QUIC Address: {address}")));
        }
        lines.extend([
            format!("JSON RPC URL: {rpc}"),
            format!("WebSocket PubSub URL: {websocket}"),
        ]);
        lines
    }

    /// The node's current status.
    pub(crate) fn status(&self, client: &Client, uptime: Duration) -> Result<Status, RequestError> {
        let snapshot = match client.request::<Snapshot>("getHighestSnapshotSlot", &json!([])) {
            Err(error) if error.code() == Some(NO_SNAPSHOT) => None,
            result => Some(result?.full),
        };

        // The oldest slot is read first, so that the three stay in order while the chain advances.
        Ok(Status {
            uptime,
            is_healthy: client.health()? == Health::Ok,
            finalized: client.rpc_slot(Commitment::Finalized)?,
            confirmed: client.rpc_slot(Commitment::Confirmed)?,
            processed: client.rpc_slot(Commitment::Processed)?,
            snapshot,
            transactions: client
                .epoch_info(Commitment::Processed)?
                .transaction_count
                .unwrap_or_default(),
            lamports: client.balance(&self.identity, Commitment::Confirmed)?,
        })
    }
}

#[derive(serde::Deserialize)]
struct Snapshot {
    full: RpcSlot,
}

/// The status line.
pub(crate) struct Status {
    uptime: Duration,
    is_healthy: bool,
    pub processed: RpcSlot,
    pub confirmed: RpcSlot,
    pub finalized: RpcSlot,
    snapshot: Option<RpcSlot>,
    transactions: u64,
    /// The identity's balance.
    lamports: u64,
}

impl Display for Status {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Self {
            processed,
            confirmed,
            finalized,
            transactions,
            lamports,
            ..
        } = self;
        let seconds = self.uptime.as_secs();
        write!(
            f,
            "{:02}:{:02}:{:02} ",
            seconds / 3_600,
            seconds / 60 % 60,
            seconds % 60
        )?;
        if !self.is_healthy {
            f.write_str("| health unknown ")?;
        }

        let snapshot = self.snapshot.map_or_else(|| "-".to_owned(), |slot| slot.to_string());
        write!(
            f,
            "| Processed Slot: {processed} | Confirmed Slot: {confirmed} | Finalized Slot: {finalized} "
        )?;
        write!(
            f,
            "| Full Snapshot Slot: {snapshot} | Incremental Snapshot Slot: - | Transactions: {transactions} "
        )?;
        write!(f, "| ◎{:#}", Sol::from_lamports(*lamports))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_status_line_has_agaves_fields_in_its_order() {
        let [processed, confirmed, finalized] = [140, 139, 108].map(RpcSlot::new);
        let status = Status {
            uptime: Duration::from_secs(3_725),
            is_healthy: true,
            processed,
            confirmed,
            finalized,
            snapshot: Some(RpcSlot::new(100)),
            transactions: 138,
            lamports: 499_000_310_000,
        };
        assert_eq!(
            status.to_string(),
            "01:02:05 | Processed Slot: 140 | Confirmed Slot: 139 | Finalized Slot: 108 | Full Snapshot Slot: 100 | \
             Incremental Snapshot Slot: - | Transactions: 138 | ◎499.000310000"
        );

        let unhealthy = Status {
            is_healthy: false,
            snapshot: None,
            ..status
        }
        .to_string();
        assert!(
            unhealthy.starts_with("01:02:05 | health unknown | Processed")
                && unhealthy.contains("Full Snapshot Slot: - |")
        );
    }
}
