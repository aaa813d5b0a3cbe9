//! `sundog localnet activate-feature`.

use super::cheats;
use anyhow::{Context as _, bail, ensure};
use serde_json::{Value, json};
use std::time::{Duration, Instant};
use sundog_client::Client;
use sundog_console::{Layout, cluster::Cluster, nodes::Nodes};
use sundog_reports::queries::{
    Query,
    features::{FeatureReport, Gate, GateState},
    query,
};
use sundog_rpc::error::METHOD_NOT_FOUND;
use sundog_runtime::rules::{gate_address, slot_time_gates};
use sundog_scenario::Activation;
use sundog_terminal::{invocation::Invocation, progress, say, tell};

const METHOD: &str = "sundog_activateFeature";
const ASK_EVERY: Duration = Duration::from_millis(200);
/// A wait ends with an error once nothing has been finalized for this long.
const HALT_TIME: Duration = Duration::from_secs(120);

/// Requests a gate, and says when it takes effect.
pub(super) fn run(layout: &Layout, called: &Invocation, request: &Activation) -> anyhow::Result<()> {
    check_builds(&Cluster::read(&layout.cluster())?)?;
    let report = newest(layout, &query::features())?;
    let address = gate_address(&request.gate, report.rules.parse()?).map_err(anyhow::Error::msg)?;
    let text = address.to_string();

    let before = report.gate(&text);
    if let Some(gate) = before.filter(|gate| gate.is_in_effect()) {
        say(gate.sentence());
        return Ok(());
    }
    if request.travel && before.is_some_and(|gate| gate.state == GateState::Active && !gate.follows_travel) {
        bail!("the genesis activated this gate, so time travel does not bring its effect closer; use --wait instead");
    }

    let params = json!([text, {"travel": request.travel}]);
    progress::during("waiting for finality", || {
        cheats::request::<Value>(layout, METHOD, &params)
    })?;
    let gate = if request.waits() {
        await_effect(layout, &text)?
    } else {
        gate_in(&newest(layout, &query::features())?, &text)?
    };
    say(gate.sentence());

    if gate.slot_time.is_none() && slot_time_gates().any(|(id, _)| id == address) {
        tell(format_args!(
            "warning: this gate never lengthens slots, so they stay at {} ms",
            report.slot_ms
        ));
    }
    if !gate.is_in_effect() {
        let travel = if gate.follows_travel {
            ", and --travel moves the clock there"
        } else {
            ""
        };
        tell(called.reworded(&format!(
            "`sundog localnet activate-feature {} --wait` waits for that{travel}",
            gate.name
        )));
    }
    Ok(())
}

/// A build that does not know this cheat would reject its block, and leave the chain.
fn check_builds(cluster: &Cluster) -> anyhow::Result<()> {
    for node in cluster.own_awake() {
        // A node that knows the method complains about the missing parameter instead. So does one that has cheatcodes off.
        let is_unknown = |method| {
            Client::new(&node.rpc)
                .request::<Value>(method, &json!([0]))
                .is_err_and(|error| error.code() == Some(METHOD_NOT_FOUND))
        };
        if is_unknown(METHOD) && !is_unknown("surfnet_resetAccount") {
            bail!(
                "{} runs a build that cannot activate feature gates; upgrade it first, as with `sundog localnet restart \
                 --rolling --defaults`",
                node.name
            );
        }
    }
    Ok(())
}

/// The report of the node that is furthest.
fn newest(layout: &Layout, query: &Query<FeatureReport>) -> anyhow::Result<FeatureReport> {
    let replies = query.ask(&Nodes::read(layout)?)?;
    let newest = replies
        .into_iter()
        .map(|reply| reply.facts)
        .max_by_key(|report| report.slot);
    newest.context("no node has reported its feature gates")
}

fn gate_in(report: &FeatureReport, address: &str) -> anyhow::Result<Gate> {
    report
        .gate(address)
        .cloned()
        .context("the chain's rules have no such feature gate")
}

/// Waits until a finalized block has the gate's whole effect.
fn await_effect(layout: &Layout, address: &str) -> anyhow::Result<Gate> {
    let spinner = progress::Spinner::start("waiting for the gate");
    let mut progress = (Default::default(), Instant::now());
    loop {
        let report = newest(layout, &query::finalized_features())?;
        let gate = gate_in(&report, address)?;
        if gate.is_in_effect() {
            return Ok(gate);
        }
        ensure!(
            gate.state != GateState::Inactive,
            "the request was rolled back, as by a restore; make it again"
        );

        if report.slot != progress.0 {
            progress = (report.slot, Instant::now());
            spinner.step(gate.sentence());
        }
        ensure!(
            progress.1.elapsed() < HALT_TIME,
            "{}, but the cluster has finalized nothing for {} s; see `sundog localnet status`",
            gate.sentence(),
            HALT_TIME.as_secs()
        );
        std::thread::sleep(ASK_EVERY);
    }
}
