//! Tests of the repository's structure: dependencies between crates, names that protocol code must not use, and
//! what every crate must say about itself.
//!
//! Each rule is tested twice: it finds nothing in the repository, and it finds a violation planted for it.

mod advice;
mod dashboard;
mod imports;
mod manual;
mod rules;
mod source;
mod tree;

use tree::{File, Manifest};

#[track_caller]
fn holds(wrong: &[String]) {
    assert!(
        wrong.is_empty(),
        "{} violations:\n  {}",
        wrong.len(),
        wrong.join("\n  ")
    );
}

/// Asserts that the rule finds as many violations as expected, and that each names what is expected.
#[track_caller]
fn finds(wrong: &[String], expected: &[&str]) {
    let all = wrong.len() == expected.len()
        && wrong
            .iter()
            .zip(expected)
            .all(|(wrong, expected)| wrong.contains(expected));
    assert!(all, "expected {expected:#?}, found {wrong:#?}");
}

fn planted(path: &str, text: &str) -> [File; 1] {
    [File::new(path, text)]
}

#[test]
fn crates_depend_on_types_and_on_no_sibling() {
    holds(&rules::arrows(&tree::manifests()));
}

#[test]
fn the_transport_reaches_no_rpc_runtime_server_or_report() {
    let banned = ["api/", "chain/runtime", "validator/reports", "validator/node"];
    holds(&rules::out_of_reach(&tree::manifests(), "validator/net", &banned));

    let indirect = [
        Manifest::new("validator/net", "[package]\n[dependencies]\nsundog-faults = '1'"),
        Manifest::new("validator/faults", "[package]\n[dependencies]\nsundog-reports = '1'"),
    ];
    finds(
        &rules::out_of_reach(&indirect, "validator/net", &banned),
        &["validator/reports through validator/faults"],
    );
}

#[test]
fn servers_clients_and_the_tools_that_run_nodes_do_not_reach_the_node() {
    let manifests = tree::manifests();
    for folder in [
        "validator/storage",
        "api/client",
        "api/server",
        "tools/terminal",
        "tools/gateway",
        "tools/console",
        "tools/localnet",
        "tools/runner",
    ] {
        holds(&rules::out_of_reach(&manifests, folder, &["validator/node"]));
    }
}

#[test]
fn the_rust_client_depends_on_no_solana_crate() {
    let manifest = Manifest::new("clients/rust", &tree::read("clients/rust/Cargo.toml"));
    assert_eq!(
        Vec::from_iter(manifest.dependencies),
        ["serde_json", "tempfile", "ureq"]
    );
}

#[test]
fn protocol_code_uses_no_io_clock_or_global_randomness() {
    holds(&rules::purity(tree::files()));
}

#[test]
fn only_a_consensus_protocols_module_names_its_crate() {
    holds(&rules::seam(tree::files()));
    finds(
        &rules::seam(&planted("validator/node/src/roots.rs", "use sundog_tower::Tower;")),
        &["roots.rs:1"],
    );
    finds(
        &rules::seam(&planted(
            "validator/node/src/consensus/tower/a.rs",
            "use sundog_tower::Tower;",
        )),
        &[],
    );
}

#[test]
fn a_localnet_never_sees_its_arguments_once_they_are_resolved() {
    holds(&rules::resolved_options(tree::files()));
    finds(
        &rules::resolved_options(&planted("tools/localnet/src/ports/a.rs", "use crate::StartArgs;")),
        &["a.rs:1"],
    );
}

#[test]
fn every_channel_has_a_capacity() {
    holds(&rules::channels(tree::files()));
}

#[test]
fn no_files_of_a_crate_import_each_other() {
    holds(&imports::cycles(tree::files()));
}

