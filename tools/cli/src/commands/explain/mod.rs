//! `sundog explain`: why a transaction failed, or where it went.

mod arguments;
mod bundle;
mod story;
mod trace;

use crate::{
    printer::Printer,
    query::{member, nodes::Nodes, servers},
};
use anyhow::Context as _;
use clap::Args;
use serde_json::{Value, json};
use std::{collections::BTreeMap, path::PathBuf};
use story::Story;
use sundog_debug::Report;
use sundog_localnet::{Cluster, Layout, debugging, genesis::workspace};
use sundog_net::page::{Remote, WorkspaceIdls};
use sundog_terminal::{invocation::meant, say, say_json, tell};
use sundog_types::Signature;
use sundog_watch::{Answer, Failure, Question, trace::Journey};

/// The most failures that are listed, the newest.
const LISTED_MAX: usize = 30;

/// Arguments of `sundog explain`.
#[derive(Args)]
#[command(after_help = "Examples:
  sundog explain
  sundog explain SIGNATURE --profile
  sundog explain SIGNATURE --idl target/idl/vault.json")]
pub struct ExplainArgs {
    /// The transaction, or a bundle id. Without one, list the recent failed, dropped and preflight-rejected transactions.
    #[arg(value_parser = subject)]
    signature: Option<Subject>,
    /// The localnet's directory. Default: the nearest localnet, here or above.
    #[arg(long, value_name = "DIR")]
    dir: Option<PathBuf>,
    /// Ask the node with this JSON-RPC or metrics URL, or a dashboard, instead of a localnet.
    #[arg(long, value_name = "URL", conflicts_with = "dir")]
    url: Option<String>,
    /// An Anchor IDL that decodes instructions and names errors, besides those in target/idl. Can be repeated.
    #[arg(long, value_name = "FILE")]
    idl: Vec<PathBuf>,
    /// Show the compute units of each function, syscall and program.
    #[arg(long, requires = "signature")]
    profile: bool,
    /// Print only the profile, as folded stacks for flame graph tools.
    #[arg(long, requires = "signature", conflicts_with_all = ["json", "idl"])]
    folded: bool,
    /// Print JSON.
    #[arg(long)]
    json: bool,
}

/// What is to be explained.
#[derive(Clone)]
enum Subject {
    Transaction(Signature),
    Bundle(String),
}

fn subject(text: &str) -> Result<Subject, &'static str> {
    signature(text).map(Subject::Transaction).or_else(|why| bundle::id_in(text).map(Subject::Bundle).ok_or(why))
}

/// The signature in what was pasted, which may be an explorer's link.
pub(super) fn signature(text: &str) -> Result<Signature, &'static str> {
    let found = text.split(|c: char| !c.is_ascii_alphanumeric()).find_map(|word| word.parse().ok());
    found.ok_or("a signature has about 88 letters and digits; an address has about 44")
}

impl ExplainArgs {
    const fn has_profile(&self) -> bool {
        self.profile || self.folded
    }

    /// The JSON-RPC URLs of the nodes to ask.
    fn rpc_urls(&self) -> anyhow::Result<Vec<String>> {
        if let Some(url) = &self.url {
            return Ok(servers::rpc_urls(url));
        }
        let cluster = Cluster::read(&Layout::new(&member::directory(self.dir.as_deref())).cluster())?;
        Ok(cluster.own_awake().map(|node| node.rpc.clone()).collect())
    }
}

/// Runs `sundog explain`.
pub fn run(args: &ExplainArgs) -> anyhow::Result<()> {
    let mut idls = workspace::idls(&workspace::root());
    let mut warnings = workspace::idl_warnings(&workspace::root());
    for file in &args.idl {
        let is_added = idls.add(workspace::read_json(&meant(file)).context("--idl")?);
        anyhow::ensure!(is_added, "{} has no `address`; pass an IDL from target/idl", file.display());
        warnings.extend(workspace::idl_warning(&meant(file)));
    }
    warnings.into_iter().for_each(tell);
    let mut idls = WorkspaceIdls::new(idls);
    let layout = Layout::new(&member::directory(args.dir.as_deref()));
    let Nodes { servers: nodes, members } = Nodes::find(&layout, args.url.as_deref())?;
    let mut path = Vec::new();
    let (facts, lines) = match &args.signature {
        Some(Subject::Transaction(signature)) => {
            let answers = ask(&nodes, Question::Transaction(*signature), &mut idls);
            let (story, traced) = story_with_trace(args, &nodes, signature, &answers)?;
            if args.folded {
                trace::warnings(&traced).into_iter().for_each(tell);
                print(&traced.profile.map(|profile| profile.folded()).unwrap_or_default());
                return Ok(());
            }
            path = Journey::new(&Vec::from_iter(answers.into_iter().map(|(_, answer)| answer)), &members).steps;

            let report = bundle::find(&args.rpc_urls()?, &signature.to_string());
            let (mut facts, lines) = bundle::beside(story.map(|story| (story.json(), story.lines())), report)?;
            facts["path"] = json!(path);
            if args.json {
                facts["trace"] = json!(traced);
            }
            (facts, lines)
        }
        Some(Subject::Bundle(id)) => {
            anyhow::ensure!(
                !args.has_profile(),
                "a bundle has no profile; pass the signature of one of its transactions"
            );
            let report = bundle::find(&args.rpc_urls()?, id).context(bundle::UNKNOWN)?;
            (json!({ "bundle": report }), bundle::lines(&report))
        }
        None => list(&nodes, &mut idls),
    };
    if args.json {
        say_json(&facts);
    } else {
        print(&lines);
        if !path.is_empty() {
            say(format_args!("\n{}", Printer::new().remaining(&path).join("\n")));
        }
    }
    Ok(())
}

