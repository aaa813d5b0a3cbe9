//! `sundog explain`: why a transaction failed, or where it went.

mod arguments;
mod blame;
mod bundle;
mod failures;
mod output;
mod story;
mod trace;

use crate::query::nodes::Target;
use anyhow::{Context as _, bail, ensure};
use clap::Args;
use output::Output;
use serde_json::json;
use std::path::PathBuf;
use story::Story;
use sundog_console::{debugging, nodes::Nodes, workspace};
use sundog_reports::telemetry::trace::Journey;
use sundog_server::dashboard::WorkspaceIdls;
use sundog_terminal::{invocation::meant, tell};
use sundog_types::Signature;

pub(super) const UNKNOWN: &str =
    "no running node knows this transaction; it has not arrived, or was forgotten in a restart or a purge";

/// Arguments of `sundog explain`.
#[derive(Args)]
#[command(after_help = "Examples:
  sundog explain
  sundog explain SIGNATURE --profile
  sundog explain SIGNATURE --idl target/idl/vault.json")]
pub(crate) struct ExplainArgs {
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
    signature(text)
        .map(Subject::Transaction)
        .or_else(|why| bundle::id_in(text).map(Subject::Bundle).ok_or(why))
}

/// The signature in what was pasted, which may be an explorer's link.
pub(super) fn signature(text: &str) -> Result<Signature, &'static str> {
    let found = text
        .split(|c: char| !c.is_ascii_alphanumeric())
        .find_map(|word| word.parse().ok());
    found.ok_or("a signature has about 88 letters and digits; an address has about 44")
}

impl ExplainArgs {
    const fn has_profile(&self) -> bool {
        self.profile || self.folded
    }
}

/// Runs `sundog explain`.
pub(crate) fn run(args: &ExplainArgs) -> anyhow::Result<()> {
    let mut idls = read_idls(&args.idl)?;
    let target = Target {
        dir: args.dir.clone(),
        url: args.url.clone(),
        json: args.json,
    };

    target.show(|nodes| {
        let output = match &args.signature {
            Some(Subject::Transaction(signature)) => explain_transaction(args, &target, nodes, *signature, &mut idls)?,
            Some(Subject::Bundle(id)) => explain_bundle(args, nodes, id)?,
            None => failures::list(nodes, &mut idls)?,
        };
        output.print(args.json);
        Ok(())
    })
}

/// The workspace's IDLs, and those of `--idl`.
fn read_idls(files: &[PathBuf]) -> anyhow::Result<WorkspaceIdls> {
    let mut idls = workspace::idls(&workspace::root());
    let mut warnings = workspace::idl_warnings(&workspace::root());
    for file in files {
        let is_added = idls.add(workspace::read_json(&meant(file)).context("--idl")?);
        ensure!(
            is_added,
            "{} has no `address`; pass an IDL from target/idl",
            file.display()
        );
        warnings.extend(workspace::idl_warning(&meant(file)));
    }
    warnings.into_iter().for_each(tell);
    Ok(WorkspaceIdls::new(idls))
}

fn explain_transaction(
    args: &ExplainArgs,
    target: &Target,
    nodes: &Nodes,
    signature: Signature,
    idls: &mut WorkspaceIdls,
) -> anyhow::Result<Output> {
    let reports = story::ask(nodes, signature, idls)?;
    let story = Story::of(&reports);
    let bundle = match bundle::find(nodes, &signature.to_string()) {
        // The story is worth showing without its bundle. A warning names the nodes that failed.
        Err(_) if story.is_some() => None,
        found => found?,
    };

    let localnet = target.url.is_none().then(|| target.layout());
    let slot = story.as_ref().and_then(|story| story.slot);
    let mut traced = debugging::trace(localnet.as_ref(), nodes, &signature, slot);
    if !args.has_profile() {
        traced.profile = None;
    } else if let Some(why) = &traced.unavailable {
        ensure!(story.is_some(), UNKNOWN);
        bail!("cannot profile this transaction: {why}");
    }
    if args.folded {
        trace::warnings(&traced).into_iter().for_each(tell);
        let lines = traced.profile.map(|profile| profile.folded()).unwrap_or_default();
        return Ok(Output {
            lines,
            ..Output::default()
        });
    }

    // A node may retain an execution or a bundle for longer than the rest.
    let story = story.or_else(|| traced.execution.as_ref().map(Story::of_run));
    let own = story.map(|story| story.with_trace(&traced).output());
    let mut output = bundle::beside(own, bundle).context(UNKNOWN)?;

    output.path = Journey::of(reports, &nodes.members).steps;
    if args.json {
        output.json["path"] = json!(output.path);
        output.json["trace"] = json!(traced);
    }
    Ok(output)
}

fn explain_bundle(args: &ExplainArgs, nodes: &Nodes, id: &str) -> anyhow::Result<Output> {
    ensure!(
        !args.has_profile(),
        "a bundle has no profile; pass the signature of one of its transactions"
    );
    bundle::beside(None, bundle::find(nodes, id)?).context(bundle::UNKNOWN)
}
