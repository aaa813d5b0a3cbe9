//! The results as one HTML file, with SVG plots and no scripts.

use super::{
    plot::{self, bars, escape},
    report::{Report, Section, megabytes},
};

const STYLE: &str = include_str!("page.css");

pub(super) fn render(report: &Report) -> String {
    let title = escape(&report.model.title);
    let mut body = format!("<h1>{title}</h1>\n{}", facts(&report.setup()));
    for warning in report.warnings() {
        body += &format!("<p><strong>{}</strong></p>\n", escape(&warning));
    }

    let runs = &report.runs;
    body += &section(&report.times(), &plot::legend(runs), &plot::stages(runs));
    body += &section(&report.intervals(), "", "");
    let skipped = bars("Skipped slots", runs, |run| run.outcome.skipped_slots as f64);
    body += &section(&report.slots(), "", &skipped);
    let median = bars("Upload of the median node", runs, |run| {
        megabytes(run.outcome.sent_bytes_per_second.median)
    });
    let busiest = bars("Upload of the busiest node", runs, |run| {
        megabytes(run.outcome.sent_bytes_per_second.max)
    });
    body += &section(&report.traffic(), "", &(median + &busiest));

    let method = facts(&report.model.method());
    format!(
        "<!doctype html>\n<html lang='en'>\n<meta charset='utf-8'>\n\
         <meta name='viewport' content='width=device-width, initial-scale=1'>\n\
         <title>sundog sim network: {title}</title>\n<style>\n{STYLE}</style>\n\
         <main>\n{body}<h2>What was simulated</h2>\n{method}</main>\n</html>\n"
    )
}

fn facts(facts: &[(&str, String)]) -> String {
    let mut items = String::new();
    for (name, text) in facts {
        items += &format!("<dt>{name}</dt><dd>{}</dd>\n", escape(text));
    }
    format!("<dl>\n{items}</dl>\n")
}

fn section<const N: usize>(table: &Section<N>, legend: &str, plots: &str) -> String {
    let caption = escape(table.caption);
    let heads = table.heads.map(|head| format!("<th>{head}</th>")).concat();
    let mut rows = String::new();
    for row in &table.rows {
        rows += &format!(
            "<tr>{}</tr>\n",
            row.each_ref().map(|cell| format!("<td>{}</td>", escape(cell))).concat()
        );
    }
    format!(
        "<h2>{caption}</h2>\n{legend}<div class='plots'>\n{plots}</div>\n<div class='table' tabindex='0'>\
         <table aria-label='{caption}'><thead><tr>{heads}</tr></thead><tbody>\n{rows}</tbody></table></div>\n"
    )
}
