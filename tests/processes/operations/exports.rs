//! Exports over TLS, and of a chain whose slot numbers are reused.

use crate::support::{Localnet, run, until};
use rustls::{ServerConfig, ServerConnection, StreamOwned, pki_types::PrivateKeyDer};
use serde_json::json;
use std::{
    io::{BufRead as _, BufReader, Write as _},
    net::TcpListener,
    process::{Command, Stdio},
};

#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn an_export_fails_unless_the_destination_gets_the_requested_blocks() {
    let directory = tempfile::tempdir().expect("a directory");
    let flags = ["--cheatcodes", "--validators", "1", "--alpenglow", "--slot-ms", "50"];
    let mut localnet = Localnet::start(&directory.path().join("net"), &flags);
    localnet.wait_until_ready();
    let export = |name: &str, last: u64| {
        let destination = directory.path().join(name).display().to_string();
        let ended = run(&localnet.beside(&["export", &destination, "--to-slot", &last.to_string()]));
        if ended.status.success() {
            Ok(())
        } else {
            Err(ended.stderr)
        }
    };
    let fails = |name, last, why: &str| {
        let stderr = export(name, last).expect_err(why);
        assert!(stderr.contains(why), "{stderr}");
    };

    let traveled = localnet.slot(0, "processed") + 300;
    localnet
        .call(0, "surfnet_timeTravel", &json!([{"absoluteSlot": traveled}]))
        .expect("it travels");
    assert_eq!(export("old", traveled), Ok(()));
    assert_eq!(export("old", traveled), Ok(()), "a complete export can be repeated");

    localnet.call(0, "surfnet_resetNetwork", &json!([])).expect("it resets");
    until("the chain reuses the exported slot", || {
        localnet.slot(0, "finalized") > traveled
    });
    fails("old", traveled, "a different chain");
    fails("old", traveled + 2, "a different chain");
    fails("new", 1, "the node's oldest block");
    assert_eq!(export("new", traveled), Ok(()));
    assert_eq!(export("new", traveled + 2), Ok(()));
    fails("new", 1, "the destination starts at");
    localnet.down();
}

#[test]
fn an_export_connects_to_nats_over_tls() -> anyhow::Result<()> {
    let directory = tempfile::tempdir()?;
    let localnet = crate::support::start(&directory.path().join("net"), &["--validators", "1", "--instant"]);
    let certified = rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()])?;
    std::fs::write(directory.path().join("ca.pem"), certified.cert.pem())?;
    let key = PrivateKeyDer::Pkcs8(certified.signing_key.serialize_der().into());
    let config = ServerConfig::builder_with_provider(rustls::crypto::aws_lc_rs::default_provider().into())
        .with_safe_default_protocol_versions()?
        .with_no_client_auth()
        .with_single_cert(vec![certified.cert.der().clone()], key)?;

    let listener = TcpListener::bind("127.0.0.1:0")?;
    listener.set_nonblocking(true)?;
    let mut export = Command::new(sundog_tests::program::program())
        .args(localnet.beside(&["export", &format!("tls://{}", listener.local_addr()?)]))
        .env("SSL_CERT_FILE", directory.path().join("ca.pem"))
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .spawn()?;
    let mut accepted = None;
    until("the exporter connects or ends", || {
        accepted = listener.accept().ok();
        accepted.is_some() || export.try_wait().is_ok_and(|status| status.is_some())
    });

    // A NATS server greets in plain text, and the client then begins the handshake.
    let read_first_line = || -> anyhow::Result<String> {
        let (mut socket, _) = accepted.ok_or_else(|| anyhow::anyhow!("the exporter has ended"))?;
        socket.set_nonblocking(false)?;
        socket.write_all(b"INFO {\"tls_required\":true}\r\n")?;
        let mut line = String::new();
        BufReader::new(StreamOwned::new(ServerConnection::new(config.into())?, socket)).read_line(&mut line)?;
        Ok(line)
    };
    let line = read_first_line();
    export.kill()?;
    export.wait()?;
    assert!(line?.starts_with("CONNECT {"));
    Ok(())
}
