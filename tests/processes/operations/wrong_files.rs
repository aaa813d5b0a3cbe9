//! Passes the wrong kind of file to every option that reads one, and a hostile server to every command with a URL.

use crate::support::program;
use serde_json::json;
use solana_keypair::Keypair;
use std::{
    fs,
    io::{BufRead as _, BufReader, Read as _, Write as _},
    net::TcpListener,
    path::Path,
    process::{Command, Stdio},
};

const ADDRESS: &str = "9hgprgZiRWmy8KkfvUuaVkDGrqo9GzeXMohwq6BazgUY";
const ESCAPE: &str = "\x1b]0;title\x07";

/// Command lines in which `@` stands for the file.
const LINES: &str = "\
    localnet --rpc-port 0 --snapshot @
    localnet --rpc-port 0 --account - @
    localnet --rpc-port 0 --bpf-program ADDRESS @
    localnet --rpc-port 0 --conditions @
    localnet --rpc-port 0 --fork http://127.0.0.1:1 --fork-cache @
    test --accepted @ -- true
    validator --config @
    validator --identity key.json --ledger ledger --genesis @
    light follow --url http://127.0.0.1:1 --genesis @
    scenario run ./@
    sim --chaos --seeds 0..1 --resume @
    sim network --stakes @
    sim network --validators 20 --latency @
    replay @
    merge @";

fn error_of(directory: &Path, line: &str) -> String {
    let mut command = Command::new(program());
    command
        .args(line.replace("ADDRESS", ADDRESS).split_whitespace())
        .current_dir(directory)
        .stdin(Stdio::null());
    let output = command.output().unwrap();
    let printed = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    assert!(
        matches!(output.status.code(), Some(1 | 2)) && !printed.contains("Usage:"),
        "{line}: {printed}"
    );
    assert!(
        printed.len() < 2_000 && !printed.contains('\x1b'),
        "{line}: {printed:?}"
    );
    printed
}

#[test]
fn no_error_repeats_a_secret_key_or_an_escape_or_reads_a_huge_file() {
    let directory = tempfile::tempdir().unwrap();
    let keypair = Keypair::new();
    let (numbers, base58) = (json!(keypair.to_bytes()[..]).to_string(), keypair.to_base58_string());
    let contents = [
        ("key.json", numbers.clone()),
        ("base58", base58.clone()),
        ("string.json", json!(base58).to_string()),
        ("value.toml", format!("base = \"{base58}\"")),
        ("escape", format!("{ESCAPE}{}", "long ".repeat(9_999))),
    ];
    for (name, content) in &contents {
        fs::write(directory.path().join(name), content).unwrap();
    }
    fs::File::create(directory.path().join("sparse"))
        .unwrap()
        .set_len(64 << 30)
        .unwrap();

    for line in LINES.lines() {
        for name in contents.iter().map(|(name, _)| *name).chain(["sparse"]) {
            let line = line.replace('@', name);
            let error = error_of(directory.path(), &line).replace(' ', "");
            assert!(
                !error.contains(&numbers[1..14]) && !error.contains(&base58[..12]),
                "{line}: {error}"
            );
        }
    }
    assert!(!error_of(directory.path(), &format!("airdrop {base58}")).contains(&base58[..12]));
}

#[test]
fn no_error_repeats_the_api_key_or_the_escapes_of_a_server() {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("http://{}/?api-key=SECRETKEY", listener.local_addr().unwrap());
    std::thread::spawn(move || {
        let body = json!({"id": 1, "error": {"code": -1, "message": format!("bad SECRETKEY {ESCAPE}\n::error::")}});
        for stream in listener.incoming().flatten() {
            let mut reader = BufReader::new(&stream);
            reader.by_ref().lines().map_while(Result::ok).find(String::is_empty);
            let head = format!(
                "HTTP/1.1 401 No\r\nconnection: close\r\ncontent-length: {}",
                body.to_string().len()
            );
            let _ = write!(&stream, "{head}\r\n\r\n{body}");
            let _ = std::io::copy(&mut reader, &mut std::io::sink());
        }
    });

    let directory = tempfile::tempdir().unwrap();
    let explain = format!("explain {}", "1".repeat(64));
    for line in [
        "airdrop 1 ADDRESS",
        "features",
        &explain,
        "light checkpoint",
        "localnet --rpc-port 0 --clone ADDRESS",
    ] {
        let error = error_of(directory.path(), &format!("{line} --url {url}"));
        assert!(
            error.contains("bad ***") && !error.contains("SECRETKEY") && !error.contains("\n::"),
            "{line}: {error}"
        );
    }
}
