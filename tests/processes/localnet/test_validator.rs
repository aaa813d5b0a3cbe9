//! What scripts for `solana-test-validator` rely on and only a process can show: its name and its environment.

use crate::support::{
    integer, program,
    rpc::{SOL, address},
    until,
};
use base64::{Engine as _, prelude::BASE64_STANDARD};
use rustls::{ServerConfig, ServerConnection, StreamOwned, pki_types::PrivateKeyDer};
use serde_json::{Value, json};
use solana_signer::Signer as _;
use solana_stake_interface::instruction::deactivate_stake;
use solana_transaction::Transaction;
use std::{
    fs,
    io::{self, BufRead as _, Write as _},
    net::TcpListener,
    process::{Command, Output},
    sync::Arc,
};
use sundog_client::Client;
use sundog_storage::files::read_keypair;

/// A directory with a link named `solana-test-validator`.
struct Project(tempfile::TempDir);

impl Project {
    fn new() -> Self {
        let directory = tempfile::tempdir().expect("a directory");
        let program = program().canonicalize().expect("it exists");
        std::os::unix::fs::symlink(program, directory.path().join("solana-test-validator")).expect("a link");
        Self(directory)
    }

    fn run(&self, arguments: &[&str]) -> Output {
        self.command().args(arguments).output().expect("it starts")
    }

    fn command(&self) -> Command {
        let mut command = Command::new(self.0.path().join("solana-test-validator"));
        command
            .current_dir(self.0.path())
            .env("SSL_CERT_FILE", "ca.pem")
            .env_remove("SSL_CERT_DIR");
        command
    }
}

impl Drop for Project {
    fn drop(&mut self) {
        self.run(&["stop"]);
    }
}

#[test]
fn solana_test_validator_writes_usable_keys_and_warns_before_losing_its_stake() -> anyhow::Result<()> {
    let project = Project::new();
    let started = project.run(&["--reset", "--quiet", "--rpc-port=0", "--validators=1", "--wait=120"]);
    assert!(started.status.success(), "{started:?}");
    let ledger = project.0.path().join("test-ledger");
    let text = |name: &str| fs::read_to_string(ledger.join(name)).expect("a file");
    let cluster: Value = serde_json::from_str(&text("cluster.json"))?;
    let identity = read_keypair(&ledger.join("validator-keypair.json"))?;
    assert_eq!(cluster["nodes"][0]["identity"], identity.pubkey().to_string());
    assert_eq!(cluster["nodes"][0]["stake"], 1_000_000);
    assert!(text("validator.log").contains("validator started"));
    assert!(!text("localnet.log").contains("warning"));

    let client = Client::new(cluster["nodes"][0]["rpc"].as_str().expect("a URL"));
    let latest = client.call("getLatestBlockhash", &json!([{"commitment": "confirmed"}]))?;
    let blockhash = latest["value"]["blockhash"].as_str().expect("a hash").parse()?;
    let stake = read_keypair(&ledger.join("stake-account-keypair.json"))?;
    let deactivate = [deactivate_stake(&stake.pubkey(), &stake.pubkey())];
    let signed =
        Transaction::new_signed_with_payer(&deactivate, Some(&identity.pubkey()), &[&identity, &stake], blockhash);
    let config = json!({"encoding": "base64", "preflightCommitment": "confirmed"});
    client.call(
        "sendTransaction",
        &json!([BASE64_STANDARD.encode(bincode::serialize(&signed)?), config]),
    )?;
    until("the localnet warns", || {
        text("localnet.log").contains("and 0 SOL to those that do")
    });
    Ok(())
}

#[test]
fn cloning_trusts_the_certificates_in_ssl_cert_file() -> anyhow::Result<()> {
    let trusted = rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()])?;
    let other = rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()])?;
    let key = PrivateKeyDer::Pkcs8(trusted.signing_key.serialize_der().into());
    let config = ServerConfig::builder_with_provider(rustls::crypto::aws_lc_rs::default_provider().into())
        .with_safe_default_protocol_versions()?
        .with_no_client_auth()
        .with_single_cert(vec![trusted.cert.der().clone()], key)?;
    let config = Arc::new(config);
    let listener = TcpListener::bind("127.0.0.1:0")?;
    let url = format!("https://{}/SECRET", listener.local_addr()?);
    std::thread::spawn(move || {
        for socket in listener.incoming().flatten() {
            let mut stream = StreamOwned::new(ServerConnection::new(Arc::clone(&config)).expect("TLS"), socket);
            // The handshake fails when the client does not trust the certificate.
            let _ = stream.write_all(b"HTTP/1.1 401 No\r\ncontent-length: 0\r\n\r\n");
            let _ = io::copy(&mut stream, &mut io::sink());
        }
    });
    let project = Project::new();
    for (pem, expected) in [
        (trusted.cert.pem().replace('\n', "\r\n"), "HTTP 401"),
        (other.cert.pem(), "set SSL_CERT_FILE"),
        (String::new(), "SSL_CERT_FILE provides no certificate"),
    ] {
        fs::write(project.0.path().join("ca.pem"), pem)?;
        let error = String::from_utf8(project.run(&["--rpc-port=0", "--url", &url, "--warp-slot"]).stderr)?;
        assert!(error.contains(expected) && !error.contains("SECRET"), "{error}");
    }
    Ok(())
}

