//! Coverage as one HTML page without scripts: the summary, then every source file.

use super::text::{headline, stretch};
use crate::report::escape;
use sundog_debug::coverage::{Coverage, FileCoverage};

pub fn render(coverage: &Coverage) -> String {
    let (mut rows, mut sources) = (String::new(), String::new());
    for (index, file) in coverage.files.iter().enumerate() {
        rows += &summary_row(index, file);
        sources += &source(index, file);
    }
    let warnings = coverage.warnings.iter().map(|text| format!("<p><b>Warning:</b> {}</p>\n", escape(text)));

    format!(
        include_str!("page.html"),
        style = include_str!("page.css"),
        headline = headline(coverage),
        warnings = String::from_iter(warnings),
        rows = rows,
        sources = sources
    )
}

fn summary_row(index: usize, file: &FileCoverage) -> String {
    let (path, share) = (escape(&file.path), file.share());
    let (covered, lines) = (share.covered, share.lines);
    let link = |missed: &(u32, u32)| format!("<a href=\"#f{index}-{}\">{}</a>", missed.0, stretch(missed));
    format!(
        "<tr><th scope=\"row\"><a href=\"#f{index}\">{path}</a><td>{covered}/{lines}\
         <td><meter aria-hidden=\"true\" value=\"{covered}\" max=\"{lines}\"></meter> {share}<td>{}\n",
        Vec::from_iter(file.missed().iter().map(link)).join(", ")
    )
}

fn source(index: usize, file: &FileCoverage) -> String {
    let mut html = format!(
        "<section id=\"f{index}\"><h2>{} <small>{}</small></h2>\n<table class=\"source\">\n\
         <thead><tr><th>line<th>hits<th>source<tbody>\n",
        escape(&file.path),
        file.share()
    );
    for (line, text) in (1..).zip(file.text.lines()) {
        let (class, hits) = match file.hits.get(&line) {
            None => ("", String::new()),
            Some(0) => (" class=\"missed\"", "✕ 0".to_owned()),
            Some(hits) => (" class=\"ran\"", hits.to_string()),
        };
        html += &format!("<tr id=\"f{index}-{line}\"{class}><td>{line}<td>{hits}<td>{}</tr>\n", escape(text));
    }
    html + "</table></section>\n"
}
