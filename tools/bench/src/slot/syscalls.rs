//! Counts a node's system calls with strace. That slows the node, so nothing else is measured meanwhile.

use super::counters::block_height;
use anyhow::{Context as _, bail, ensure};
use std::process::Command;
use sundog_console::cluster::ClusterNode;

const SECONDS: &str = "5";

pub(super) fn per_block(node: &ClusterNode) -> anyhow::Result<f64> {
    let pid = node.pid.context("the node is not running")?.to_string();
    let before = block_height(node)?;
    let strace = Command::new("timeout")
        .args(["-s", "INT", SECONDS, "strace", "-qfc", "-U", "calls", "-p", &pid])
        .output();
    let summary = strace
        .context("--syscalls needs Linux, with `timeout` and `strace` installed")?
        .stderr;
    let blocks = block_height(node)?.saturating_sub(before);

    let summary = String::from_utf8_lossy(&summary);
    let Some(calls) = summary
        .lines()
        .find_map(|line| line.strip_suffix("total")?.trim().parse::<f64>().ok())
    else {
        bail!(
            "strace counted nothing ({}); install it and run as root, or omit --syscalls",
            summary.trim()
        );
    };
    ensure!(blocks > 0, "the node completed no block under strace; use longer slots");
    Ok(calls / blocks as f64)
}
