//! A released node reports its tower only in ledger slots, also inside its sentences.

use serde_json::json;
use sundog_net::client::{Client, RequestError};
use sundog_rpc::votes::TowerFacts;

pub(super) fn tower(client: &Client) -> Result<TowerFacts, RequestError> {
    let mut tower: TowerFacts = client.request("sundog_getTower", &json!([]))?;
    let numbering = client.numbering()?;
    for slot in tower.slots_mut() {
        *slot = numbering.number(*slot);
    }

    let decision = tower.decision.as_mut().map(|decision| &mut decision.why);
    for why in decision.into_iter().chain(tower.abstained.as_mut().map(|abstained| &mut abstained.why)) {
        *why = numbering.message(why);
    }
    Ok(tower)
}
