//! What a fault command changes in a cluster, what the user is told, and when the fault ends.

use crate::{
    cluster::Cluster,
    events::{Code, Problem},
    nodes,
};
use std::{fmt::Display, time::Duration};
use sundog_faults::{Act, Fault, FaultCommand, Network, NodeFault, Order, Span, Timers};
use sundog_os::clock::unix_ms;

/// Whether only the owner of a node's process or files can carry out a verb.
pub fn needs_processes(verb: &FaultCommand) -> bool {
    match verb {
        FaultCommand::Act(..) | FaultCommand::Add(_) | FaultCommand::HardFork(_) => true,
        FaultCommand::Fault(NodeFault { fault, .. }) => {
            matches!(fault, Fault::FullDisk | Fault::Corrupt | Fault::Foreign)
        }
        // Only a localnet's supervisor stands between clients and nodes.
        FaultCommand::OuterLink(order) => order.client().is_some(),
        FaultCommand::Partition(_) | FaultCommand::Link(_) | FaultCommand::Heal => false,
    }
}

/// The error of a command that a console cannot carry out.
pub fn engine_owns_processes(command: impl Display) -> Problem {
    Problem::new(Code::EngineOwnsProcesses).text(format!(
        "`{command}` needs the nodes' processes, which this cluster's engine owns; use the engine, as with `kubectl` or \
         `systemctl`"
    ))
}

/// Refuses a command that only the simulator supports.
pub fn check_is_real(verb: &FaultCommand) -> anyhow::Result<()> {
    anyhow::ensure!(
        !verb.is_simulated(),
        "only the simulator supports `{verb}`; put it in a file for `sundog scenario run`"
    );
    Ok(())
}

/// The cluster's faults after `heal` or a verb that it ends, and the text that reports them.
pub fn changed_network(cluster: &Cluster, verb: &FaultCommand) -> anyhow::Result<(Network, String)> {
    let (mut network, count) = (cluster.network.clone(), cluster.nodes.len());
    network.apply(verb, count)?;
    let message = match verb {
        FaultCommand::Partition(_) => format!("partitioned: {}", network.partitioned(count).unwrap_or_default()),
        FaultCommand::Link(_) | FaultCommand::OuterLink(_) => {
            let mut links: Vec<String> = network.links.iter().map(|link| format!("link {link}")).collect();
            links.extend(network.outer_links.iter().map(|link| format!("link {link}")));
            if links.is_empty() {
                "no link has faults".into()
            } else {
                links.join("\n")
            }
        }
        FaultCommand::Fault(fault) => fault.sentence(),
        _ if cluster.network.faults.is_empty() => "all nodes can reach each other again".into(),
        _ => "all nodes can reach each other again, and all faults are cleared".into(),
    };
    Ok((network, message))
}

/// Adds how an order ends to the text that reports it.
pub fn with_ending(done: String, Order { verb, span }: &Order) -> String {
    match (span, verb) {
        (Some(span), _) => format!("{done}; it will be undone in {span}"),
        (_, FaultCommand::Partition(_) | FaultCommand::Fault(_)) => format!("{done}; `sundog localnet heal` clears it"),
        (_, FaultCommand::Act(node, Act::Pause)) => format!("{done}; `sundog localnet resume {node}` resumes it"),
        (_, FaultCommand::Act(node, Act::Kill | Act::Stop)) => {
            format!("{done}; `sundog localnet restart {node}` brings it back")
        }
        _ => done,
    }
}

/// The orders that were given for a time. `cluster.json` lists them too.
pub struct OrderTimers {
    slot_time: Duration,
    /// In milliseconds since the Unix epoch.
    timers: Timers,
}

impl OrderTimers {
    /// No timers yet. `slot_ms` converts a span in slots to a time.
    pub fn new(slot_ms: u64) -> Self {
        Self {
            slot_time: Duration::from_millis(slot_ms),
            timers: Timers::default(),
        }
    }

    /// Fails if an order could not get its timer. Nothing must be done that could not be ended.
    pub fn check(&self, order: &Order) -> anyhow::Result<()> {
        Ok(self.timers.clone().set(&order.verb, self.end_of(order))?)
    }

    /// Records when an order that was just carried out is undone, if ever.
    pub fn set(&mut self, cluster: &mut Cluster, order: &Order) -> anyhow::Result<()> {
        // A feature gate may have shortened the slots since the start. If no node responds, the last known time applies.
        if let Some(Span::Slots(_)) = order.span
            && let Some(report) = nodes::features(cluster)
        {
            self.slot_time = Duration::from_millis(report.slot_ms);
        }
        self.timers.set(&order.verb, self.end_of(order))?;
        self.list(cluster);
        Ok(())
    }

    /// Removes and returns the verbs whose time is over.
    pub fn take_due(&mut self, cluster: &mut Cluster) -> Vec<FaultCommand> {
        let due = self.timers.due(unix_ms());
        self.list(cluster);
        due
    }

    fn end_of(&self, order: &Order) -> Option<u64> {
        order
            .span
            .map(|span| unix_ms() + span.time(self.slot_time).as_millis() as u64)
    }

    fn list(&self, cluster: &mut Cluster) {
        cluster.timers = self
            .timers
            .waiting()
            .iter()
            .map(|(end, verb)| (verb.to_string(), *end))
            .collect();
    }
}
