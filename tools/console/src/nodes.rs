//! Sends a query to all nodes at once, and keeps track of those that do not respond.

use crate::{
    Layout, clock_shift,
    cluster::{Cluster, ClusterNode},
};
use anyhow::Context as _;
use serde_json::Value;
use std::{cell::RefCell, collections::BTreeMap, thread};
use sundog_client::{CallError, Client, RequestError, dashboard::Remote};
use sundog_reports::{
    queries::{Answer, Gathered, NodeId, Reply, Silence, Source, Unanswered, features::FeatureReport, query},
    telemetry::{Member, trace::Names},
};

/// The most silent nodes that are named: twice as many as a localnet has. Further ones are left out.
const SILENT_MAX: usize = 64;

/// A node, or a dashboard that answers for all of its nodes.
pub struct Server {
    pub name: String,
    /// `None` if only its URL is known.
    pub id: Option<NodeId>,
    pub dashboard: Remote,
    pub rpc: Option<Client>,
}

impl Server {
    /// The server that responds to queries about a node.
    pub fn of(node: &ClusterNode) -> Self {
        Self {
            name: node.name.clone(),
            id: node.identity.parse().ok().as_ref().map(NodeId::of),
            dashboard: Remote::new(&node.metrics),
            rpc: Some(Client::new(&node.rpc)),
        }
    }

    fn named(&self, answers: Vec<Answer>) -> Vec<Reply<Value>> {
        answers
            .into_iter()
            .map(|Answer { node, facts }| Reply {
                node,
                name: self.name.clone(),
                facts,
            })
            .collect()
    }

    fn silence(&self, why: String) -> Silence {
        Silence {
            name: self.name.clone(),
            why,
        }
    }
}

/// A single node has nothing to keep track of, because its silence fails the query.
impl Source for Server {
    fn get(&self, path: &str, _: Option<NodeId>) -> Result<Vec<Reply<Value>>, Unanswered> {
        let gathered = self
            .dashboard
            .gather(path)
            .map_err(|why| Unanswered(vec![self.silence(why)]))?;
        Ok(self.named(gathered.answers))
    }

    fn miss(&self, _: Silence) {}
}

/// The gates of a chain on which cheats can request them. `None` also if no node reports them.
#[must_use]
pub fn features(cluster: &Cluster) -> Option<FeatureReport> {
    if !cluster.chain.has("cheatcodes") {
        return None;
    }
    let replies = query::features().ask(&Nodes::of(cluster).ok()?).ok()?;
    replies
        .into_iter()
        .map(|reply| reply.facts)
        .max_by_key(|report| report.slot)
}

/// The nodes behind one view. A view takes many queries, so a server that has failed once is not waited for again.
#[derive(Default)]
pub struct Nodes {
    pub servers: Vec<Server>,
    pub members: Vec<Member>,
    silent: RefCell<Vec<Silence>>,
    /// How far the clock of each server is ahead, by its name.
    clock_offsets_ms: BTreeMap<String, i64>,
}

impl Nodes {
    /// The nodes of a localnet that run Sundog. Those that are down or paused are silent from the start.
    ///
    /// # Errors
    /// If an identity is malformed.
    pub fn of(cluster: &Cluster) -> anyhow::Result<Self> {
        let mut nodes = Self::default();
        for (number, node) in cluster.nodes.iter().enumerate() {
            let identity = node
                .identity
                .parse()
                .context("cluster.json is damaged; restart the localnet")?;
            nodes.members.push(Member::new(&identity, node.stake).numbered(number));
            if node.client.is_some() || cluster.has_left(number) {
                continue;
            }

            if cluster.awake(number).is_some() {
                nodes.servers.push(Server::of(node));
            } else {
                let why = if node.pid.is_some() {
                    "is paused"
                } else {
                    "is not running"
                };
                nodes.miss(Silence {
                    name: node.name.clone(),
                    why: why.to_owned(),
                });
            }
        }

        // The times in all replies are converted to the console's clock.
        for (number, host) in cluster.console.iter().flat_map(|console| &console.hosts).enumerate() {
            nodes
                .clock_offsets_ms
                .insert(Layout::node_name(number), host.clock_offset_ms);
        }
        Ok(nodes)
    }

    /// The nodes of the localnet or console in a directory.
    ///
    /// # Errors
    /// If none runs there.
    pub fn read(layout: &Layout) -> anyhow::Result<Self> {
        Self::of(&Cluster::read(&layout.cluster())?)
    }

