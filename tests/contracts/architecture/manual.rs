//! Checks on the documentation: every link leads somewhere.

use std::path::{Path, PathBuf};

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
pub(crate) fn has_heading(page: &str, anchor: &str) -> bool {
    prose(page).iter().filter(|line| line.starts_with('#')).any(|heading| {
        let words = heading.replace(|c: char| !c.is_alphanumeric() && !" -_".contains(c), "");
        words.trim().to_lowercase().replace(' ', "-") == anchor
    })
}

/// The relative links of `page` that lead to no file, folder or heading.
fn broken_links(page: &Path) -> Vec<String> {
    let text = std::fs::read_to_string(page).expect("a text");
    let body = prose(&text).join("\n");
    let inline = body
        .split("](")
        .skip(1)
        .map(|rest| rest.split(')').next().unwrap_or_default());
    let defined = body
        .lines()
        .filter_map(|line| Some(line.strip_prefix('[')?.split_once("]: ")?.1));
    let mut broken = Vec::new();
    for link in inline.chain(defined) {
        if link.contains("://") {
            continue;
        }
        let (file, anchor) = link.split_once('#').unwrap_or((link, ""));
        let target = if file.is_empty() {
            page.to_owned()
        } else {
            page.with_file_name(file)
        };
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

#[test]
fn every_link_leads_to_a_file_and_heading() {
    let mut pages = Vec::new();
    find_pages(root(), &mut pages);
    assert!(
        pages.contains(&root().join("docs/guides/faults.md")),
        "the guides are checked"
    );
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
    std::fs::write(
        &page,
        format!("{good}[e](b.md#comment), [f](c.md), ![g](g.png)\n\n[h]: h.rs"),
    )
    .expect("a file");
    std::fs::write(folder.path().join("b.md"), "## What's new\n```sh\n# comment\n```\n").expect("a file");
    assert_eq!(broken_links(&page), ["b.md#comment", "c.md", "g.png", "h.rs"]);
}
