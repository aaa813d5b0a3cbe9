//! `sundog sim turbine`.

use super::report::{Measurement, Output};
use clap::Args;
use sundog_sim::spread::{self, Plan, Row};

/// Up to how many nodes a run has how many blocks and FEC sets: more where a block is cheap.
const SIZES: [(usize, u64, usize); 3] = [(100, 20, 2), (1_000, 8, 2), (4_000, 2, 2)];
const LARGE: (u64, usize) = (1, 1);
/// Maximum number of parallel runs: the largest takes some 1.5 GB of memory.
const RUNS_MAX: usize = 4;

/// Arguments of `sundog sim turbine`.
#[derive(Args)]
#[command(after_help = "\
Examples:
  sundog sim turbine --nodes 20,200 --fanout 2 --loss 15
  sundog sim turbine --nodes 20,200 --loss 0,15 --write docs/protocol/measurements.md")]
pub(crate) struct TurbineArgs {
    /// Number of nodes; each value adds a row.
    #[arg(long, alias = "validators", value_delimiter = ',', default_values_t = [20, 200, 2_000, 10_000], value_parser = clap::value_parser!(u16).range(2..=50_000))]
    nodes: Vec<u16>,
    /// Turbine fanout; each value adds a row.
    #[arg(long, value_delimiter = ',', default_values_t = [200, 2], value_parser = clap::value_parser!(u16).range(1..=2_000))]
    fanout: Vec<u16>,
    /// Percentage of datagrams lost; each value adds a row.
    #[arg(long, value_delimiter = ',', default_values_t = [0, 5, 15], value_parser = clap::value_parser!(u32).range(0..=90))]
    loss: Vec<u32>,
    /// Percentage of nodes that are offline.
    #[arg(long, default_value_t = 5, value_parser = clap::value_parser!(u8).range(0..=90))]
    dead: u8,
    /// Blocks per run. Default: 20 for up to 100 nodes, 8 up to 1,000, 2 up to 4,000, else 1.
    #[arg(long, value_parser = clap::value_parser!(u64).range(1..=1_000))]
    slots: Option<u64>,
    /// FEC sets per block. Default: 2 for up to 4,000 nodes, else 1.
    #[arg(long, value_parser = clap::value_parser!(u16).range(1..=64))]
    sets: Option<u16>,
    #[command(flatten)]
    output: Output,
}

impl TurbineArgs {
    fn plans(&self) -> Vec<Plan> {
        let mut plans = Vec::new();
        for nodes in self.nodes.iter().copied().map(usize::from) {
            let size = SIZES.iter().find(|(most, ..)| nodes <= *most);
            let (slots, sets) = size.map_or(LARGE, |(_, slots, sets)| (*slots, *sets));
            for fanout in self.fanout.iter().copied().map(usize::from) {
                plans.extend(self.loss.iter().map(|loss| Plan {
                    seed: self.output.seed,
                    nodes,
                    fanout,
                    loss_percent: *loss,
                    dead_percent: self.dead.into(),
                    slots: self.slots.unwrap_or(slots),
                    sets: self.sets.map_or(sets, usize::from),
                }));
            }
        }
        plans
    }
}

fn run_one(plan: &Plan) -> Row {
    let row = spread::measure(plan);
    let Plan {
        nodes,
        fanout,
        loss_percent,
        ..
    } = plan;
    tracing::info!("{nodes} nodes, fanout {fanout}, {loss_percent} % loss: done");
    row
}

pub(crate) fn run(args: &TurbineArgs) -> anyhow::Result<()> {
    let measurement = Measurement {
        markers: spread::MARKERS,
        at_once: RUNS_MAX,
        run: run_one,
        columns: &spread::COLUMNS,
    };
    args.output.make(&measurement, &args.plans()).map(drop)
}
