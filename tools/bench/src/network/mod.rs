//! What delay, loss and bandwidth do to a cluster: real nodes over QUIC and over UDP, beside the simulator's prediction.
//!
//! All three run the same [`Scenario`] under the same client, so a difference between them is the transport's.

mod client;
mod report;

use anyhow::Context as _;
use clap::{Args, ValueEnum, value_parser};
use client::{Load, Measurement};
use report::Row;
use serde::Serialize;
use std::time::Duration;
use sundog_console::Interrupt;
use sundog_faults::{End, FaultCommand, Flow, LinkFaults, LinkOrder};
use sundog_localnet::{LocalStage, OwnLocalnet};
use sundog_scenario::{Protocol, Scenario, Stage};
use sundog_sim::SimStage;
use sundog_terminal::{say, say_json};

const SLOT_MS: u64 = 400;
const STAKE_SOL: u64 = 500;

/// Arguments of `sundog bench network`.
#[derive(Args)]
#[command(after_help = "Each combination of the lists takes about a minute.")]
pub(crate) struct NetworkArgs {
    /// One-way delay of every link, in milliseconds.
    #[arg(long, value_name = "MS", value_delimiter = ',', default_values_t = [40, 150])]
    #[arg(value_parser = value_parser!(u32).range(..=500))]
    delay: Vec<u32>,
    /// Percentage of packets that every link loses.
    #[arg(long, value_name = "PERCENT", value_delimiter = ',', default_values_t = [0, 15])]
    #[arg(value_parser = value_parser!(u8).range(..=50))]
    loss: Vec<u8>,
    /// What each link carries of each protocol, in megabits per second. 0 is unlimited.
    #[arg(long, value_name = "MBIT", value_delimiter = ',', default_values_t = [0])]
    #[arg(value_parser = value_parser!(u32).range(..=100_000))]
    bandwidth: Vec<u32>,
    /// Affect only these protocols. Default: all.
    #[arg(long, value_enum, value_delimiter = ',')]
    protocol: Vec<Flow>,
    /// What to run.
    #[arg(long, value_enum, value_delimiter = ',', default_values_t = [On::Quic, On::Udp, On::Sim])]
    on: Vec<On>,
    /// Number of validators, all with the same stake.
    #[arg(long, value_name = "N", default_value_t = 4, value_parser = value_parser!(u8).range(2..=32))]
    validators: u8,
    /// Run Alpenglow instead of Tower BFT.
    #[arg(long)]
    alpenglow: bool,
    /// Transfers to send per second, to each node's JSON-RPC in turn.
    #[arg(long, default_value_t = 300, value_parser = value_parser!(u32).range(1..=2_000))]
    rate: u32,
    /// How long to measure each run, in seconds.
    #[arg(long, default_value_t = 20, value_parser = value_parser!(u64).range(1..=600))]
    seconds: u64,
}

/// What carries the shreds of a run.
#[derive(Clone, Copy, PartialEq, Eq, ValueEnum, Serialize)]
#[serde(rename_all = "lowercase")]
enum On {
    /// Real nodes, with shreds as QUIC datagrams.
    Quic,
    /// Real nodes, with shreds over plain UDP.
    Udp,
    /// The simulator.
    Sim,
}

/// One combination of the lists.
#[derive(Clone, Copy, Serialize)]
struct Cell {
    delay_ms: u32,
    loss_percent: u8,
    bandwidth_mbit: Option<u32>,
}

pub(crate) fn run(args: &NetworkArgs, json: bool) -> anyhow::Result<()> {
    let interrupt = Interrupt::listen(|| ())?;
    if !json {
        say(report::HEADER);
    }

    let mut rows = Vec::new();
    for cell in args.cells() {
        let first = rows.len();
        for &on in &args.on {
            let measurement = args.measure(cell, on, &interrupt)?;
            rows.push(Row {
                cell,
                on,
                measurement,
                percent_off_quic: None,
            });
        }

        report::compare(&mut rows[first..]);
        if !json {
            rows[first..].iter().for_each(say);
        }
    }
    if json {
        say_json(&rows);
    }
    Ok(())
}

impl NetworkArgs {
    fn cells(&self) -> Vec<Cell> {
        let mut cells = Vec::new();
        for &mbit in &self.bandwidth {
            for &delay_ms in &self.delay {
                for &loss_percent in &self.loss {
                    cells.push(Cell {
                        delay_ms,
                        loss_percent,
                        bandwidth_mbit: (mbit > 0).then_some(mbit),
                    });
                }
            }
        }
        cells
    }

    /// Each run gets a new cluster, so that none inherits another's backlog.
    fn measure(&self, cell: Cell, on: On, interrupt: &Interrupt) -> anyhow::Result<Measurement> {
        let scenario = self.scenario(on);
        let mut stage: Box<dyn Stage> = match on {
            On::Quic | On::Udp => Box::new(LocalStage::start(OwnLocalnet::new(None)?, &scenario, false, interrupt)?),
            On::Sim => Box::new(SimStage::new(&scenario)),
        };
        stage.act(&self.link(cell)).context("cannot set the links")?;

        let load = Load {
            nodes: self.validators.into(),
            rate: self.rate,
            time: Duration::from_secs(self.seconds),
        };
        client::measure(&mut *stage, load, interrupt)
    }

    fn scenario(&self, on: On) -> Scenario {
        let nodes = usize::from(self.validators);
        let mut scenario = Scenario::default();
        scenario.cluster.stakes = vec![STAKE_SOL; nodes];
        scenario.cluster.slot_ms = SLOT_MS;
        scenario.rules.protocol = self.alpenglow.then_some(Protocol::Alpenglow);
        // A localnet's links add next to nothing.
        scenario.sim.delay_ms = [0, 1];

        if on == On::Udp {
            for node in 0..nodes {
                scenario
                    .cluster
                    .settings
                    .entry(node)
                    .or_default()
                    .insert("shreds-over-udp".into(), "true".into());
            }
        }
        scenario
    }

    fn link(&self, cell: Cell) -> FaultCommand {
        let treatment = LinkFaults {
            delay_ms: cell.delay_ms,
            loss_percent: cell.loss_percent.into(),
            rate_kbit: cell.bandwidth_mbit.map(|mbit| mbit * 1_000),
            ..LinkFaults::default()
        };
        let protocols = self.protocol.clone();
        FaultCommand::Link(LinkOrder {
            ends: (End(None), End(None)),
            one_way: false,
            protocols,
            treatment,
        })
    }
}