#[test]
fn files_that_import_each_other_are_found_however_they_spell_it() {
    let with = |b: &str| {
        imports::cycles(&[
            File::new("tower/src/lib.rs", "mod a; mod b; pub use a::{A, A as Old};"),
            File::new(
                "tower/src/a/mod.rs",
                "mod child; use {crate::b::B, child::C}; pub struct A;",
            ),
            File::new("tower/src/a/child.rs", "use super::A; pub struct C;"),
            File::new("tower/src/b.rs", b),
        ])
    };
    for back in [
        "use crate::a::A;",
        "use super::{a::{self}};",
        "use crate::Old;",
        "use super::*; fn f(a: A) {}",
        "fn f() { assert!(crate::a::g()); }",
    ] {
        finds(
            &with(back),
            &["tower/src/a/mod.rs and tower/src/b.rs import each other"],
        );
    }
    for fine in [
        "/// See [`crate::A`].\npub struct B;",
        "#[cfg(test)] use crate::A;",
        "use other::a::A;",
    ] {
        finds(&with(fine), &[]);
    }
}

#[test]
fn a_circle_through_other_files_is_reported_once() {
    let with = |last| {
        imports::cycles(&[
            File::new("poh/src/a/mod.rs", "use child::Child; pub struct A;"),
            File::new("poh/src/a/child.rs", "use {super::A, crate::b::B}; pub struct Child;"),
            File::new("poh/src/b.rs", "use crate::c::C; pub struct B;"),
            File::new("poh/src/c.rs", last),
        ])
    };
    let circle = "poh/src/a/mod.rs and poh/src/a/child.rs and poh/src/b.rs and poh/src/c.rs import each other";
    finds(&with("use crate::a::A; pub struct C;"), &[circle]);
    finds(&with("pub struct C;"), &[]);
}

#[test]
fn paths_from_the_crate_root_are_followed_however_deep_the_crate_lies() {
    for folder in ["poh", "api/rpc", "validator", "validator/node"] {
        let file = |name, text| File::new(&format!("{folder}/src/{name}.rs"), text);
        let files = [
            file("lib", "pub use b::B;"),
            file("a", "use crate::B;"),
            file("b", "use crate::a::A;"),
        ];
        finds(&imports::cycles(&files), &["import each other"]);
    }
}

#[test]
fn a_run_counts_every_test_that_it_leaves_out() {
    holds(&rules::hidden_tests(tree::files()));

    let with = |path, attribute| rules::hidden_tests(&planted(path, &format!("{attribute}\nfn f() {{}}")));
    finds(&with("tests/simulation/a.rs", rules::SLOW), &[]);
    finds(&with("tower/tests/a.rs", rules::SLOW), &["a.rs:1"]);
    for hiding in [
        r#"#[cfg(feature = "full")]"#,
        r#"#[cfg_attr(feature = "full", test)]"#,
        "#[cfg_attr(unix, ignore)]",
    ] {
        finds(&with("tests/simulation/a.rs", hiding), &["a.rs:1"]);
    }
}

