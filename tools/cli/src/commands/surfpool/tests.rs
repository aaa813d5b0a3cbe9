//! Command lines of `surfpool start` and Anchor workspaces, on values: no localnet starts, and no cluster is contacted.

use super::*;
use std::{ffi::OsString, fs};
use sundog_localnet::genesis::plan::Plan;
use sundog_runtime::Rules;
use sundog_runtime::rules::gate_address;

const WALLET: &str = "9hgprgZiRWmy8KkfvUuaVkDGrqo9GzeXMohwq6BazgUY";

fn parsed(line: &str) -> Result<Box<Start>, String> {
    let words = format!("start {line}").split_whitespace().map(OsString::from).collect();
    let words = set_aside_unknown_flags(words)
        .into_iter()
        .map(|word| word.to_string_lossy().into_owned());
    match invocation::parse::<SurfpoolArgs>(words)
        .map_err(|why| why.to_string())?
        .verb
    {
        Verb::Start(start) => Ok(start),
        Verb::Stop { .. } => panic!("the verb is `start`"),
    }
}

/// The localnet's flags that depend on a command line and a workspace, and the notices, with short paths.
fn translated(root: &Path, line: &str) -> Result<(String, String), String> {
    let start = parsed(line)?;
    let line = start
        .translate(root, Path::new("net"))
        .map_err(|why| format!("{why:#}"))?;
    Plan::of(
        &localnet_args(&line.flags).expect("the localnet takes them").options,
        None,
    )
    .expect("they are consistent");
    let short = |text: String| {
        text.replace(&format!("{}/", root.display()), "")
            .replace("--upgradeable-program", "P")
    };
    let flags = line
        .flags
        .join(" ")
        .replace("--cheatcodes --instant --confirm-sends --faults --dir=net ", "");
    let flags = flags
        .replace(" --slots-per-epoch=432000", "")
        .replace(" --pace-confirmations", "");
    let flags = flags.replace(" --slot-ms=250", "");
    Ok((
        short(flags.replace("--rpc-port=8899", "").trim().to_owned()),
        short(line.notices.join("\n")),
    ))
}

fn workspace_with(files: &[(&str, &str)]) -> tempfile::TempDir {
    let root = tempfile::tempdir().expect("a directory");
    for (name, text) in files {
        let path = root.path().join(name);
        fs::create_dir_all(path.parent().expect("it is below the root")).expect("a directory");
        fs::write(path, text).expect("a file");
    }
    root
}

#[test]
fn flags_with_a_counterpart_act() {
    let root = workspace_with(&[]);
    let gate = |name| gate_address(name, Rules::default()).expect("a gate");
    let (rent, sha) = (
        gate("deprecate_rent_exemption_threshold"),
        gate("enable_sha512_syscall"),
    );
    let anchor = "--offline --block-production-mode transaction --log-level none --no-tui --no-studio \
        --disable-instruction-profiling --max-profiles 1 --feature deprecate_rent_exemption_threshold \
        --legacy-anchor-compatibility";
    for (line, expected) in [
        (
            anchor,
            format!("--disable-instruction-profiling --no-tui --quiet --activate-feature={rent}"),
        ),
        (
            "--offline --rpc-url http://127.0.0.1:1 --ci -y",
            "--no-tui --quiet".to_owned(),
        ),
        (
            "-u http://127.0.0.1:1 -p 9000 -w 9100",
            "--rpc-port=9000 --websocket-port=9100 --fork=http://127.0.0.1:1".into(),
        ),
        (
            &format!("--offline --tpu-quic-port 8004 --genesis-hash {WALLET}"),
            format!("--tpu-quic-port=8004 --genesis-hash={WALLET}"),
        ),
        ("--network mainnet --daemon", "--wait --fork=mainnet-beta".to_owned()),
        (
            "--offline --log-bytes-limit 0",
            format!("--log-messages-bytes-limit={}", u64::MAX),
        ),
        (
            &format!("--offline -k {WALLET} -q 7"),
            format!("--airdrop={WALLET} --airdrop-lamports=7"),
        ),
        (
            &format!("--offline -f enable-sha512-syscall --disable-feature {sha}"),
            format!("--deactivate-feature={sha}"),
        ),
    ] {
        assert_eq!(translated(root.path(), line), Ok((expected, String::new())), "{line}");
    }
    let (all, _) = translated(root.path(), "--offline --features-all").expect("accepted");
    assert!(all.contains(&sha.to_string()) && !all.contains(&gate("alpenglow").to_string()));
}

