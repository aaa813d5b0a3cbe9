//! Asks the nodes for a transaction's executions, and chooses those to trace and to compare.

use crate::{
    divergence, failure,
    fields::Idls,
    profile,
    report::{Divergence, Report, Run, Writer},
    traced::Traced,
    workspace::Workspace,
};
use base64::{Engine as _, prelude::BASE64_STANDARD};
use sundog_reports::queries::{
    NodeId, Source,
    executions::{Execution, ExecutionKind},
    query,
};
use sundog_runtime::bank::retained::{Kind, Recording};
use sundog_types::{RpcSlot, Signature};

/// The most accounts whose writers are looked up, since each lookup reads blocks.
const WRITERS_MAX: usize = 8;

const GONE: &str = "no node has the state that it ran on; nodes keep that in memory, for recent transactions that called \
                    a deployed program";
pub(crate) const UNSUPPORTED: &str =
    "a chain with the 3.1 rules cannot be traced; start a new one with the default rules";

/// Traces a transaction's execution in the block of `slot`. Without a slot, it takes the newest block, or else the newest
/// simulation, preferably a failed one.
#[must_use]
pub fn trace(nodes: &dyn Source, workspace: &Workspace, signature: &Signature, slot: Option<RpcSlot>) -> Report {
    let report = runs(nodes, signature).and_then(|runs| report(nodes, workspace, &runs, slot));
    report.unwrap_or_else(|why| Report {
        unavailable: Some(why),
        ..Report::default()
    })
}

/// Fetches the state that one of a node's executions saw.
pub(crate) fn recording(nodes: &dyn Source, node: u64, id: u64) -> Result<Recording, String> {
    let replies = query::recording(NodeId(node), id)
        .ask(nodes)
        .map_err(|error| error.to_string())?;
    let text = replies.iter().find_map(|reply| reply.recording.as_ref()).ok_or(GONE)?;
    let recording = BASE64_STANDARD
        .decode(text)
        .ok()
        .and_then(|bytes| Recording::decode(&bytes));
    recording.ok_or_else(|| {
        "the node sent its state in an unknown format; use the same version of Sundog as the node".to_owned()
    })
}

fn runs(nodes: &dyn Source, signature: &Signature) -> Result<Vec<Run>, String> {
    let mut runs = Vec::new();
    for reply in query::executions(signature)
        .ask(nodes)
        .map_err(|error| error.to_string())?
    {
        if reply.is_supported == Some(false) {
            return Err(UNSUPPORTED.to_owned());
        }
        runs.extend(
            reply
                .facts
                .executions
                .into_iter()
                .map(|execution| run_of(reply.node, execution)),
        );
    }
    Ok(runs)
}

pub(crate) fn run_of(node: NodeId, execution: Execution) -> Run {
    let Execution {
        id,
        message_hash,
        kind,
        slot,
        parent_hash,
        error,
        units,
        ..
    } = execution;
    let kind = if kind == ExecutionKind::Block {
        Kind::Block
    } else {
        Kind::Simulation
    };
    Run {
        kind,
        slot: slot.get(),
        error,
        units,
        node: node.0,
        id,
        message_hash,
        parent_hash,
    }
}

fn report(nodes: &dyn Source, workspace: &Workspace, runs: &[Run], slot: Option<RpcSlot>) -> Result<Report, String> {
    // A preflight never stands in for a block whose state is gone.
    let wanted = runs
        .iter()
        .filter(|run| slot.is_none_or(|slot| run.kind == Kind::Block && run.slot == slot.get()));
    let rank = |run: &&Run| {
        (
            run.kind == Kind::Block,
            run.kind != Kind::Block && run.error.is_some(),
            run.slot,
        )
    };
    let run = wanted.max_by_key(rank).ok_or(GONE)?;
    let traced = Traced::new(recording(nodes, run.node, run.id)?, workspace)?;

    let mut mismatches = traced.recording.verdict.differences(&traced.trace.verdict);
    let divergence = counterpart(runs, run).and_then(|other| {
        let compared = compare(nodes, workspace, &traced, run, other);
        compared
            .map_err(|why| mismatches.push(format!("{}, but they cannot be compared: {why}", summary(run, other))))
            .ok()
    });
    Ok(Report {
        unavailable: None,
        execution: Some(run.clone()),
        mismatches,
        programs: traced.programs(),
        failure: failure::find(&traced, workspace),
        gates: crate::recent_gates::behind_failure(&traced.recording),
        profile: Some(profile::of(&traced)),
        divergence,
    })
}

/// The execution that is most worth comparing: one on another fork that ran differently, or a preflight that passed.
fn counterpart<'a>(runs: &'a [Run], run: &Run) -> Option<&'a Run> {
    let differs = |other: &&Run| match other.kind {
        Kind::Block => (&other.error, other.units) != (&run.error, run.units),
        _ => run.kind == Kind::Block && run.error.is_some() && other.error.is_none(),
    };
    // A simulation does not verify signatures, so it can carry this one with any message.
    let others = runs
        .iter()
        .filter(|other| other.message_hash == run.message_hash)
        .filter(differs);
    others.max_by_key(|other| (other.error != run.error, other.kind == Kind::Block, other.slot))
}

fn compare(
    nodes: &dyn Source,
    workspace: &Workspace,
    traced: &Traced,
    run: &Run,
    other: &Run,
) -> Result<Divergence, String> {
    let recording = recording(nodes, other.node, other.id)?;
    let trace = recording.trace(|_, _, _| {}).map_err(|error| error.to_string())?;
    if let Some(difference) = recording.verdict.differences(&trace.verdict).into_iter().next() {
        return Err(difference);
    }

    let (place, mut accounts) = divergence::compare(traced, &recording, &trace.invocations, &mut Idls::new(workspace));
    for account in accounts
        .iter_mut()
        .filter(|account| !account.address.starts_with("Sysvar"))
        .take(WRITERS_MAX)
    {
        account.writer = writer(nodes, run, &account.address)?;
        account.other_writer = writer(nodes, other, &account.address)?;
    }
    Ok(Divergence {
        summary: summary(run, other),
        other: other.clone(),
        place,
        accounts,
    })
}

fn writer(nodes: &dyn Source, run: &Run, account: &str) -> Result<Option<Writer>, String> {
    let replies = query::writer(NodeId(run.node), run.id, account)
        .ask(nodes)
        .map_err(|error| error.to_string())?;
    let write = replies.into_iter().find_map(|reply| reply.facts.writer);
    Ok(write.map(|write| Writer {
        slot: write.slot.get(),
        signature: write.signature,
    }))
}

fn summary(run: &Run, other: &Run) -> String {
    let (here, there) = (run.label(), other.label());
    match (&run.error, &other.error) {
        _ if other.kind != Kind::Block => format!("it passed {there}, and then failed in {here}"),
        (Some(_), None) => format!("it succeeded in {there} on another fork, but failed in {here}"),
        (None, Some(_)) => format!("it failed in {there} on another fork, but succeeded in {here}"),
        (own, others) if own != others => {
            format!("it failed in {there} on another fork, and with another error in {here}")
        }
        _ => format!(
            "it used {} compute units in {there} on another fork, but {} in {here}",
            other.units, run.units
        ),
    }
}
