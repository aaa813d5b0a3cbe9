//! How a block's shreds reached this node, with padding told apart from erasure recovery.
//!
//! An FEC set always has 32 data shreds, so a small batch ends in empty ones. Turbine records those that it rebuilds as
//! recovered, although they carry nothing and need not have been lost.

use super::shreds::{ArrivedBy, ShredArrival, ShredsError, SlotShreds};
use crate::view::timeline;
use std::collections::{BTreeMap, BTreeSet};
use sundog_ledger::{Ledger, LedgerError};
use sundog_node::View;
use sundog_reports::queries::shreds::{Arrival, ArrivalPath, Delivery, ShredKind, ShredsReport};
use sundog_types::{
    RpcSlot, Slot,
    compact::CompactCollect,
    peer::Peer,
    shred::{SHREDS_PER_KIND, Shred},
};

/// The indexes of a block's empty data shreds.
struct Padding(BTreeSet<u32>);

impl Padding {
    fn read(ledger: &Ledger, slot: Slot) -> Result<Self, LedgerError> {
        let shreds = ledger
            .data_shreds(slot)?
            .into_iter()
            .filter_map(|payload| Shred::raw(payload).parse().ok());
        Ok(Self(
            shreds
                .filter(|shred| shred.data().is_empty())
                .map(|shred| shred.index().get())
                .collect_set(),
        ))
    }

    /// How a shred arrived. An empty one that was recovered is padding.
    fn how(&self, arrival: &ShredArrival) -> ArrivalPath {
        match arrival.how {
            ArrivedBy::Recovered if arrival.kind == ShredKind::Data && self.0.contains(&arrival.index) => {
                ArrivalPath::Padding
            }
            ArrivedBy::Recovered => ArrivalPath::Recovered,
            ArrivedBy::Turbine => ArrivalPath::Turbine,
            ArrivedBy::Repair => ArrivalPath::Repair,
            ArrivedBy::Synced => ArrivalPath::Synced,
            ArrivedBy::Own => ArrivalPath::Own,
            ArrivedBy::Stored => ArrivalPath::Stored,
        }
    }
}

/// Until its QUIC connection is open, a peer sends shreds over UDP from its vote port, and only that address is recorded.
fn identify_senders(arrivals: &mut [ShredArrival], peers: &[Peer]) {
    for from in arrivals.iter_mut().filter_map(|arrival| arrival.from.as_mut()) {
        if let Ok(address) = from.parse()
            && let Some(peer) = peers.iter().find(|peer| peer.addresses.tpu_vote == Some(address))
        {
            *from = peer.identity.to_string();
        }
    }
}

/// Every arrival of the block with this number. `None` if the node has no record of it.
pub(crate) fn report(ledger: &Ledger, view: &View, number: RpcSlot) -> Result<Option<ShredsReport>, ShredsError> {
    let timeline = timeline(view);
    let Some(slot) = timeline.slot_of(number) else {
        return Ok(None);
    };
    let mut shreds = match SlotShreds::read(ledger, slot) {
        Err(ShredsError::Unknown { .. }) => return Ok(None),
        read => read?,
    };
    identify_senders(&mut shreds.arrivals, &view.peers);
    let padding = Padding::read(ledger, slot)?;

    let mut arrivals = Vec::new();
    let mut counts = BTreeMap::new();
    for arrival in shreds.arrivals {
        let how = padding.how(&arrival);
        let ShredArrival {
            at_ms,
            kind,
            index,
            layer,
            from,
            ..
        } = arrival;
        arrivals.push(Arrival {
            at_ms,
            kind,
            index,
            how,
            layer,
            from,
        });
        *counts.entry(how).or_default() += 1;
    }

    // An instant chain's leader may skip the tree, and send its shreds straight to every node.
    let is_relayed = arrivals.iter().any(|arrival| arrival.layer > Some(0));
    Ok(Some(ShredsReport {
        slot: number,
        ledger_slot: Some(slot),
        parent: shreds.parent.map(|parent| timeline.rpc_slot(Slot::new(parent))),
        leader: shreds.leader,
        first_unix_ms: shreds.first_unix_ms,
        complete_ms: shreds.complete_ms,
        two_versions: shreds.two_versions,
        arrivals,
        counts,
        left_out: shreds.left_out,
        padding_shreds: padding.0.len() as u64,
        direct: view.processed.is_instant() && !is_relayed,
    }))
}

/// A shred's FEC set, which is named after its first index.
pub(crate) const fn fec_set(index: u32) -> u32 {
    index - index % SHREDS_PER_KIND as u32
}

/// How a data shred and the rest of its FEC set reached this node.
pub(crate) fn of_shred(ledger: &Ledger, view: &View, slot: Slot, index: u32) -> Option<Delivery> {
    let mut shreds = SlotShreds::read(ledger, slot).ok()?;
    identify_senders(&mut shreds.arrivals, &view.peers);
    let padding = Padding::read(ledger, slot).ok()?;

    let mut found = None;
    let mut set = BTreeMap::<_, u32>::new();
    let mut senders = BTreeMap::new();
    for arrival in shreds
        .arrivals
        .iter()
        .filter(|arrival| fec_set(arrival.index) == fec_set(index))
    {
        if arrival.kind == ShredKind::Data {
            *set.entry(padding.how(arrival)).or_default() += 1;
            if found.is_none() && arrival.index == index {
                found = Some(arrival);
            }
        }

        // If the shred was recovered, then the peers that sent the earlier shreds of its set made that possible.
        if let (None, Some(sender)) = (found, &arrival.from) {
            *senders.entry(sender.clone()).or_default() += 1;
        }
    }

    let shred = found?;
    let at = shreds.first_unix_ms + u64::from(shred.at_ms);
    Some(Delivery {
        at,
        how: padding.how(shred),
        from: shred.from.clone(),
        layer: shred.layer,
        set,
        senders,
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::Duration;
    use sundog_sim::{World, WorldConfig};

    #[test]
    fn a_peer_that_sent_a_shred_over_udp_is_identified_and_a_stranger_is_not() {
        let mut world = World::new(WorldConfig::default());
        world.run_until(Duration::from_secs(20), |world| {
            world.hosts[0]
                .observed
                .view
                .as_ref()
                .is_some_and(|view| !view.peers.is_empty())
        });
        let peers = &world.hosts[0].observed.view.as_ref().unwrap().peers;
        let stranger = "192.0.2.1:9".to_owned();
        let mut arrivals = [peers[0].addresses.tpu_vote.unwrap().to_string(), stranger.clone()].map(|from| {
            let (kind, how) = (ShredKind::Data, ArrivedBy::Turbine);
            ShredArrival {
                at_ms: 0,
                kind,
                index: 0,
                how,
                layer: Some(0),
                from: Some(from),
                name: None,
            }
        });

        identify_senders(&mut arrivals, peers);
        assert_eq!(
            arrivals.map(|arrival| arrival.from.unwrap()),
            [peers[0].identity.to_string(), stranger]
        );
    }
}
