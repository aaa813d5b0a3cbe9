//! Cloning from a mock RPC provider on loopback.

use super::*;
use crate::genesis::accounts::{Brought, Download, Progress, Remote, table};
use std::{
    cell::RefCell,
    collections::BTreeMap,
    io::{BufRead as _, BufReader, Read as _, Write as _},
    net::TcpListener,
    time::Duration,
};
use sundog_runtime::genesis::program_accounts;

#[derive(Default)]
struct Recorder {
    lines: RefCell<Vec<String>>,
    delays_ms: RefCell<Vec<u128>>,
}

impl Progress for Recorder {
    fn step(&self, line: &str) {
        self.lines.borrow_mut().push(line.to_owned());
    }

    fn back_off(&self, line: &str, delay: Duration) {
        self.step(line);
        self.delays_ms.borrow_mut().push(delay.as_millis());
    }

    fn is_interrupted(&self) -> bool {
        false
    }
}

impl Recorder {
    fn clone_from_url(&self, url: &str, flags: &str) -> Result<Brought, String> {
        let line: Vec<&str> = ["--url", url].into_iter().chain(flags.split(' ')).collect();
        parsed(&line)?
            .accounts
            .read_and_clone(&Default::default(), None, None, self)
            .map_err(|error| format!("{error:#}"))
    }
}