#[test]
fn a_proxy_gets_the_requests_for_a_remote_source_and_none_for_the_localnet() -> anyhow::Result<()> {
    let listener = TcpListener::bind("127.0.0.1:0")?;
    let proxy = format!("http://{}", listener.local_addr()?);
    let (sender, requests) = std::sync::mpsc::sync_channel(64);
    std::thread::spawn(move || {
        for stream in listener.incoming().flatten() {
            let lines = io::BufReader::new(&stream).lines().map_while(Result::ok);
            let _ = sender.try_send(lines.take_while(|line| !line.is_empty()).collect::<String>());
            let _ = (&stream).write_all(b"HTTP/1.1 403 Forbidden\r\n\r\n");
        }
    });
    let project = Project::new();
    let run = |line: &str| {
        let mut command = project.command();
        command
            .env("ALL_PROXY", &proxy)
            .env_remove("NO_PROXY")
            .env_remove("no_proxy")
            .args(line.split(' '))
            .output()
    };

    for line in ["--rpc-port=0 --validators=1 --fast --wait=120", "add", "status", "stop"] {
        let output = run(line)?;
        assert!(output.status.success(), "{output:?}");
    }
    assert_eq!(requests.try_recv().ok(), None);

    let refused = run("--reset --rpc-port=0 --url=http://source.invalid --clone-feature-set")?;
    assert!(
        String::from_utf8_lossy(&refused.stderr).contains("the proxy in ALL_PROXY"),
        "{refused:?}"
    );
    assert!(requests.try_recv()?.starts_with("POST http://source.invalid/"));
    Ok(())
}

#[test]
fn an_unconfirmed_block_is_served_only_if_faults_were_asked_for() -> anyhow::Result<()> {
    for flags in [&[][..], &["--faults"]] {
        let project = Project::new();
        let cluster = ["--rpc-port=0", "--stakes=600,400", "--ticks-per-slot=16", "--wait=120"];
        let started = project.run(&[&cluster, flags].concat());
        assert!(started.status.success(), "{started:?}");
        let cluster: Value = serde_json::from_slice(&fs::read(project.0.path().join("test-ledger/cluster.json"))?)?;
        let url = cluster["nodes"][0]["rpc"].as_str().expect("a URL");

        // Sundog's own tools see the ledger as it is.
        assert!(project.run(&["kill", "1"]).status.success());
        let ledger = |commitment| {
            Client::new(url)
                .request::<u64>("getSlot", &json!([{"commitment": commitment}]))
                .expect("it responds")
        };
        let last_vote_max = ledger("processed") + 4;
        until("node 0 builds a block alone", || ledger("processed") > last_vote_max);

        let latest = Client::new(url)
            .as_app()
            .call("getLatestBlockhash", &json!([{"commitment": "processed"}]))?;
        let is_confirmed = integer(&latest["context"]["slot"]) <= ledger("confirmed");
        assert_eq!(is_confirmed, flags.is_empty(), "{latest}");
    }
    Ok(())
}

#[test]
fn an_airdrop_beyond_the_faucets_million_sol_is_signed_and_fails_on_chain() -> anyhow::Result<()> {
    let project = Project::new();
    let started = project.run(&["--rpc-port=0", "--validators=1", "--fast", "--wait=120"]);
    assert!(started.status.success(), "{started:?}");
    let cluster: Value = serde_json::from_slice(&fs::read(project.0.path().join("test-ledger/cluster.json"))?)?;
    let client = Client::new(cluster["nodes"][0]["rpc"].as_str().expect("a URL"));

    let signature = client.request_airdrop(&address(9), 1_000_001 * SOL)?;
    let mut status = Value::Null;
    until("it lands", || {
        status = client
            .call("getSignatureStatuses", &json!([[signature]]))
            .expect("a response")["value"][0]
            .take();
        !status.is_null()
    });
    assert_eq!(status["err"], json!({"InstructionError": [0, {"Custom": 1}]}));
    Ok(())
}
