//! Asks a running node for its tower and its forks, with the slot numbers of RPC.

use serde_json::json;
use sundog_client::{Client, RequestError};
use sundog_types::consensus_report::{ForksFacts, TowerFacts};

pub(crate) fn tower(client: &Client) -> Result<TowerFacts, RequestError> {
    client.request("sundog_getTower", &json!([{"rpcSlots": true}]))
}

pub(crate) fn forks(client: &Client) -> Result<ForksFacts, RequestError> {
    let mut forks: ForksFacts = client.request("sundog_getForks", &json!([]))?;
    let mut slots = vec![
        &mut forks.root,
        &mut forks.confirmed,
        &mut forks.finalized,
        &mut forks.heaviest,
    ];
    slots.extend(&mut forks.own_vote);
    for block in &mut forks.blocks {
        slots.push(&mut block.slot);
        slots.extend(&mut block.parent);
    }

    let numbering = client.numbering()?;
    for slot in slots {
        *slot = numbering.number(*slot);
    }
    Ok(forks)
}
