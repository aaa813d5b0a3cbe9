//! `--watch` on a localnet, with files as builds leave them.

use crate::support::{
    Localnet,
    rpc::{address, assert_agreement, call, program_error},
    until,
};
use serde_json::{Value, json};
use solana_keypair::Keypair;
use solana_signer::Signer as _;
use std::{fs, path::Path};
use sundog_tests::programs::sbpf_v3;

fn write(root: &Path, name: &str, bytes: impl AsRef<[u8]>) {
    let path = root.join(name);
    fs::create_dir_all(path.parent().unwrap()).unwrap();
    sundog_storage::files::write_whole(&path, bytes.as_ref()).unwrap();
}

fn watch(root: &Path, flags: &[&str]) -> Localnet {
    let environment = [("SUNDOG_CALLED_IN", root), ("CARGO_TARGET_DIR", Path::new(""))];
    let flags = [&["--watch", "--fast"], flags].concat();
    let mut localnet = Localnet::start_with(&root.join("net"), &flags, &environment);
    localnet.wait_until_ready();
    localnet
}

/// Whether the program returns this code on every node.
fn returns(localnet: &Localnet, program: &str, code: u8) -> bool {
    let nodes = localnet.cluster()["nodes"].as_array().unwrap().len();
    (0..nodes).all(|node| program_error(localnet, node, program) == json!({"InstructionError": [0, {"Custom": code}]}))
}

fn idl(version: &str) -> String {
    let metadata = json!({"name": "vault", "version": version, "spec": "0.1.0"});
    json!({"address": address(2), "metadata": metadata, "instructions": []}).to_string()
}

fn idl_versions(localnet: &Localnet) -> [Value; 3] {
    let active = |node| call(localnet, node, "surfnet_getActiveIdl", json!([address(2)])).unwrap();
    [0, 1, 2].map(|node| active(node)["value"]["metadata"]["version"].take())
}

/// A program that ends with a section table of one entry.
fn with_sections(code: u8) -> Vec<u8> {
    let mut elf = sbpf_v3(code);
    (elf[40], elf[60]) = (elf.len() as u8, 1);
    [elf, vec![0; 64]].concat()
}

#[test]
fn a_rebuild_reaches_every_node_and_a_broken_one_changes_nothing() {
    const PROGRAM: &str = "target/deploy/vault.so";
    const IDL: &str = "target/idl/vault.json";
    let directory = tempfile::tempdir().unwrap();
    let (root, vault) = (directory.path(), address(2));
    write(root, "Anchor.toml", format!("[programs.localnet]\nvault = '{vault}'"));
    write(root, PROGRAM, sbpf_v3(1));
    write(root, IDL, idl("1"));
    let mut localnet = watch(root, &["--instant"]);
    assert!(returns(&localnet, &vault, 1));

    write(root, PROGRAM, with_sections(2));
    write(root, IDL, idl("2"));
    until("the longer build runs", || {
        returns(&localnet, &vault, 2) && idl_versions(&localnet) == ["2"; 3]
    });
    write(root, IDL, &idl("3")[..30]);
    localnet.wait_for_line("warning: the IDL of vault stays as it was");

    let mut bad_opcode = sbpf_v3(3);
    bad_opcode[120] = 0;
    for (bytes, cause) in [
        (&[][..], "is not a compiled Solana program: it is empty"),
        (b"error: linking failed", "is not a compiled Solana program: pass"),
        (&with_sections(3)[..199], "is incomplete"),
        (&bad_opcode, "cannot be loaded"),
    ] {
        write(root, PROGRAM, bytes);
        let file = root.join(PROGRAM).display().to_string();
        localnet.wait_for_line(&format!(
            "warning: program vault ({vault}) stays as it was: {file} {cause}"
        ));
        assert!(
            returns(&localnet, &vault, 2) && idl_versions(&localnet) == ["2"; 3],
            "{cause}"
        );
        write(root, IDL, idl("3"));
    }

    fs::remove_dir_all(root.join("target")).unwrap();
    write(root, IDL, idl("4"));
    write(root, PROGRAM, sbpf_v3(4));
    until("the shorter build runs", || {
        returns(&localnet, &vault, 4) && idl_versions(&localnet) == ["4"; 3]
    });
    assert_agreement(&localnet, 3);

    call(&localnet, 0, "surfnet_resetNetwork", json!([])).unwrap();
    until("the build outlasts a reset", || {
        returns(&localnet, &vault, 4) && idl_versions(&localnet) == ["4"; 3]
    });
}

#[test]
fn a_reset_is_noticed_after_an_invalid_build() {
    let directory = tempfile::tempdir().unwrap();
    let (root, named) = (directory.path(), address(2));
    write(root, "named.so", sbpf_v3(1));
    let mut localnet = watch(
        root,
        &["--instant", "--validators", "1", "--bpf-program", &named, "named.so"],
    );
    write(root, "named.so", sbpf_v3(2));
    localnet.wait_for_line("loaded program named");

    write(root, "named.so", b"error: linking failed");
    localnet.wait_for_line(&format!("warning: program named ({named}) stays as it was"));
    call(&localnet, 0, "surfnet_resetNetwork", json!([])).unwrap();
    localnet.wait_for_line(&format!(
        "warning: the reset undid the last valid build of program {named}"
    ));
}

#[test]
fn a_build_is_loaded_if_it_is_new_or_was_made_while_nothing_ran() {
    let directory = tempfile::tempdir().unwrap();
    let (root, named, keypair) = (directory.path(), address(2), Keypair::new());
    write(root, "named.so", sbpf_v3(1));
    let flags = ["--validators", "1", "--bpf-program", &named, "named.so"];
    let mut localnet = watch(root, &flags);

    localnet.ask(&["stop", "0"]);
    write(
        root,
        "target/deploy/new-keypair.json",
        format!("{:?}", keypair.to_bytes()),
    );
    write(root, "target/deploy/new.so", sbpf_v3(7));
    localnet.wait_for_line("warning: a new build is waiting for the cluster");
    localnet.ask(&["restart", "0"]);
    localnet.wait_for_line("loaded program new");
    assert!(returns(&localnet, &keypair.pubkey().to_string(), 7));
    localnet.down();

    write(root, "named.so", sbpf_v3(2));
    let mut localnet = watch(root, &flags);
    localnet.wait_for_line("loaded program named");
    assert!(returns(&localnet, &named, 2));
    localnet.down();
    let (_, said) = localnet.wait_for_end();
    assert!(!said.contains("ignored"), "{said}");
}
