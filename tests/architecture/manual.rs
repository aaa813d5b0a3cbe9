//! Checks on the documentation: every link leads somewhere, and the manual stays short.

use super::tree;
use std::path::{Path, PathBuf};

/// The most words of prose in the README, the tutorials, the guides, the reference pages and the crates' READMEs
/// together. Tables count, but code blocks do not, so that no example is left out to save words. Only ever lower it.
const MANUAL_WORDS_MAX: usize = 23_350;

/// The folders whose pages make up the manual, along with the README.
const MANUAL_FOLDERS: [&str; 4] = ["docs", "docs/tutorials", "docs/guides", "docs/reference"];

fn root() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR")).parent().expect("the repository")
}

/// Collects the Markdown files below `folder`, except for installed packages and build output.
fn find_pages(folder: &Path, found: &mut Vec<PathBuf>) {
    for entry in std::fs::read_dir(folder).expect("a readable folder") {
        let entry = entry.expect("a readable folder");
        let name = entry.file_name().to_string_lossy().into_owned();
        if name.starts_with('.')
            || matches!(name.as_str(), "target" | "node_modules")
            || entry.path() == root().join("localnet")
        {
            continue;
        }
        if entry.file_type().expect("a file type").is_dir() {
            find_pages(&entry.path(), found);
        } else if name.ends_with(".md") {
            found.push(entry.path());
        }
    }
}

/// The lines of a page that are outside code blocks.
fn prose(text: &str) -> Vec<&str> {
    let mut lines = Vec::new();
    let mut in_code = false;
    for line in text.lines() {
        if line.trim_start().starts_with("```") {
            in_code = !in_code;
        } else if !in_code {
            lines.push(line);
        }
    }
    lines
}

/// Whether a page has a heading with this anchor, as GitHub derives it.
pub fn has_heading(page: &str, anchor: &str) -> bool {
    prose(page).iter().filter(|line| line.starts_with('#')).any(|heading| {
        let words = heading.replace(|c: char| !c.is_alphanumeric() && !" -_".contains(c), "");
        words.trim().to_lowercase().replace(' ', "-") == anchor
    })
}

/// The relative links of `page` that lead to no file, folder or heading.
fn broken_links(page: &Path) -> Vec<String> {
    let text = std::fs::read_to_string(page).expect("a text");
    let mut broken = Vec::new();
    for rest in prose(&text).join("\n").split("](").skip(1) {
        let link = rest.split(')').next().unwrap_or_default();
        if link.contains("://") {
            continue;
        }
        let (file, anchor) = link.split_once('#').unwrap_or((link, ""));
        let target = if file.is_empty() { page.to_owned() } else { page.with_file_name(file) };
        let is_there = if anchor.is_empty() {
            target.exists()
        } else {
            std::fs::read_to_string(&target).is_ok_and(|target| has_heading(&target, anchor))
        };
        if !is_there {
            broken.push(link.to_owned());
        }
    }
    broken
}

fn words(text: &str) -> usize {
    prose(text).join("\n").replace('|', "").split_whitespace().count()
}

#[test]
fn every_link_leads_to_a_file_and_heading() {
    let mut pages = Vec::new();
    find_pages(root(), &mut pages);
    assert!(pages.contains(&root().join("docs/guides/faults.md")), "the guides are checked");
    let mut broken = Vec::new();
    for page in pages {
        for link in broken_links(&page) {
            broken.push(format!("{} links to {link}, which is not there", page.display()));
        }
    }
    assert!(broken.is_empty(), "{}", broken.join("\n"));
}

#[test]
fn a_missing_page_image_or_heading_is_found() {
    let folder = tempfile::tempdir().expect("a directory");
    let page = folder.path().join("a.md");
    let good = "# Own\n[a](#own), [b](b.md#whats-new), [c](https://example.org/c.md)\n```\n[d](code.md)\n```\n";
    std::fs::write(&page, format!("{good}[e](b.md#comment), [f](c.md), ![g](g.png)")).expect("a file");
    std::fs::write(folder.path().join("b.md"), "## What's new\n```sh\n# comment\n```\n").expect("a file");
    assert_eq!(broken_links(&page), ["b.md#comment", "c.md", "g.png"]);
}

#[test]
fn the_manual_stays_short() {
    assert_eq!(words("| a b | c |\n"), 3, "table bars are not words");
    assert_eq!(words("a\n```sh\nb c\n```\nd\n"), 2, "examples and output are not prose");
    let mut pages = Vec::new();
    find_pages(&root().join("docs"), &mut pages);
    pages.retain(|page| MANUAL_FOLDERS.iter().any(|folder| page.parent() == Some(&root().join(folder))));
    pages.push(root().join("README.md"));
    let readmes = tree::CRATES.iter().map(|(folder, ..)| root().join(folder).join("README.md"));
    pages.extend(readmes.filter(|readme| readme.exists()));

    let total: usize = pages.iter().map(|page| words(&std::fs::read_to_string(page).expect("a text"))).sum();
    assert!(
        total <= MANUAL_WORDS_MAX,
        "the manual has {total} words of prose and may have {MANUAL_WORDS_MAX}; cut repetition instead of moving text"
    );
}
