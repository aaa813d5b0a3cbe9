//! `sundog sim --page`: a simulated history as one file for the browser.

use crate::sim::World;
use solana_signer::Signer as _;
use std::{path::Path, sync::Arc};
use sundog_cluster::page::write_replay;
use sundog_ledger::{Ledger, MemoryStore};
use sundog_shell::run::shreds::SlotShreds;
use sundog_watch::{Answer, Question, Recording, Who};

/// Writes the notes of a world, with the shreds that its ledgers tell of.
pub fn write(path: &Path, world: &mut World, broken: Option<String>) -> anyhow::Result<()> {
    let batch = world.end_film(broken);
    let ask = |question| {
        let Question::Shreds(slot) = question else { return Vec::new() };
        let answers = world.hosts.iter().filter_map(|host| {
            let shreds = SlotShreds::read(&Ledger::new(Arc::<MemoryStore>::clone(&host.store)), slot).ok()?;
            Some(Answer { node: Who::of(&host.identity.pubkey()), facts: serde_json::to_value(shreds).ok()? })
        });
        answers.collect()
    };
    write_replay(path, &Recording::new(batch, ask))
}

/// Plays a scenario of consensus alone, and writes its notes.
pub fn write_alone(path: &Path, scenario: &sundog_scenario::Scenario) -> anyhow::Result<()> {
    write_replay(path, &Recording::new(crate::sim::votes::film(scenario).1, |_| Vec::new()))
}
