//! `sundog explain`: why a transaction failed, or where it went.

use crate::{Cluster, Layout, member::USUAL_DIR, workspace};
use anyhow::{Context as _, bail};
use clap::Args;
use serde::Deserialize as _;
use serde_json::{Value, json};
use std::path::PathBuf;
use sundog_net::page::Remote;
use sundog_terminal::{invocation::meant, say, say_json};
use sundog_types::Signature;
use sundog_watch::{
    Answer, Question,
    explanation::{Balance, Call, Explanation},
};

/// The most failures that are listed, the newest.
const LISTED_MAX: usize = 30;

/// Arguments of `sundog explain`.
#[derive(Args)]
#[command(after_help = "Examples:
  sundog explain
  sundog explain SIGNATURE --idl target/idl/vault.json")]
pub struct ExplainArgs {
    /// The transaction. Without one, list the recent failed, dropped and preflight-rejected transactions.
    #[arg(value_parser = signature)]
    signature: Option<Signature>,
    /// The localnet's directory. Default: localnet, or else the one that Anchor started.
    #[arg(long, value_name = "DIR")]
    dir: Option<PathBuf>,
    /// Ask the node with this metrics URL, or a dashboard, instead of a localnet.
    #[arg(long, value_name = "URL", conflicts_with = "dir")]
    url: Option<String>,
    /// An Anchor IDL that names instructions and errors, besides those in target/idl. Can be repeated.
    #[arg(long, value_name = "FILE")]
    idl: Vec<PathBuf>,
    /// Print JSON.
    #[arg(long)]
    json: bool,
}

/// The signature in what was pasted, which may be an explorer's link.
fn signature(text: &str) -> Result<Signature, &'static str> {
    let found = text.split(|c: char| !c.is_ascii_alphanumeric()).find_map(|word| word.parse().ok());
    found.ok_or("a signature has about 88 letters and digits; an address has about 44")
}

impl ExplainArgs {
    /// The servers to ask, each with its name.
    fn nodes(&self) -> anyhow::Result<Vec<(String, Remote)>> {
        if let Some(url) = &self.url {
            let mut remote = Remote::new(&if url.contains("://") { url.clone() } else { format!("http://{url}") });
            remote.notes()?;
            return Ok(vec![("the node".to_owned(), remote)]);
        }
        let runs = |dir: &PathBuf| Layout::new(dir).cluster().exists();
        let usual = meant(USUAL_DIR.as_ref());
        let found = [usual.clone(), workspace::localnet_dir(&workspace::root())].into_iter().find(runs);
        let cluster =
            Cluster::read(&Layout::new(&self.dir.as_deref().map(meant).or(found).unwrap_or(usual)).cluster())?;
        Ok(cluster.own_awake().map(|node| (node.name.clone(), Remote::new(&node.metrics))).collect())
    }
}