/// Command lines from public scripts, CI files and READMEs, with other addresses, URLs and paths.
const PUBLIC_LINES: &str = "
    --ci --offline
    --ci --offline --daemon
    --ci --daemon
    --ci --offline --airdrop-amount 0
    --ci --port 8901 --offline
    --ci --host 0.0.0.0 --port 8899 --no-deploy
    --ci --legacy-anchor-compatibility --port 8999 --ws-port 9000
    --ci --no-tui --block-production-mode transaction --runbook surfnet-setup
    --ci --no-tui --offline
    --no-tui --no-studio
    --no-tui --yes --offline
    --no-tui --no-deploy -y
    --no-tui --no-deploy --network devnet
    --no-tui --no-deploy --rpc-url URL --port 8899
    --no-tui --rpc-url URL/?api-key=1
    --no-tui --no-studio -y --legacy-anchor-compatibility --rpc-url URL --host 127.0.0.1 --port 8899 --ws-port 8900
    --no-tui --no-studio --no-deploy --host 127.0.0.1 --port 9001 --ws-port 9002 --studio-port 9003 --log-path logs
    --offline --skip-blockhash-check
    --offline --snapshot pinned.json
    --offline --no-deploy --no-tui --no-studio --disable-instruction-profiling --port 9001 --ws-port 9002 --slot-time 50
    --offline --no-deploy --ci --port 9001 --ws-port 9002 --airdrop WALLET --airdrop WALLET
    --offline --no-deploy --no-tui --no-studio --port 8899 --airdrop-keypair-path WALLET --airdrop-amount 100000000000
    --watch
    -u URL --watch
    -k wallet.json -u URL -o 127.0.0.1 -p 8899 --no-tui --no-studio";

/// Every flag in Surfpool's source, by its long name and by its short one.
const ALL_FLAGS: [&str; 2] = [
    "--manifest-file-path txtx.yml --port 9001 --ws-port 9002 --host 127.0.0.1 --slot-time 1 --block-production-mode \
    manual --rpc-url URL --no-tui --no-deploy --runbook a --yes --airdrop WALLET --airdrop-amount 1000000000 \
    --airdrop-keypair-path a.json --watch --geyser-plugin-config a.json --subgraph-db :memory: --no-studio \
    --studio-port 9003 --offline --disable-instruction-profiling --log-level debug --log-path logs --max-profiles 9 \
    --log-bytes-limit 0 --daemon --ci --legacy-anchor-compatibility --feature a --disable-feature b --features-all \
    --runbook-input a.json --db a.sqlite --surfnet-id a --snapshot a.json --skip-signature-verification \
    --skip-blockhash-check --artifacts-path out --lock-cheatcodes=exit",
    "-m txtx.yml -p 9001 -w 9002 -o 127.0.0.1 -t 100 -b clock -n testnet -r a -y -a WALLET -q 1000000000 -k a.json \
    -g a.json -d :memory: -s 9003 -l warn -c 9 -f a -i a.json",
];

#[test]
fn public_command_lines_and_every_flag_of_surfpool_are_accepted() {
    let root = workspace_with(&[]);
    for line in PUBLIC_LINES.lines().chain(ALL_FLAGS) {
        let line = line.replace("URL", "http://127.0.0.1:1").replace("WALLET", WALLET);
        assert_eq!(translated(root.path(), &line).err(), None, "{line}");
    }
}

#[test]
fn confirmations_are_paced_in_every_mode_but_transaction() {
    let root = workspace_with(&[]);
    let paces = |mode| {
        let start = parsed(&format!("--offline {mode}")).expect("valid flags");
        let line = start.translate(root.path(), Path::new("net")).expect("no workspace");
        line.flags.contains(&"--pace-confirmations".to_owned())
    };
    assert_eq!(
        ["", "-b clock", "-b manual", "-b transaction"].map(paces),
        [true, true, true, false]
    );
}

#[test]
fn the_source_is_none_offline_then_the_flags_then_the_variables_then_mainnet() {
    let source = |line: &str, variable: &str| {
        let mut start = parsed(line).expect("valid flags");
        start.default_rpc_url = Some(variable.to_owned());
        start.source().map(str::to_owned).unwrap_or_default()
    };
    let found = ["--offline -u flag", "-u flag", "-n devnet", ""].map(|line| source(line, "variable"));
    assert_eq!(found, ["", "flag", "devnet", "variable"]);
    assert_eq!(source("", ""), "mainnet-beta");
}

#[test]
fn watch_follows_the_programs_that_are_deployed() {
    let root = workspace_with(&[]);
    let watch = |flags| translated(root.path(), &format!("--offline --watch {flags}")).expect("accepted");
    assert_eq!(watch(""), ("--watch".to_owned(), String::new()));
    assert_eq!(watch("--artifacts-path out"), ("--watch=out".to_owned(), String::new()));
    let (flags, notice) = watch("--no-deploy");
    assert!(
        flags.is_empty() && notice.contains("no effect here: --watch"),
        "{notice}"
    );
}

#[test]
fn other_flags_get_one_notice_without_their_values() {
    let root = workspace_with(&[]);
    let line = "--log-path SECRET --offline --brand-new=SECRET -s 1 -iSECRET --list a b --list c --no-tui -f nothing";
    let notice = "these options have no effect here: --log-path (see `sundog localnet logs \
        0`), --brand-new, -s, -i, --list, --feature nothing (see `sundog features`)";
    assert_eq!(
        translated(root.path(), line),
        Ok(("--no-tui".to_owned(), notice.to_owned()))
    );
    let (flags, notices) = translated(root.path(), "--offline -k missing.json").expect("accepted");
    assert!(
        flags.is_empty() && notices.starts_with("skipping an airdrop"),
        "{notices}"
    );
    assert!(
        translated(root.path(), "--offline --artifacts-path out")
            .is_ok_and(|(_, notice)| notice.contains("Anchor.toml"))
    );
    assert!(translated(root.path(), "--offline --port many").is_err());
}

