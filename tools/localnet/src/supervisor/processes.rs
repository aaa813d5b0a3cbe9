//! The processes of a localnet's nodes: pausing and ending them, and noticing when one exits by itself.

use super::{
    launcher::WAS_PAUSED,
    node_process::{NodeProcess, signal},
    registry::Registry,
};
use anyhow::{Context as _, bail};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Instant,
};
use sundog_console::events::node_down;
use sundog_os::kernel::process::Signal;

/// Each change is also recorded in the [`Registry`]. Every collection has at most one entry for a node.
#[derive(Default)]
pub(crate) struct Processes {
    running: BTreeMap<usize, NodeProcess>,
    /// The failures that were not reported yet.
    news: BTreeMap<usize, String>,
    /// The nodes that a signal from outside has ended, and that were not started again.
    signaled: BTreeSet<usize>,
}

impl Processes {
    /// Takes over a process that was just started.
    pub(crate) fn insert(&mut self, registry: &mut Registry, node: usize, process: NodeProcess) {
        registry.cluster.nodes[node].pid = Some(process.pid());
        registry.cluster.nodes[node].ended = None;
        registry.cluster.failed.remove(&node);
        self.news.remove(&node);
        self.signaled.remove(&node);
        assert!(
            self.running.insert(node, process).is_none(),
            "node-{node} has two processes"
        );
    }

    /// The nodes that should respond: those that run and are neither paused nor kept behind, and those that failed.
    pub(crate) fn awaited(&self, registry: &Registry) -> Vec<usize> {
        let keeps_up = |node| registry.cluster.awake(node).is_some() && registry.profile_lag(node).is_none();
        registry
            .nodes()
            .filter(|node| registry.cluster.failed.contains(node) || keeps_up(*node))
            .collect()
    }

    /// Writes a line to a node's standard input, if it is running.
    pub(crate) fn tell(&mut self, node: usize, line: &str) {
        if let Some(process) = self.running.get_mut(&node) {
            process.tell(&format!("{line}\n"));
        }
    }

    /// Fails if a node has exited without being asked to.
    pub(crate) fn check(&mut self, registry: &mut Registry, node: usize) -> anyhow::Result<()> {
        let Some(why) = self
            .running
            .get_mut(&node)
            .map(NodeProcess::ended)
            .transpose()?
            .flatten()
        else {
            return Ok(());
        };
        if self
            .running
            .remove(&node)
            .is_some_and(|mut process| process.was_signaled())
        {
            self.signaled.insert(node);
        }
        registry.cluster.failed.insert(node);
        registry.mark_ended(node, &why);

        let log = registry.layout.of_node(node, "validator.log");
        let message = format!("node-{node} exited unexpectedly: {why}; its log is {}", log.display());
        self.news.insert(
            node,
            format!("{message}; `sundog localnet restart {node}` brings it back"),
        );
        bail!(message);
    }

    /// Whether the last check found that a signal from outside has ended this node.
    pub(crate) fn was_signaled(&self, node: usize) -> bool {
        self.signaled.contains(&node)
    }

    /// Checks all nodes, and returns the failures since the last call.
    pub(crate) fn take_news(&mut self, registry: &mut Registry) -> Vec<String> {
        for node in registry.nodes() {
            // The error is among the news.
            let _ = self.check(registry, node);
        }
        std::mem::take(&mut self.news).into_values().collect()
    }

    /// Suspends a running node, or lets it continue.
    pub(crate) fn set_paused(&self, registry: &mut Registry, node: usize, is_paused: bool) -> anyhow::Result<()> {
        let process = self.running.get(&node).with_context(|| node_down(node))?;
        if registry.is_paused(node) != is_paused {
            if !is_paused {
                // Without the file, the node takes its pause for a busy machine, which is no reason to keep it paused.
                let _ = std::fs::File::create(registry.layout.of_node(node, WAS_PAUSED));
            }
            signal(process.pid(), if is_paused { Signal::STOP } else { Signal::CONT })?;
            registry.cluster.network.paused.retain(|paused| *paused != node);
            registry.cluster.network.paused.extend(is_paused.then_some(node));
        }
        Ok(())
    }

    /// Ends a node at once.
    pub(crate) fn kill(&mut self, registry: &mut Registry, node: usize) -> anyhow::Result<()> {
        let mut process = self.take(registry, node, "killed on request")?;
        process.kill()?;
        Ok(process.wait(Instant::now())?)
    }

    /// Ends a node cleanly.
    pub(crate) fn stop(&mut self, registry: &mut Registry, node: usize) -> anyhow::Result<()> {
        let mut process = self.take(registry, node, "stopped on request")?;
        process.ask_to_end();
        Ok(process.wait(Instant::now())?)
    }

    /// Ends all nodes cleanly, at the same time.
    pub(crate) fn stop_all(&mut self, registry: &mut Registry) {
        let mut processes = Vec::from_iter(
            registry
                .nodes()
                .flat_map(|node| self.take(registry, node, "stopped on request")),
        );
        processes.iter_mut().for_each(NodeProcess::ask_to_end);

        let asked = Instant::now();
        for process in processes {
            let _ = process.wait(asked);
        }
    }

    fn take(&mut self, registry: &mut Registry, node: usize, why: &str) -> anyhow::Result<NodeProcess> {
        // A suspended process would not notice that it should end. If this fails, it is killed after a timeout.
        let _ = self.set_paused(registry, node, false);
        let process = self.running.remove(&node).with_context(|| node_down(node))?;
        registry.mark_ended(node, why);
        Ok(process)
    }
}