#[test]
fn the_nightly_workflow_runs_every_part_of_the_slow_tier() {
    let script = tree::read(".ci/full");
    let group = |name| {
        script
            .lines()
            .find_map(|line| line.strip_prefix(name)?.strip_suffix(')'))
            .expect(name)
    };
    assert_eq!(group("PARTS=("), r#""${WAITING[@]}" "${COMPUTING[@]}" "${ALONE[@]}""#);
    let parts = ["WAITING=(", "COMPUTING=(", "ALONE=("].map(group).join(" ");
    let matrix = format!("part: [{}]", parts.replace(' ', ", "));
    assert!(
        tree::read(".github/workflows/full.yml").contains(&matrix),
        "full.yml needs `{matrix}`"
    );
}

#[test]
fn every_crate_says_what_it_is_in_one_sentence() {
    holds(&rules::sentences(
        &tree::manifests(),
        tree::lib_with_readme,
        &tree::read("ARCHITECTURE.md"),
    ));
}

#[test]
fn public_protocol_items_are_documented() {
    holds(&rules::undocumented(tree::files()));
    let text = "/// Said.\n#[must_use]\npub fn a() {}\npub struct B {\n    pub c: u8,\n}\n";
    finds(
        &rules::undocumented(&planted("chain/types/src/a.rs", text)),
        &["chain/types/src/a.rs:4"],
    );
}

#[test]
fn nothing_is_left_open_switched_off_or_silenced() {
    holds(&rules::loose_ends(tree::files()));
}

#[test]
fn no_file_or_module_has_a_generic_name() {
    holds(&rules::names(tree::files()));
}

#[test]
fn every_dependency_has_its_reason() {
    holds(&rules::dependencies(&tree::manifests(), &tree::read("DEPENDENCIES.md")));
}

#[test]
fn comments_cite_protocol_headings_that_exist() {
    holds(&rules::places(tree::files(), |page| {
        tree::read(&format!("docs/protocol/{page}.md"))
    }));
}

#[test]
fn the_whole_repository_is_looked_at() {
    let files = tree::files();
    for (folder, ..) in tree::CRATES {
        assert!(
            files.iter().any(|file| file.path == tree::root_file(folder)),
            "{folder} is not looked at"
        );
    }
    let packages = tree::read("Cargo.lock").matches("\nname = \"sundog-").count();
    assert_eq!(
        packages,
        tree::CRATES.len(),
        "a member of the workspace is missing from CRATES"
    );
}

#[test]
fn a_forbidden_dependency_is_found() {
    let manifest = "[package]\ndescription = 'x'\n[dependencies]\nsundog-gossip = '1'\ntokio = '1'\nsundog-types = '1'\nrayon = '1'";
    finds(
        &rules::arrows(&[Manifest::new("tower", manifest)]),
        &["sundog-gossip", "tokio", "rayon"],
    );
    let dev = "[package]\n[dev-dependencies]\nsundog-validator = '1'";
    finds(&rules::arrows(&[Manifest::new("api/rpc", dev)]), &["sundog-validator"]);
    let node = "[package]\n[dependencies]\nsundog-rpc = '1'\nsundog-tower = '1'";
    finds(
        &rules::arrows(&[Manifest::new("validator/node", node)]),
        &["sundog-rpc"],
    );
    let old = "[package]\n[target.'cfg(unix)'.dependencies]\nsundog-gone = '1'\nsundog-os = '1'";
    finds(&rules::arrows(&[Manifest::new("validator", old)]), &["sundog-gone"]);
    let tool = "[package]\n[dependencies]\nsundog-scenario = '1'\nsundog-types = '1'";
    for folder in ["validator/node", "validator/os", "validator/shell"] {
        finds(
            &rules::arrows(&[Manifest::new(folder, tool)]),
            &["sundog-scenario, a tool"],
        );
    }
    let fine = "[package]\n[dependencies]\nsundog-ledger = '1'\nsundog-types = '1'";
    finds(&rules::arrows(&[Manifest::new("api/rpc", fine)]), &[]);
}

#[test]
fn impure_names_are_found_where_they_are_code() {
    let text = "//! A HashMap in prose.\nuse std::collections::HashMap;\nfn f() { std::fs::read(\"tokio\"); Instant::now(); }\n";
    let expected = [
        "tower/src/a.rs:3: `Instant::now`",
        "tower/src/a.rs:3: `fs::`",
        "tower/src/a.rs:2: `HashMap`",
    ];
    finds(&rules::purity(&planted("tower/src/a.rs", text)), &expected);
    finds(
        &rules::purity(&planted("tools/sim/src/a.rs", text)),
        &["Instant::now", "fs::", "HashMap"],
    );
    finds(&rules::purity(&planted("validator/shell/src/a.rs", text)), &[]);
    finds(&rules::purity(&planted("tower/tests/a.rs", text)), &[]);
    finds(
        &rules::purity(&planted("gossip/src/a.rs", "use rayon::prelude::*;")),
        &["rayon"],
    );
    finds(&rules::purity(&planted("poh/src/a.rs", "use rayon::prelude::*;")), &[]);
}

#[test]
fn an_unbounded_channel_is_found_in_the_shell_too() {
    finds(
        &rules::channels(&planted(
            "validator/shell/src/a.rs",
            "fn f() { let (a, b) = mpsc::unbounded_channel(); }",
        )),
        &["unbounded_channel"],
    );
    finds(
        &rules::channels(&planted(
            "validator/shell/src/a.rs",
            "fn f() { let (a, b) = mpsc::channel(); }",
        )),
        &["mpsc::channel()"],
    );
    finds(
        &rules::channels(&planted(
            "validator/shell/src/a.rs",
            "fn f() { let (a, b) = mpsc::channel(CAPACITY); }",
        )),
        &[],
    );
}

#[test]
fn a_missing_sentence_or_section_is_found() {
    let manifest = || [Manifest::new("tower", "[package]\ndescription = 'Decide.'")];
    let whole = "//! Decide.\n//!\n//! # Design\n//! # Invariants\n//! # What this crate does not know\n";
    finds(
        &rules::sentences(&manifest(), |_| whole.into(), "| `tower/` | Decide. |"),
        &[],
    );
    finds(
        &rules::sentences(&manifest(), |_| whole.into(), "| `tower/` | Guess. |"),
        &["ARCHITECTURE.md"],
    );
    let bare = "//! Decide!\n//! # Design\n//! # Invariants\n";
    let expected = ["the first line", "# What this crate does not know"];
    finds(
        &rules::sentences(&manifest(), |_| bare.into(), "| `tower/` | Decide. |"),
        &expected,
    );
}

#[test]
fn loose_ends_are_found() {
    let text = concat!(
        "// FIX",
        "ME: later\n#[ignore]\n#[allow(dead_code)]\nfn f() { todo!() }\n"
    );
    let expected = [
        concat!("a.rs:1: `FIX", "ME`"),
        "a.rs:4: `todo!`",
        "a.rs:2: `#[ignore`",
        "a.rs:3: `#[allow(`",
    ];
    finds(&rules::loose_ends(&planted("tower/src/a.rs", text)), &expected);
    finds(
        &rules::loose_ends(&planted(
            "tower/src/a.rs",
            "/// Says \"todo!\" in `#[ignore]` prose.\nfn f() {}\n",
        )),
        &[],
    );
}

#[test]
fn empty_names_are_found() {
    finds(&rules::names(&planted("tower/src/utils.rs", "")), &["utils.rs"]);
    finds(
        &rules::names(&planted("tower/src/lib.rs", "mod helpers;\nmod handlers_of_votes;\n")),
        &["mod helpers"],
    );
}

#[test]
fn every_dependency_is_used() {
    holds(&rules::unnamed_dependencies(&tree::manifests(), tree::files()));
}

#[test]
fn a_dependency_that_no_file_names_is_found() {
    let manifest = [Manifest::new(
        "tower",
        "[package]\n[dependencies]\nserde = '1'\nsolana-clock = '1'",
    )];
    let file = planted("tower/src/a.rs", "use solana_clock::Clock; // serde");
    finds(
        &rules::unnamed_dependencies(&manifest, &file),
        &["no file names `serde`"],
    );
}

#[test]
fn an_unexplained_or_stale_dependency_is_found() {
    let manifest = [Manifest::new(
        "tower",
        "[package]\n[dependencies]\nserde = '1'\nsundog-types = '1'\nsha2 = '1'",
    )];
    let table = "| package | why |\n|---|---|\n| `serde` | derive |\n| `left-pad` | padding |\n";
    finds(
        &rules::dependencies(&manifest, table),
        &["no row for `sha2`", "`left-pad`, which nothing uses"],
    );
}

#[test]
fn documentation_names_files_that_are_there() {
    holds(&rules::named_files(&tree::pages(), tree::files()));
}

#[test]
fn a_file_that_moved_is_found_where_it_is_named() {
    let page = (
        "docs/a.md".to_owned(),
        "See `poh/src/a.rs`, `poh/src/b.rs` and b.rs.".to_owned(),
    );
    finds(
        &rules::named_files(&[page], &planted("poh/src/a.rs", "")),
        &["docs/a.md names poh/src/b.rs"],
    );
}

#[test]
fn a_citation_of_a_missing_heading_is_found() {
    let at = |place: &str| format!("// It is so (protocol/{place}), always.\n");
    let text = ["poh.md#ticks", "poh.md#hash-chain", "none.md#ticks"].map(at).concat();
    let page = |name: &str| {
        if name == "poh" {
            "# A\n## Hash chain\n".to_owned()
        } else {
            String::new()
        }
    };
    finds(
        &rules::places(&planted("poh/src/a.rs", &text), page),
        &["poh.md has no heading `ticks`", "none.md has"],
    );
}