#[test]
fn a_workspace_loads_its_listed_programs_and_members_and_no_stray_file() {
    let manifest = "\u{feff}[programs.Localnet]\r\nmy-vault = 'Vault'\r\nother = { address = 'Other' }\r\nunbuilt = 'U'\r\n\
        [provider]\nwallet = 'id.json'\n[[test.genesis]]\naddress = 'G'\nprogram = 'target/deploy/given.so'\n";
    let built = [
        "my_vault.so",
        "other.so",
        "given.so",
        "third.so",
        "third-keypair.json",
        "old.so",
        "old-keypair.json",
    ];
    let built = built.map(|name| format!("target/deploy/{name}"));
    let mut files = vec![
        ("Anchor.toml", manifest),
        ("id.json", ""),
        ("programs/x/Cargo.toml", "[lib]\nname = 'third'"),
    ];
    files.extend(built.iter().map(|name| (name.as_str(), "")));
    let root = workspace_with(&files);
    let run = |line: &str| {
        let (flags, notices) = translated(root.path(), line).expect("a workspace");
        (
            flags.replace("target/deploy/", "").replace("id.json", "W"),
            notices.replace("target/deploy/", ""),
        )
    };
    let deploy = format!("--offline --artifacts-path {}/target/deploy", root.path().display());
    let (flags, notices) = run(&deploy);
    assert_eq!(
        flags,
        "--mint=W P Vault my_vault.so W P Other other.so W P third-keypair.json third.so W P G given.so none"
    );
    assert_eq!(
        Vec::from_iter(notices.lines().map(|line| line.split(' ').next())),
        [Some("unbuilt.so"), Some("old.so")]
    );
    assert_eq!(run("--offline --no-deploy").0, "--mint=W P G given.so none");

    fs::remove_dir_all(root.path().join("programs")).expect("it was there");
    assert!(
        run(&deploy).0.contains("P old-keypair.json old.so"),
        "without sources, a keypair marks a program"
    );
}

#[test]
fn a_suite_extends_its_bases_replaces_the_workspaces_accounts_and_clones_only_what_is_listed() {
    let account = |address, file| format!("[[test.validator.account]]\naddress = '{address}'\nfilename = '{file}'\n");
    let clone = "[[test.validator.clone]]\naddress = 'C'\n";
    let base = format!(
        "[test.validator]\nurl = 'devnet'\n{clone}{}{}",
        account("A", "a.json"),
        account("B", "b.json")
    );
    let root = workspace_with(&[
        ("Anchor.toml", &(account("X", "x.json") + clone)),
        ("tests/base.toml", &base),
        (
            "tests/one/Test.toml",
            &format!("extends = ['../base.toml']\n{}", account("B", "mine.json")),
        ),
        ("tests/loop.toml", "extends = ['loop.toml']"),
        ("tests/broken.toml", "[a]\nurl = \"https://x/SECRET\n"),
    ]);
    let suite = |name| {
        translated(
            root.path(),
            &format!("--offline --anchor-test-config-path {}/{name}", root.path().display()),
        )
    };
    let flags = "--account A tests/one/../a.json --account B tests/one/mine.json --url=devnet --clone-with-data=C";
    assert_eq!(suite("tests/one/Test.toml"), Ok((flags.to_owned(), String::new())));
    let (flags, notices) = suite("Anchor.toml").expect("a workspace");
    assert!(
        flags == "--account X x.json" && notices.starts_with("nothing is cloned"),
        "{flags}"
    );
    assert!(suite("tests/loop.toml").is_err_and(|why| why.contains("cycle")));
    assert!(suite("tests/broken.toml").is_err_and(|why| why.contains("line 2") && !why.contains("SECRET")));
}

#[test]
fn a_strict_snapshot_clones_what_it_lacks_and_fails_offline() {
    let root = workspace_with(&[]);
    let file = root.path().join("accounts.json");
    std::fs::write(&file, format!(r#"{{"{WALLET}": null}}"#)).expect("a file");
    let flags = |rest: &str| {
        let start = parsed(&format!("--snapshot {} {rest}", file.display())).expect("valid flags");
        let line = start.translate(root.path(), Path::new("net"));
        line.map(|line| line.flags).map_err(|error| error.to_string())
    };

    let cloned = format!("--clone-with-data={WALLET}");
    assert!(flags("--strict-snapshot -u http://127.0.0.1:1").is_ok_and(|flags| flags.contains(&cloned)));
    assert!(flags("--strict-snapshot --offline").is_err_and(|why| why.contains(WALLET)));
    assert!(flags("--offline").is_ok_and(|flags| !flags.contains(&cloned)));
}