/// Runs `sundog explain`.
pub fn run(args: &ExplainArgs) -> anyhow::Result<()> {
    let mut idls = workspace::idls(&workspace::root());
    for file in &args.idl {
        let is_added = idls.add(workspace::read_json(&meant(file)).context("--idl")?);
        anyhow::ensure!(is_added, "{} has no `address`; pass an IDL from target/idl", file.display());
    }
    let question = args.signature.map_or(Question::Failures, Question::Transaction);
    let mut answers = Vec::new();
    for (name, remote) in args.nodes()? {
        for mut answer in remote.ask(question) {
            idls.annotate_answer(&mut answer);
            answers.push((name.clone(), answer));
        }
    }
    let (facts, lines) = if args.signature.is_some() { story(&answers)? } else { list(&answers) };
    if args.json {
        say_json(&facts);
    } else {
        // Logs and IDLs come from programs, and must not send commands to the terminal.
        lines.iter().for_each(|line| say(line.replace(char::is_control, "\u{fffd}")));
    }
    Ok(())
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

fn list(answers: &[(String, Answer)]) -> (Value, Vec<String>) {
    let mut failures: Vec<&Value> =
        answers.iter().filter_map(|(_, answer)| answer.facts.as_array()).flatten().collect();
    failures.sort_by_key(|failure| std::cmp::Reverse(failure["at"].as_u64()));
    let mut seen = std::collections::BTreeSet::new();
    failures.retain(|failure| seen.insert(text(&failure["signature"])));
    failures.truncate(LISTED_MAX);
    let line = |failure: &&Value| {
        format!("{:<8}  {}  {}", text(&failure["kind"]), text(&failure["signature"]), text(&failure["why"]))
    };
    let none =
        failures.is_empty().then(|| "no transaction has failed, been dropped or been rejected lately".to_owned());
    (json!(failures), failures.iter().map(line).chain(none).collect())
}

/// What became of a transaction, by the node that knows the most.
fn story(answers: &[(String, Answer)]) -> anyhow::Result<(Value, Vec<String>)> {
    let all = |key: &'static str| {
        answers.iter().flat_map(move |(name, answer)| {
            answer.facts[key].as_array().into_iter().flatten().map(move |each| (name, each))
        })
    };
    let rank = |block: &Value| ["open", "confirmed", "finalized"].iter().position(|fate| block["fate"] == *fate);
    let landed =
        all("blocks").map(|(_, block)| block).filter(|block| rank(block).is_some()).max_by_key(|block| rank(block));
    let rejected = answers.iter().find(|(_, answer)| answer.facts["rejection"].is_object());
    let last_step = all("steps").max_by_key(|(_, step)| (step["blame"].as_u64(), step["at"].as_u64()));
    let (status, headline, explanation) = match (landed, rejected, last_step) {
        (Some(block), ..) => {
            let status = if block["error"].is_null() { "succeeded" } else { "failed" };
            let fate = if block["fate"] == "open" { "not confirmed yet" } else { text(&block["fate"]) };
            (status, format!("{status} in slot {}, which is {fate}", block["slot"]), &block["explanation"])
        }
        (None, _, Some((name, step))) if step["blame"] != 0 => {
            ("dropped", format!("dropped: {name} {}", text(&step["words"])), &Value::Null)
        }
        (None, _, Some(_)) if all("blocks").next().is_some() => {
            ("pending", "not landed: its block was abandoned".to_owned(), &Value::Null)
        }
        (None, _, Some(_)) => ("pending", "not landed yet: it is on its way to a leader".to_owned(), &Value::Null),
        (None, Some((name, answer)), None) => (
            "rejected",
            format!("rejected by the preflight of {name}, so it was never sent"),
            &answer.facts["rejection"]["explanation"],
        ),
        (None, None, None) => bail!("no running node knows this transaction; it was not sent here, or has been purged"),
    };
    let details = Explanation::deserialize(explanation).map(|explanation| details(&explanation)).unwrap_or_default();
    let facts = json!({"status": status, "summary": headline, "slot": landed.map(|block| &block["slot"]), "explanation": explanation});
    Ok((facts, [headline].into_iter().chain(details).collect()))
}

fn details(Explanation { error, instructions, logs, compute_units, fee, balances }: &Explanation) -> Vec<String> {
    let mut lines = Vec::new();
    if let Some(error) = error {
        let code = error.code.map(|code| format!(" ({code})")).unwrap_or_default();
        let message = error.message.as_ref().map(|message| format!(": {message}")).unwrap_or_default();
        lines.push(format!(
            "error: {}",
            error.name.as_ref().map_or_else(|| error.text.clone(), |name| format!("{name}{code}{message}"))
        ));
    }
    lines.push(format!("fee: {fee} lamports; compute units: {}", compute_units.unwrap_or(0)));
    let culprit = instructions.iter().rposition(|call| call.failed);
    let call = |(index, Call { path, depth, program, program_name, name, .. }): (usize, &Call)| {
        let name = name.as_ref().map(|name| format!(": {name}")).unwrap_or_default();
        let mark = if Some(index) == culprit { "   <-- failed here" } else { "" };
        format!("  {}{path} {}{name}{mark}", "  ".repeat(*depth), program_name.as_ref().unwrap_or(program))
    };
    let balance = |Balance { address, before, after, token }: &Balance| {
        let token = token.as_ref().map(|token| format!("; {} -> {} of mint {}", token.before, token.after, token.mint));
        format!("  {address:<44}  {before} -> {after} lamports{}", token.unwrap_or_default())
    };
    let sections: [(&str, Vec<String>); 3] = [
        ("instructions", instructions.iter().enumerate().map(call).collect()),
        ("balances", balances.iter().map(balance).collect()),
        ("logs", logs.iter().map(|line| format!("  {line}")).collect()),
    ];
    for (title, rows) in sections.into_iter().filter(|(_, rows)| !rows.is_empty()) {
        lines.extend([String::new(), title.to_owned()].into_iter().chain(rows));
    }
    lines
}