/// Logs, IDLs and symbols come from programs, and must not send commands to the terminal.
fn print(lines: &[String]) {
    lines.iter().for_each(|line| say(line.replace(char::is_control, "\u{fffd}")));
}

/// Traces the execution that the story is about. The inner error is that no node knows the transaction.
fn story_with_trace(
    args: &ExplainArgs,
    nodes: &[(String, Remote)],
    signature: &Signature,
    answers: &[(String, Answer)],
) -> anyhow::Result<(anyhow::Result<Story>, Report)> {
    let story = Story::of(answers);
    let slot = story.as_ref().ok().and_then(Story::slot);
    let mut traced =
        debugging::report(&|lookup| nodes.iter().flat_map(|(_, node)| node.explore(lookup)).collect(), signature, slot);
    if !args.has_profile() {
        traced.profile = None;
    } else if let Some(why) = &traced.unavailable {
        story?;
        anyhow::bail!("cannot profile this transaction: {why}");
    }

    let story = story.or_else(|unknown| traced.execution.as_ref().map(Story::of_run).ok_or(unknown));
    Ok((story.map(|story| story.with_trace(&traced)), traced))
}

/// Every answer, with the name of the server that gave it.
fn ask(nodes: &[(String, Remote)], question: Question, idls: &mut WorkspaceIdls) -> Vec<(String, Answer)> {
    let mut answers = Vec::new();
    for (name, remote) in nodes {
        for mut answer in remote.ask(question) {
            idls.apply(&mut answer);
            answers.push((name.clone(), answer));
        }
    }
    answers
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

fn list(nodes: &[(String, Remote)], idls: &mut WorkspaceIdls) -> (Value, Vec<String>) {
    let mut failures = newest_failures(&ask(nodes, Question::Failures, idls));
    // Nodes have no IDLs, so a program's own error gets its name here.
    for failure in failures.iter_mut().filter(|failure| text(&failure["why"]).contains("custom program error")) {
        let Ok(signature) = text(&failure["signature"]).parse() else { continue };
        let story = Story::of(&ask(nodes, Question::Transaction(signature), idls));
        if let Some(line) = story.ok().and_then(|story| story.error_line()) {
            failure["why"] = line.into();
        }
    }
    let line = |failure: &Value| {
        format!("{:<8}  {}  {}", text(&failure["kind"]), text(&failure["signature"]), text(&failure["why"]))
    };
    let none =
        failures.is_empty().then(|| "no transaction has failed, been dropped or been rejected lately".to_owned());
    (json!(failures), failures.iter().map(line).chain(none).collect())
}

/// One report for each transaction, newest first. Failing in a block says the most, and an expiry the least.
fn newest_failures(answers: &[(String, Answer)]) -> Vec<Value> {
    let rank =
        |report: &Value| (report["kind"] == "failed", !Failure::is_expiry(text(&report["why"])), report["at"].as_u64());
    let mut best = BTreeMap::<&str, &Value>::new();
    for report in answers.iter().filter_map(|(_, answer)| answer.facts.as_array()).flatten() {
        let known = best.entry(text(&report["signature"])).or_insert(report);
        if rank(report) > rank(known) {
            *known = report;
        }
    }
    let mut failures: Vec<Value> = best.into_values().cloned().collect();
    failures.sort_by_key(|failure| std::cmp::Reverse(failure["at"].as_u64()));
    failures.truncate(LISTED_MAX);
    failures
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_nodes_expiry_does_not_hide_another_nodes_reason() {
        let answers = [(1, "no funds"), (2, "Blockhash not found")].map(|(at, why)| {
            let facts = json!([{"at": at, "signature": "s", "kind": "dropped", "why": why}]);
            (String::new(), Answer { node: sundog_watch::Who::ALL, facts })
        });
        assert!(matches!(&newest_failures(&answers)[..], [only] if only["why"] == "no funds"));
    }
}
