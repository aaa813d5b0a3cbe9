//! Coverage as one HTML page without scripts: the summary, then every source file.

use super::text::{headline, stretch, taken};
use crate::report::escape;
use sundog_debug::coverage::{Coverage, FileCoverage};

/// The callers that a line names. A helper may be inlined into hundreds.
const CALLERS_SHOWN: usize = 5;

pub(crate) fn render(coverage: &Coverage) -> String {
    let mut rows = String::new();
    let mut sources = String::new();
    for (index, file) in coverage.files.iter().enumerate() {
        rows += &summary_row(index, file);
        sources += &source(index, file);
    }
    let warnings = coverage
        .warnings
        .iter()
        .map(|text| format!("<p><b>Warning:</b> {}</p>\n", escape(text)));

    format!(
        include_str!("page.html"),
        style = include_str!("page.css"),
        headline = headline(coverage),
        warnings = warnings.collect::<String>(),
        rows = rows,
        sources = sources
    )
}

fn summary_row(index: usize, file: &FileCoverage) -> String {
    let path = escape(&file.path);
    let share = file.share();
    let covered = share.covered;
    let lines = share.lines;
    let link = |missed: &(u32, u32)| format!("<a href=\"#f{index}-{}\">{}</a>", missed.0, stretch(missed));
    let missed: Vec<_> = file.missed().iter().map(link).collect();
    let partial: Vec<_> = file.partial().into_iter().map(|line| link(&(line, line))).collect();
    format!(
        "<tr><th scope=\"row\"><a href=\"#f{index}\">{path}</a><td>{covered}/{lines}\
         <td><meter aria-hidden=\"true\" value=\"{covered}\" max=\"{lines}\"></meter> {share}<td>{}<td>{}<td>{}\n",
        taken(file.branch_share()),
        missed.join(", "),
        partial.join(", ")
    )
}

fn source(index: usize, file: &FileCoverage) -> String {
    let mut html = format!(
        "<section id=\"f{index}\"><h2>{} <small>{}</small></h2>\n<table class=\"source\">\n\
         <thead><tr><th>line<th>hits<th>branches<th>source<tbody>\n",
        escape(&file.path),
        file.share()
    );
    for (line, text) in (1..).zip(file.text.lines()) {
        let branches = file.branches_at(line);
        let is_partial = branches.covered < branches.branches;
        let (class, hits) = match file.hits.get(&line) {
            None => ("", String::new()),
            Some(0) => (" class=\"missed\"", "✕ 0".to_owned()),
            Some(hits) if is_partial => (" class=\"partial\"", hits.to_string()),
            Some(hits) => (" class=\"ran\"", hits.to_string()),
        };
        let branches = match branches.branches {
            0 => String::new(),
            _ if is_partial => format!("✕ {}", taken(branches)),
            _ => taken(branches),
        };
        let text = escape(text) + &untested_copies(file, line);
        html += &format!("<tr id=\"f{index}-{line}\"{class}><td>{line}<td>{hits}<td>{branches}<td>{text}</tr>\n");
    }
    html + "</table></section>\n"
}

/// Names the calls through which a line has an untaken branch, if it was inlined into several.
fn untested_copies(file: &FileCoverage, line: u32) -> String {
    let decisions = file.decisions.get(&line).map_or(&[][..], Vec::as_slice);
    if decisions.iter().all(|decision| decision.caller == decisions[0].caller) {
        return String::new();
    }

    let mut callers = Vec::new();
    for decision in decisions.iter().filter(|decision| decision.hits.contains(&0)) {
        let caller = decision
            .caller
            .as_ref()
            .map(|(path, line)| format!("{}:{line}", escape(path)));
        if let Some(caller) = caller
            && !callers.contains(&caller)
        {
            callers.push(caller);
        }
    }
    if callers.len() > CALLERS_SHOWN {
        let left_out = callers.split_off(CALLERS_SHOWN).len();
        callers.push(format!("{left_out} more"));
    }
    if callers.is_empty() {
        return String::new();
    }
    format!(
        "<small>not fully tested when called from {}</small>",
        callers.join(", ")
    )
}
