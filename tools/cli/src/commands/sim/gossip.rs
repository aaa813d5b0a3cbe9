//! `sundog sim gossip`.

use super::report::{Measurement, Output};
use clap::Args;
use sundog_sim::gossip::{self, Plan, Row};

/// Maximum number of parallel runs: the largest takes some 4 GB of memory.
const RUNS_MAX: usize = 2;

/// Percentage of nodes that leave and come back, unless another is given.
const CHURN: u8 = 20;
/// Up to this many nodes, runs without churn are measured too.
const CALM_MAX: usize = 1_000;

/// Arguments of `sundog sim gossip`.
#[derive(Args)]
#[command(after_help = "\
Examples:
  sundog sim gossip --nodes 100 --loss 0,30 --churn 20
  sundog sim gossip --nodes 20,100 --loss 0,30 --write docs/protocol/measurements.md
  sundog sim gossip  (100 to 10,000 nodes: over an hour and 10 GB)")]
pub(crate) struct GossipArgs {
    /// Number of nodes; each value adds a row. Up to 1,000 nodes store every node's values; larger clusters store the
    /// values of 50 nodes.
    #[arg(long, alias = "validators", value_delimiter = ',', default_values_t = [100, 1_000, 5_000, 10_000], value_parser = clap::value_parser!(u16).range(10..=50_000))]
    nodes: Vec<u16>,
    /// Percentage of datagrams lost; each value adds a row.
    #[arg(long, value_delimiter = ',', default_values_t = [0, 10, 30], value_parser = clap::value_parser!(u32).range(0..=90))]
    loss: Vec<u32>,
    /// Percentage of nodes that leave and rejoin from scratch during the measurement; each value adds a row. Default: 0
    /// and 20 for up to 1,000 nodes, else 20.
    #[arg(long, value_delimiter = ',', value_parser = clap::value_parser!(u8).range(0..=90))]
    churn: Vec<u8>,
    /// Warm-up with votes before the measurement, in seconds of virtual time. Default: 26 for up to 200 nodes, 10 up to
    /// 1,000, else 14.
    #[arg(long, value_parser = clap::value_parser!(u64).range(1..=3_600))]
    warm: Option<u64>,
    /// Duration of the measurement, in seconds of virtual time. Default: 14 for up to 200 nodes, 8 up to 1,000, else 9.
    #[arg(long, value_parser = clap::value_parser!(u64).range(8..=3_600))]
    window: Option<u64>,
    #[command(flatten)]
    output: Output,
}

impl GossipArgs {
    fn plans(&self) -> Vec<Plan> {
        let mut plans = Vec::new();
        for nodes in self.nodes.iter().copied().map(usize::from) {
            for churn in self.churns(nodes) {
                plans.extend(self.loss.iter().map(|loss| {
                    let usual = Plan::usual(self.output.seed, nodes, *loss, usize::from(*churn));
                    let warm_s = self.warm.unwrap_or(usual.warm_s);
                    Plan {
                        warm_s,
                        window_s: self.window.unwrap_or(usual.window_s),
                        ..usual
                    }
                }));
            }
        }
        plans
    }

    fn churns(&self, nodes: usize) -> &[u8] {
        match &self.churn[..] {
            [] if nodes <= CALM_MAX => &[0, CHURN],
            [] => &[CHURN],
            given => given,
        }
    }
}

fn run_one(plan: &Plan) -> Row {
    let row = gossip::measure(plan);
    let Plan {
        nodes,
        loss_percent,
        churn_percent,
        ..
    } = plan;
    tracing::info!("{nodes} nodes, {loss_percent} % loss, {churn_percent} % churn: done");
    row
}

pub(crate) fn run(args: &GossipArgs) -> anyhow::Result<()> {
    let measurement = Measurement {
        markers: gossip::MARKERS,
        at_once: RUNS_MAX,
        run: run_one,
        columns: &gossip::COLUMNS,
    };
    let rows = args.output.make(&measurement, &args.plans())?;
    if let Some(path) = &args.output.write {
        let is_own = |head: &str| head.contains("<title>Share of nodes");
        let picture = sundog_storage::files::ChosenFile::new(path.with_extension("svg"), is_own);
        picture.write(gossip::plot(&rows).as_bytes())?;
    }
    Ok(())
}
