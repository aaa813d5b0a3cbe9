//! The dashboard's script reads only fields that the nodes send.
//!
//! `tsc` checks the script against the interfaces in `types.d.ts`, and these tests check those against the Rust structs.

use super::{finds, holds, tree};
use std::collections::{BTreeMap, BTreeSet};

const PAGE: &str = "api/server/page";
/// Where the structs are that reach the script.
const SOURCES: [&str; 7] = [
    "validator/reports/src/queries/",
    "validator/reports/src/telemetry/",
    "tools/debug/src/report.rs",
    "tools/debug/src/symbols.rs",
    "validator/faults/src/status.rs",
    "chain/types/src/consensus_report.rs",
    "chain/types/src/usage.rs",
];

/// Each interface, with its struct and those of the objects that it declares inline.
const REPLIES: &str = "
    Answer=Answer Silence=Silence Call=Call Details=InstructionDetails+InstructionAccount
    Explanation=Explanation+ExplainedError+Balance+TokenChange LostFork=LostFork Failure=FailureReport
    Trace=TransactionReport Mark=Mark TracedBlock=BlockReport Rejection=Rejection Bundle=Bundle
    Shreds=ShredsReport Arrival=Arrival Row=Row+ListedRow Listing=Listing List=List FeedCoverage=FeedCoverage
    Verdict=Verdict TransactionPage=TransactionPage+NodeView Section=Section+Fork Invalid=Invalid
    Block=BlockSummary+Reward SlotFacts=SlotPage+SlotContents AccountState=AccountState AccountFacts=AccountPage+Level
    Holdings=HoldingsPage+OwnedAccount+TokenAccount Step=Step GossipMessage=GossipMessage GossipTraffic=GossipReport
    PohEntry=PohEntry PohBlock=PohBlock+PohSlot Forwards=Forwards Forwarding=GulfStreamReport+Totals Excerpt=Source
    Writer=Writer StackFrame=StackFrame+Frame Profile=Profile+FunctionCost+StackCost
    Divergence=Divergence+Run+Place+AccountChange DebugReport=Report+Program+Failure+Place
    GateMoment=Moment FeatureGate=Gate+SlotTimeChange FeatureReport=FeatureReport
    SenderReport=SenderReport+SenderRow+Latency+LossRow";
/// The script's own state, and JSON that has no struct.
const OTHERS: &str = "Member Result ClusterEvent NotedBlock Context View Flame Decoded IdlOutline";

/// The serialized fields of each struct.
fn structs() -> BTreeMap<String, BTreeSet<String>> {
    let mut structs = BTreeMap::<_, BTreeSet<_>>::new();
    for file in tree::files()
        .iter()
        .filter(|file| SOURCES.iter().any(|source| file.path.starts_with(source)))
    {
        for item in syn::parse_file(&file.text).unwrap().items {
            let syn::Item::Struct(item) = item else { continue };
            if !has(&item.attrs, "Serialize") || has(&item.attrs, "rename_all") {
                continue;
            }
            let kept = item.fields.iter().filter(|field| {
                !["rename", "skip", "skip_serializing"]
                    .iter()
                    .any(|word| has(&field.attrs, word))
            });
            structs
                .entry(item.ident.to_string())
                .or_default()
                .extend(kept.flat_map(|field| &field.ident).map(ToString::to_string));
        }
    }
    structs
}

fn has(attributes: &[syn::Attribute], word: &str) -> bool {
    let mut lists = attributes.iter().flat_map(|attribute| attribute.meta.require_list());
    lists.any(|list| list.tokens.to_string().split(is_separator).any(|each| each == word))
}

fn is_separator(letter: char) -> bool {
    !letter.is_alphanumeric() && letter != '_'
}

fn undeclared(types: &str, structs: &BTreeMap<String, BTreeSet<String>>) -> Vec<String> {
    let code = String::from_iter(types.lines().filter(|line| !line.trim_start().starts_with('/')));
    let mut wrong = Vec::new();
    for declaration in code.split("export ").filter_map(|text| text.strip_prefix("interface ")) {
        let (name, body) = declaration.split_once(is_separator).unwrap();
        let Some(sent) = REPLIES
            .split_whitespace()
            .find_map(|pair| pair.strip_prefix(name)?.strip_prefix('='))
        else {
            if !OTHERS.split(' ').any(|other| other == name) {
                wrong.push(format!("the interface {name} has no struct; add it to REPLIES"));
            }
            continue;
        };

        for before_colon in body.rsplit(':').skip(1) {
            let field = before_colon.trim_end_matches('?').rsplit(is_separator).next().unwrap();
            if !sent.split('+').any(|each| structs[each].contains(field)) {
                wrong.push(format!("the script reads {name}.{field}, which {sent} does not have"));
            }
        }
    }
    wrong
}

#[test]
fn every_field_that_the_script_declares_is_sent() {
    let types = tree::read(&format!("{PAGE}/explorer/types.d.ts"));
    let mut structs = structs();
    holds(&undeclared(&types, &structs));

    structs.get_mut("BlockReport").unwrap().remove("fate");
    finds(
        &undeclared(&format!("{types} export interface New {{ at: number }}"), &structs),
        &["TracedBlock.fate", "New"],
    );
}

/// These two files are not type-checked. The script's own names are in camel case, so any other is a node's field.
#[test]
fn the_untyped_views_read_only_declared_fields() {
    let types = tree::read(&format!("{PAGE}/explorer/types.d.ts"));
    let declared = BTreeSet::from_iter(types.split(is_separator));
    let script = ["transaction.js", "turbine.js"]
        .map(|file| tree::read(&format!("{PAGE}/{file}")))
        .concat();
    let script = String::from_iter(script.lines().filter(|line| !line.trim_start().starts_with('/')));
    let fields = BTreeSet::from_iter(
        script
            .split(is_separator)
            .filter(|word| word.contains('_') && word.starts_with(char::is_lowercase)),
    );
    assert!(fields.contains("first_unix_ms"));
    assert_eq!(
        Vec::from_iter(fields.difference(&declared)),
        [&""; 0],
        "declare them in types.d.ts"
    );
}