/// A status with optional header lines, and a body.
pub(crate) type Response = (&'static str, Value);

/// Serves `respond(head, call)`, and returns the server's host and port.
pub(crate) fn provider(mut respond: impl FnMut(&str, &Value) -> Response + Send + 'static) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a free port");
    let host = listener.local_addr().expect("bound").to_string();
    std::thread::spawn(move || {
        for mut stream in listener.incoming().flatten().map(BufReader::new) {
            let head: Vec<String> = stream
                .by_ref()
                .lines()
                .map_while(Result::ok)
                .take_while(|line| !line.is_empty())
                .collect();
            let call = serde_json::Deserializer::from_reader(&mut stream).into_iter().next();
            let (status, body) = respond(&head.join("\n"), &call.expect("a body").expect("JSON"));
            let body = body.to_string();
            let response = format!(
                "HTTP/1.1 {status}\r\nconnection: close\r\ncontent-length: {}\r\n\r\n{body}",
                body.len()
            );
            stream
                .get_mut()
                .write_all(response.as_bytes())
                .expect("the client waits");
        }
    });
    host
}

pub(crate) fn lookup(accounts: &BTreeMap<Address, Account>, call: &Value) -> Response {
    let find = |name: &Value| accounts.get(&name.as_str()?.parse::<Address>().ok()?).map(encoded);
    let found: Vec<_> = call["params"][0]
        .as_array()
        .expect("addresses")
        .iter()
        .map(find)
        .collect();
    ("200 OK", json!({"result": {"value": found}}))
}

fn poor_accounts(count: u8) -> BTreeMap<Address, Account> {
    (1..=count)
        .map(|number| (address(number), Account::new_with_data(1, vec![0; 10], &address(0))))
        .collect()
}

#[test]
fn rate_limits_and_outages_are_retried_after_the_named_delay() {
    let mut responses = [
        ("429 Slow\r\nretry-after: 7", Value::Null),
        ("503 Busy\r\nretry-after: 3", Value::Null),
        ("502 Down", Value::Null),
        ("200 OK", json!({"error": {"code": 429, "message": "slow down"}})),
        ("200 OK", json!({"result": 77})),
    ]
    .into_iter();
    let host = provider(move |_, _| responses.next().expect("five calls"));
    let recorder = Recorder::default();
    assert_eq!(
        recorder
            .clone_from_url(&host, "--warp-slot")
            .map(|brought| brought.first_slot),
        Ok(77)
    );
    assert_eq!(recorder.delays_ms.take(), [7_000, 3_000, 2_000, 4_000]);
}

#[test]
fn a_refusal_names_the_status_and_no_secret() {
    let refusals = [
        ("401 No", 0),
        ("302 Go\r\nlocation: /SECRET", 0),
        ("413 Big", 0),
        ("500 Down", 5),
        ("429 No\r\nretry-after: 86400", 0),
    ];
    for (status, retries) in refusals {
        let host = provider(move |head, _| {
            assert!(head.starts_with("POST /v2/SECRET1?api-key=SECRET2 ") && head.contains("Basic bWU6U0VDUkVUQA=="));
            (
                status,
                json!({"error": {"message": format!("bad password SECRET@ in {head}")}}),
            )
        });
        let recorder = Recorder::default();
        let url = format!("http://me:SECRET%40@{host}/v2/SECRET1?api-key=SECRET2");
        let error = recorder
            .clone_from_url(&url, &format!("--clone {}", address(1)))
            .expect_err("refused");
        assert!(
            error.contains(&format!("{host} returned HTTP {}", &status[..3])),
            "{error}"
        );
        assert_eq!(recorder.delays_ms.take().len(), retries, "{status}");
        let printed = recorder.lines.take().join("\n") + &error;
        assert!(!printed.contains("SECRET") && !printed.contains("bWU6"), "{printed}");
    }
}

#[test]
fn malformed_urls_and_responses_are_errors_without_secrets() {
    let mut urls = Vec::new();
    for result in [
        json!(null),
        json!(5),
        json!({"value": [5]}),
        json!({"value": [{"lamports": "SECRET"}]}),
    ] {
        let host = provider(move |_, _| ("200 OK", json!({"result": result})));
        urls.extend([
            format!("{host}/?SECRET"),
            format!("wss://{host}/SECRET"),
            format!("http://me:SECRET/x@{host}"),
        ]);
    }
    for url in urls {
        let error = Recorder::default()
            .clone_from_url(&url, &format!("--clone {}", address(1)))
            .expect_err(&url);
        assert!(!error.contains("SECRET"), "{error}");
    }
}

#[test]
fn all_flags_share_full_batches_and_clones_keep_their_lamports() {
    let mut expected = poor_accounts(120);
    let entries: Vec<Address> = expected.keys().copied().collect();
    let mut flags = format!("--clone {} --maybe-clone {}", address(1), address(250));
    for number in 200..220 {
        expected.extend(program_accounts(address(number), b"code", None));
        flags += &format!(" --clone-upgradeable-program {}", address(number));
    }
    flags += &format!(" --deep-clone-address-lookup-table {}", address(230));
    let mut served = expected.clone();
    served.insert(address(230), table(&entries, 399_000_000, 0));
    expected.insert(address(230), table(&entries, 0, 120));
    let host = provider(move |_, call| lookup(&served, call));
    let recorder = Recorder::default();
    assert_eq!(
        recorder.clone_from_url(&host, &flags).expect("cloned").accounts,
        expected
    );
    let calls = ["1 to 23 of 23", "24 to 123 of 162", "124 to 162 of 162"];
    assert_eq!(
        recorder.lines.take(),
        calls.map(|range| format!("cloning accounts {range} from http://{host}"))
    );
}

#[test]
fn clone_with_data_takes_plain_accounts_and_programs_alike_and_nothing_else() {
    let mut served = poor_accounts(2);
    served.extend(program_accounts(address(200), b"code", None));
    let mut expected = served.clone();
    expected.remove(&address(2));
    let host = provider(move |_, call| lookup(&served, call));
    let clone = |number| {
        Recorder::default().clone_from_url(&host, &format!("--clone-with-data {} {}", address(1), address(number)))
    };
    assert_eq!(clone(200).map(|brought| brought.accounts), Ok(expected));
    assert!(clone(3).is_err_and(|why| why.contains("no such account")));
}

#[test]
fn an_oversized_batch_is_split_and_an_oversized_download_is_refused() {
    let host = provider(|_, call| match call["params"][0].get(5) {
        Some(_) => ("413 Big", Value::Null),
        None => lookup(&poor_accounts(21), call),
    });
    let recorder = Recorder::default();
    let mut download = Download::new(Remote::new(&format!("http://{host}"), &recorder).expect("a URL"), 200);
    download
        .fetch(&Vec::from_iter((1..=20).map(address)))
        .expect("they fit");
    assert_eq!(download.accounts, poor_accounts(20));
    assert!(
        download
            .fetch(&[address(21)])
            .is_err_and(|why| why.to_string().contains("clone fewer"))
    );
}