    /// The members' names.
    pub fn names(&self) -> Names<'_> {
        Names::new(&self.members)
    }

    /// The nodes that are missing from any of the replies so far.
    pub fn silent(&self) -> Vec<Silence> {
        self.silent.borrow().clone()
    }

    /// Gives the servers that have failed another chance.
    pub fn retry(&self) {
        self.silent
            .borrow_mut()
            .retain(|silence| self.servers.iter().all(|server| server.name != silence.name));
    }

    /// Makes a JSON-RPC call to every server that takes them.
    ///
    /// # Errors
    /// If none responds.
    pub fn call<T: Send>(
        &self,
        call: impl Fn(&Client) -> Result<T, RequestError> + Sync,
    ) -> Result<Vec<T>, Unanswered> {
        let results = self.each(None, |server| {
            server.rpc.as_ref().map(&call).transpose().map_err(why_silent)
        })?;
        Ok(results.into_iter().filter_map(|(_, result)| result).collect())
    }

    /// Asks the servers at the same time, because their answers are compared and a slow one must not age the rest.
    fn each<T: Send>(
        &self,
        only: Option<NodeId>,
        ask: impl Fn(&Server) -> Result<T, String> + Sync,
    ) -> Result<Vec<(&Server, T)>, Unanswered> {
        let silent = self.silent();
        let is_asked = |server: &&Server| {
            only.zip(server.id).is_none_or(|(only, id)| only == id) && silent.iter().all(|one| one.name != server.name)
        };

        let mut heard = Vec::new();
        thread::scope(|scope| {
            let mut asking = Vec::new();
            for server in self.servers.iter().filter(is_asked) {
                asking.push((
                    server,
                    thread::Builder::new()
                        .name("ask".into())
                        .spawn_scoped(scope, || ask(server)),
                ));
            }
            for (server, thread) in asking {
                match thread.map(|thread| thread.join().expect("asking does not panic")) {
                    Ok(Ok(result)) => heard.push((server, result)),
                    Ok(Err(why)) => self.miss(server.silence(why)),
                    Err(error) => self.miss(server.silence(format!("could not be asked ({error})"))),
                }
            }
        });
        if heard.is_empty() {
            Err(Unanswered(self.silent()))
        } else {
            Ok(heard)
        }
    }
}

impl Source for Nodes {
    fn get(&self, path: &str, only: Option<NodeId>) -> Result<Vec<Reply<Value>>, Unanswered> {
        let mut replies = Vec::new();
        for (server, Gathered { mut answers, silent }) in self.each(only, |server| server.dashboard.gather(path))? {
            let offset_ms = self.clock_offsets_ms.get(&server.name).copied().unwrap_or_default();
            answers
                .iter_mut()
                .for_each(|answer| clock_shift::reply(&mut answer.facts, offset_ms));
            replies.extend(server.named(answers));
            silent.into_iter().for_each(|silence| self.miss(silence));
        }
        Ok(replies)
    }

    fn miss(&self, silence: Silence) {
        let mut silent = self.silent.borrow_mut();
        if silent.len() < SILENT_MAX && silent.iter().all(|known| known.name != silence.name) {
            silent.push(silence);
        }
    }
}

/// The error of a command that needs any one node.
pub fn none_awake(cluster: &Cluster) -> String {
    let silent = Unanswered(Nodes::of(cluster).unwrap_or_default().silent());
    let remedy = match cluster.network.paused.first() {
        Some(node) => format!("`sundog localnet resume {node}` resumes one"),
        None if cluster.nodes.iter().all(ClusterNode::is_remote) => "check the engine that runs them".to_owned(),
        None => "`sundog localnet restart 0` starts one".to_owned(),
    };
    format!("no node is running ({silent}); {remedy}")
}

/// A failed call, in words that follow the node's name.
pub fn why_silent(error: RequestError) -> String {
    match error {
        RequestError::Unreachable(CallError::Unreachable { message, .. }) => format!("is not responding ({message})"),
        error => format!("cannot answer ({error})"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_server_that_failed_is_named_once_and_not_asked_again_until_a_retry() {
        let server = |name: &str| {
            Server::of(&ClusterNode {
                name: name.to_owned(),
                ..ClusterNode::default()
            })
        };
        let nodes = Nodes {
            servers: vec![server("a"), server("b")],
            ..Nodes::default()
        };
        let heard = |failing: &str| {
            let heard = nodes.each(None, |server| {
                if server.name == failing {
                    Err("hung".to_owned())
                } else {
                    Ok(())
                }
            });
            heard.map(|heard| heard.len()).map_err(|error| error.to_string())
        };
        assert_eq!(
            [heard("a"), heard(""), heard("b")],
            [Ok(1), Ok(1), Err("a hung; b hung".to_owned())]
        );

        nodes.retry();
        assert_eq!((heard(""), nodes.silent()), (Ok(2), Vec::new()));
    }

    #[test]
    fn only_a_bounded_number_of_silent_nodes_are_named() {
        let nodes = Nodes::default();
        (0..=SILENT_MAX).for_each(|number| {
            nodes.miss(Silence {
                name: number.to_string(),
                why: String::new(),
            })
        });
        assert_eq!(nodes.silent().len(), SILENT_MAX);
    }
}
