//! `sundog sim --save-dashboard`: a simulated history as one file for the browser.

use solana_signer::Signer as _;
use std::{path::Path, sync::Arc};
use sundog_backend::explorer::{Records, mechanisms, numbers};
use sundog_console::recording::write_replay;
use sundog_ledger::{Ledger, MemoryStore};
use sundog_reports::{
    queries::{Answer, NodeId, Question},
    telemetry::Recording,
};
use sundog_server::dashboard::Lookup;
use sundog_sim::World;
use sundog_types::Signature;

/// Writes the notes of a world, with what its nodes know about shreds, and about the `named` transactions and others.
pub(crate) fn write(path: &Path, world: &mut World, broken: Option<String>, named: &[Signature]) -> anyhow::Result<()> {
    let marks = world.take_marks();
    let batch = world.end_journal(broken);
    let foremost = world
        .hosts
        .iter()
        .filter_map(|host| host.observed.view.as_ref())
        .max_by_key(|view| view.confirmed.slot());
    let numbering = foremost.map(|view| numbers::numbering(view)).unwrap_or_default();

    let ask = |question| {
        let answers = world.hosts.iter().enumerate().filter_map(|(number, host)| {
            let ledger = Ledger::new(Arc::<MemoryStore>::clone(&host.store));
            // Only a transaction's report depends on the node's own view. The others outlive a node that is down.
            let view = if matches!(question, Question::Transaction(_)) {
                host.observed.view.as_ref()?
            } else {
                foremost?
            };
            let records = Records {
                ledger: &ledger,
                view,
                failures: &marks.failures(number),
                marks: &|signature| marks.of(number, signature),
            };
            Some(Answer {
                node: NodeId::of(&host.identity.pubkey()),
                facts: records.answer(question).ok()??,
            })
        });
        answers.collect()
    };
    let mut recording = Recording::new(batch, numbering, named, ask);
    recording.add_mechanisms(|path| explore(world, path));
    write_replay(path, &recording)
}

fn explore(world: &World, path: &str) -> Vec<Answer> {
    let Ok(Lookup { subject, .. }) = path.parse() else {
        return Vec::new();
    };
    let answers = world.hosts.iter().filter_map(|host| {
        let ledger = Ledger::new(Arc::<MemoryStore>::clone(&host.store));
        let facts = mechanisms::describe(&subject, &ledger, host.observed.view.as_ref()?).ok()??;
        Some(Answer {
            node: NodeId::of(&host.identity.pubkey()),
            facts,
        })
    });
    answers.collect()
}

/// Plays a scenario of consensus alone, and writes its notes.
pub(crate) fn write_alone(path: &Path, scenario: &sundog_scenario::Scenario) -> anyhow::Result<()> {
    write_replay(
        path,
        &Recording::new(
            sundog_sim::votes::play_with_journal(scenario).1,
            Default::default(),
            &[],
            |_| Vec::new(),
        ),
    )
}
